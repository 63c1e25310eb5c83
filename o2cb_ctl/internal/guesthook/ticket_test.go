// SPDX-License-Identifier: Apache-2.0

package guesthook

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
)

func TestWithTicket(t *testing.T) {
	ticket := fmt.Sprintf(`<o2cb:incoming xmlns:o2cb=%q>NEW</o2cb:incoming>`, ticketSpace)
	const other = `<a:b xmlns:a="urn:a"><metadata/></a:b>`
	for before, after := range map[string]string{
		"":                                   "<metadata>" + ticket + "</metadata>",
		"<metadata/>":                        "<metadata>" + ticket + "</metadata>",
		"<metadata>" + other + "</metadata>": "<metadata>" + other + ticket + "</metadata>",
		"<metadata>" + strings.Replace(ticket, "NEW", "OLD", 1) + other + "</metadata>": "<metadata>" + ticket + other + "</metadata>",
	} {
		const around = "<domain><name>a</name><devices><metadata/></devices>%s</domain>\n"
		if got, err := withTicket(fmt.Appendf(nil, around, before), "NEW"); err != nil || string(got) != fmt.Sprintf(around, after) {
			t.Errorf("%q: %s, %v", before, got, err)
		}
	}
}

func FuzzWithTicket(f *testing.F) {
	f.Add([]byte("<domain><name>a</name><metadata/></domain>"))
	f.Add([]byte("<domain><name>a</name><devices><disk><source file='/a'/></disk></devices></domain>"))
	f.Fuzz(func(t *testing.T, text []byte) {
		d, unreadable := guestlock.ParseDomain(text)
		if ticketed, err := withTicket(text, "NEW"); err == nil && unreadable == nil {
			if again, err := guestlock.ParseDomain(ticketed); err != nil || !reflect.DeepEqual(again, d) {
				t.Fatalf("the ticket has changed the guest: %+v, %v", again, err)
			}
		}
	})
}
