// SPDX-License-Identifier: Apache-2.0

package guestlock

import (
	"encoding/binary"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"
)

const sample = `<?xml version="1.0" encoding="UTF-16"?>
<domain type='kvm'>
  <name>vm ü</name>
  <uuid> 11111111222243338444AAAAAAAAAAAA
  </uuid>
  <devices>
    <disk device='disk'>
      <source file='/v/top'><dataStore type='file'><source file='/v/data'/></dataStore></source>
      <backingStore><source file='/v/middle'/><backingStore><source file='/v/base'/><backingStore/></backingStore></backingStore>
      <mirror type='file' job='copy'><source file='/v/copy'/></mirror>
    </disk>
    <disk type='volume'><driver cache='none'/><source pool='p' volume='v'/></disk>
    <disk device='cdrom'><source file='/v/iso'/></disk>
    <disk><driver cache='none' io='native'/><source file='/v/shared'/><shareable/></disk>
    <disk type='block'><source dev='/dev/sdb'/></disk>
  </devices>
</domain>
`

func TestParseDomainAsPeopleSaveIt(t *testing.T) {
	want := Domain{"vm ü", "11111111-2222-4333-8444-aaaaaaaaaaaa",
		[]Image{{File: "/v/top"}, {File: "/v/data"}, {File: "/v/copy"}, {Pool: "p", Volume: "v"}}, []Image{{File: "/v/middle"}, {File: "/v/base"}},
		[]Image{{Pool: "p", Volume: "v"}, {File: "/v/shared"}}, []Image{{File: "/v/shared"}}, nil}
	random := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		text := strings.ReplaceAll(sample, "\n", []string{"\n", "\r\n", " \t\n\n"}[random.IntN(3)])
		text = strings.ReplaceAll(text, "'", []string{"'", `"`}[random.IntN(2)])
		saved := []byte([]string{"", "\ufeff"}[random.IntN(2)] + text)
		if order := []binary.ByteOrder{nil, binary.LittleEndian, binary.BigEndian}[random.IntN(3)]; order != nil {
			saved, _ = binary.Append(nil, order, utf16.Encode([]rune("\ufeff"+text)))
		}
		if got, err := ParseDomain(saved); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q:\n%+v, %v", saved, got, err)
		}
	}
}

func TestParseDomainNamesTheCause(t *testing.T) {
	for text, want := range map[string]string{
		"":                                   "no XML element",
		"<pool/>":                            "<domain>",
		"<domain/>":                          "no <name>",
		"<domain><name>../a</name></domain>": "slash",
		"<domain><name>a</name><uuid>../b</uuid></domain>": "32 hexadecimal digits",
	} {
		if _, err := ParseDomain([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want %q", text, err, want)
		}
	}
}

func FuzzParseDomain(f *testing.F) {
	f.Add([]byte(sample))
	f.Add([]byte("<domain><name>a</name><metadata/></domain>"))
	f.Fuzz(func(t *testing.T, text []byte) {
		d, err := ParseDomain(text)
		if err != nil {
			return
		}
		if strings.Contains(d.Name+d.UUID, "/") {
			t.Fatalf("%+v is not usable as a file name", d)
		}
	})
}
