// SPDX-License-Identifier: Apache-2.0

package guest

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
)

func TestMissing(t *testing.T) {
	for _, test := range []struct{ device, want, cure string }{
		{"<controller type='pci'/><controller type='usb'/><serial type='pty'/><rng><backend model='builtin'/></rng>", "", ""},
		{"<disk device='cdrom'><source file='/a.iso' startupPolicy='optional'/></disk>", "", ""},
		{"<disk device='cdrom'><source file='/a.iso'/></disk>", "/a.iso", "a.iso"},
		{"<disk><source file='/a.raw'/></disk>", "/a.raw", "a.raw"},
		{"<disk><source pool='p' volume='v'/></disk>", "the active storage pool p", "etc/libvirt/storage/autostart/p.xml"},
		{"<rng><backend model='random'>/dev/hwrng</backend></rng>", "/dev/hwrng", "dev/hwrng"},
		{"<interface type='bridge'><source network='lan' bridge='virbr0'/></interface>", "the active network lan", "run/libvirt/network/lan.xml"},
		{"<interface type='direct'><source dev='eth1'/></interface>", "the interface eth1", "sys/class/net/eth1"},
		{"<serial type='pty'><log file='/logs/a'/></serial>", "/logs", "logs/other"},
		{"<hostdev type='pci'><source><address bus='0x1a' slot='2' function='0x1'/></source></hostdev>", "the PCI device 0000:1a:02.1", "sys/bus/pci/devices/0000:1a:02.1"},
		{"<hostdev type='usb'><source><vendor id='0x4b3'/><product id='0xbeef'/></source></hostdev>", "the USB device 04b3:beef", "sys/bus/usb/devices/1-1/modalias"},
	} {
		root, text := t.TempDir(), []byte("<domain><name>vm1</name><devices>"+test.device+"</devices></domain>")
		cure := filepath.Join(root, test.cure)
		d, err := guestlock.ParseDomain(text)
		if err != nil {
			t.Fatal(err)
		}
		if test.want != "" {
			if found := missing(root, "vm1.xml", text, d); len(found) != 1 || found[0].found != test.want+" is missing" {
				t.Errorf("%s: %q, want %s", test.device, found, test.want)
			}
			if err := errors.Join(os.MkdirAll(filepath.Dir(cure), 0o755), os.WriteFile(cure, []byte("usb:v04B3pBEEFd0100"), 0o644)); err != nil {
				t.Fatal(err)
			}
		}
		if found := missing(root, "vm1.xml", text, d); len(found) > 0 {
			t.Errorf("%s, with %q: %q", test.device, test.cure, found)
		}
	}
}

func TestPrepare(t *testing.T) {
	unlisted := map[string]func(context.Context, *model) error{"vol-path": func(context.Context, *model) error { return errors.New("not found") }}
	for want, m := range map[string]*model{"vol-path": {}, "vol-path pool-refresh": {on: unlisted}} {
		doc, _ := guestlock.ParseElement([]byte("<domain><devices><disk><source pool='p' volume='v'/></disk><tpm><backend type='emulator'/></tpm></devices></domain>"))
		(&guest{machine: m}).prepare(t.Context(), doc)
		if did := strings.Join(m.did, " "); did != want || doc.First("devices/tpm/backend").Attr("persistent_state") != "yes" {
			t.Errorf("did %q, want %q; boots %s", did, want, doc)
		}
	}
}
