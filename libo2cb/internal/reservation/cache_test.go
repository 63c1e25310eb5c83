// SPDX-License-Identifier: Apache-2.0

package reservation

import "testing"

func TestCacheEnabled(t *testing.T) {
	const header, withDescriptor = "\x00\x1a\x00\x10\x00\x00\x00\x00", "\x00\x22\x00\x10\x00\x00\x00\x08"
	for answer, want := range map[string]bool{
		header + "\x08\x12\x04":                 true,
		header + "\x88\x12\x14":                 true,
		withDescriptor + "12345678\x08\x12\x04": true,
		header + "\x08\x12\x01":                 false,
		header + "\x0a\x12\x04":                 false,
		withDescriptor + "\x08\x12\x04":         false,
		header:                                  false,
		"":                                      false,
	} {
		if got := cacheEnabled([]byte(answer)); got != want {
			t.Errorf("%x: got %t", answer, got)
		}
	}
}

func TestIsReloadable(t *testing.T) {
	for table, want := range map[string]bool{
		"0 8 linear 8:0 2048\n8 16 striped 2 128 8:0 0 8:16 0\n":     true,
		"0 8 multipath 0 0 1 1 round-robin 0 1 1 8:0 1\n":            true,
		"0 8 linear 8:0 0\n8 8 crypt aes-xts-plain64 0000 0 8:0 8\n": false,
		"\n": false,
		"":   false,
	} {
		if got := isReloadable(table); got != want {
			t.Errorf("%q: got %t", table, got)
		}
	}
}
