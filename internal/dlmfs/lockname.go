// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"unicode/utf8"
)

const (
	// HashSeparator precedes the hash in a name that [EncodeName] has made.
	HashSeparator = "~"
	hashDigits    = 16
)

// LockName returns the name of the file of the lock that a user calls text. That is text itself if dlmfs accepts it.
// An empty text stays empty, so that the caller can refuse it.
func LockName(text string) string {
	if text == "" || isFileName(text) {
		return text
	}
	return EncodeName(text)
}

// isFileName reports whether a lock's file can have this name, which must not be empty. The kernel reserves the
// prefix "$". The C library and the helper locks use the prefix ".".
func isFileName(name string) bool {
	return len(name) <= MaxName && name[0] != '$' && name[0] != '.' && !strings.ContainsAny(name, "/\x00")
}

// EncodeName returns a file name that consists of the start of text and a part of its SHA-256. All releases must
// compute the same name, or their programs would not exclude each other.
func EncodeName(text string) string {
	sum := sha256.Sum256([]byte(text))
	hash := HashSeparator + hex.EncodeToString(sum[:])[:hashDigits]
	var b strings.Builder
	for _, r := range text {
		if b.Len()+utf8.RuneLen(r)+len(hash) > MaxName {
			break
		}
		forbidden := r == '/' || r < ' ' || r == utf8.RuneError
		reservedPrefix := b.Len() == 0 && (r == '$' || r == '.')
		if forbidden || reservedPrefix {
			r = '_'
		}
		b.WriteRune(r)
	}
	return b.String() + hash
}
