// SPDX-License-Identifier: Apache-2.0

package guestdisk

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/testutil/seeds"
)

const uuid = "11111111-2222-4333-8444-555555555555"

// world has a directory that its host takes for a volume. tests/services/vms has the real libvirt.
type world struct {
	*testing.T
	dir  string
	host guestlock.Host
}

func newWorld(t *testing.T) world {
	root := t.TempDir()
	w := world{t, realPath(t.TempDir()), guestlock.New(root)}
	for _, dir := range []string{w.dir, filepath.Dir(w.dir)} {
		w.must(os.Chmod(dir, 0o700)) // whatever the umask
	}
	var stat unix.Stat_t
	w.must(unix.Stat(w.dir, &stat))
	w.write(root+"/proc/self/mountinfo", fmt.Sprintf("30 1 %d:%d / %s rw - ocfs2 /dev/sdb rw\n", unix.Major(uint64(stat.Dev)), unix.Minor(uint64(stat.Dev)), w.dir))
	return w
}

func (w world) must(err error) {
	if w.Helper(); err != nil {
		w.Fatal(err)
	}
}

func (w world) write(path, text string) {
	if !filepath.IsAbs(path) {
		path = filepath.Join(w.dir, path)
	}
	w.must(os.MkdirAll(filepath.Dir(path), 0o700))
	w.must(os.WriteFile(path, []byte(text), 0o600))
}

// overlay writes the header of a qcow2 image.
func (w world) overlay(name, backing string) {
	header := binary.BigEndian.AppendUint64([]byte("QFI\xfb\x00\x00\x00\x03"), 20)
	w.write(name, string(binary.BigEndian.AppendUint32(header, uint32(len(backing))))+backing)
}

// domain returns a guest with disks such as "vda=top<base", "vda=old>mirror" or "cd=". It creates the missing images if
// the guest runs.
func (w world) domain(disks string, runs bool) []byte {
	source := func(name string) string {
		if _, err := os.Stat(filepath.Join(w.dir, name)); err != nil && runs {
			w.write(name, "")
		}
		return "<source file='" + filepath.Join(w.dir, name) + "' index='1'><privateData/></source>"
	}
	text := "<domain><name>vm1</name><uuid>" + uuid + "</uuid><devices>"
	for disk := range strings.FieldsSeq(disks) {
		target, images, _ := strings.Cut(disk, "=")
		images, mirror, copying := strings.Cut(images, ">")
		chain := strings.Split(images, "<")
		device, format := "disk", "qcow2"
		if target == "cd" {
			device = "cdrom"
		}
		if strings.HasSuffix(chain[0], ".raw") {
			format = "raw"
		}
		text += "<disk type='file' device='" + device + "'><driver type='" + format + "'/><target dev='" + target + "'/>"
		if images != "" {
			text += source(chain[0])
		}
		for _, image := range chain[1:] {
			text += "<backingStore>" + source(image)
		}
		if text += strings.Repeat("</backingStore>", len(chain)-1); copying {
			text += "<mirror>" + source(mirror) + "</mirror>"
		}
		text += "</disk>"
	}
	return []byte(text + "</devices></domain>")
}

func (w world) follow(disks string, at Moment) {
	w.must(Follow(w.host, guestlock.Live{XML: w.domain(disks, true)}, at))
}

// next returns the disks of the next boot, or why it is refused.
func (w world) next(defined string) (string, *Boot) {
	b, err := Resolve(w.host, w.domain(defined, false))
	w.must(err)
	if r := b.Check(false); r != nil {
		return "refused: " + strings.ReplaceAll(r.Found, w.dir+"/", ""), nil
	}
	root, err := guestlock.ParseElement(b.XML)
	w.must(err)
	var disks []string
	for _, d := range disksOf(w.host, root) {
		if raw := d.element.First("driver").Attr("type") == "raw"; raw != strings.HasSuffix(d.Image, ".raw") {
			w.Errorf("wrong format: %s", d.element)
		}
		disks = append(disks, d.Target+"="+strings.Join(append([]string{d.Image}, d.Backing...), "<"))
	}
	slices.Sort(disks)
	return strings.ReplaceAll(strings.Join(disks, " "), w.dir+"/", ""), b
}

// play runs a script. Each step is a verb, and its arguments.
func (w world) play(script string) {
	for step := range strings.SplitSeq(script, "; ") {
		verb, args, _ := strings.Cut(step, " ")
		first, second, _ := strings.Cut(args, " -> ")
		switch verb {
		case "boot": // by clinit
			got, b := w.next(first)
			if b == nil && !strings.HasPrefix(second, "refused") || !strings.HasPrefix(got, second) || b != nil && second != "" && got != second {
				w.Fatalf("%s: got %s", step, got)
			}
			if b != nil {
				w.must(b.Begin())
				w.follow(got, Booted)
			}
		case "virsh":
			r, err := Verify(w.host, w.domain(first, false))
			if w.must(err); (r == nil) != (second == "ok") || r != nil && !strings.Contains(r.Found, second) {
				w.Fatalf("%s: got %v", step, r)
			}
		case "live":
			w.follow(args, Running)
		case "job":
			w.must(Follow(w.host, guestlock.Live{XML: w.domain(args, true), BlockJob: true}, Running))
		case "end":
			w.follow(args, Ended)
		case "accept":
			_, err := Accept(w.host, w.domain(first, false), strings.Fields(second), false)
			w.must(err)
		case "overlay":
			w.overlay(first, second)
		case "write":
			w.write(first, strings.ReplaceAll(second, "DIR", w.dir))
		case "age":
			w.must(os.Chtimes(filepath.Join(w.dir, first), time.Time{}, time.Now().Add(-time.Hour)))
		case "future":
			w.must(os.Chtimes(filepath.Join(w.dir, first), time.Time{}, time.Now().Add(time.Hour)))
		case "rm":
			w.must(os.Remove(filepath.Join(w.dir, args)))
		case "link":
			w.must(os.Symlink(second, filepath.Join(w.dir, first)))
		case "older":
			w.write(".o2cb-guests/"+uuid+"/last", `{"host":"beta","time":"`+args+`-01-01T00:00:00Z"}`)
		case "share":
			w.must(os.Chmod(w.dir, 0o777))
		case "protect":
			w.must(os.Chmod(w.dir, 0o700))
		default:
			w.Fatal(step)
		}
	}
}

func TestBoots(t *testing.T) {
	for name, script := range map[string]string{
		"snapshot":             "boot vda=a; live vda=b<a; virsh vda=a -> older image; virsh vda=b -> ok; boot vda=a -> vda=b; boot vda=a -> vda=b",
		"commit":               "boot vda=a; overlay b -> a; live vda=b<a; live vda=b<a>a; live vda=a; boot vda=a -> vda=a; boot vda=b -> vda=a",
		"pivot":                "boot vda=a; live vda=a>b.raw; live vda=b.raw; rm a; boot vda=a -> vda=b.raw",
		"pull":                 "boot vda=b<a; live vda=b; boot vda=b<a -> vda=b",
		"another bus":          "boot hda=a; live hda=b<a; boot vda=a -> vda=b",
		"a link":               "link l -> .; boot vda=a; live vda=b<a; rm a; boot vda=l/a -> vda=b",
		"plugged":              "boot vda=a; live vda=a vdb=b; live vda=a vdb=c<b; boot vda=a -> vda=a vdb=c; boot vda=a vdb=b -> vda=a vdb=c; boot vda=a -> vda=a",
		"plugged, name in use": "boot vda=a; live vda=a vdb=b; boot vda=a vdb=c -> refused: b was attached; accept vda=a vdb=c -> vdb; boot vda=a vdb=c -> vda=a vdb=c",
		"plugged for a while":  "boot vda=a; live vda=a vdb=b; live vda=a; boot vda=a -> vda=a; boot vda=a vdb=b -> vda=a vdb=b",
		"the old copy plugged": "boot vda=a; live vda=b; live vda=b vdb=a; boot vda=a -> vda=b vdb=a",
		"detached":             "boot vda=a vdb=b; live vda=a; virsh vda=a vdb=b -> ok; boot vda=a vdb=b -> vda=a; boot vda=a; boot vda=a vdb=b -> vda=a vdb=b",
		"a CD":                 "boot cd=i vda=a; live cd= vda=a; virsh cd=i vda=a -> ok; boot cd=i vda=a -> cd= vda=a; boot cd= vda=a; boot cd=i vda=a -> cd=i vda=a",
		"edits":                "boot vda=a vdb=b; live vda=c<a vdb=b; boot vda=r -> vda=r; boot vda=a vdb=d -> vda=c vdb=d",
		"a stale copy":         "boot vda=a; live vda=b<a; boot vda=b; live vda=c<b<a; boot vda=a -> vda=c",
		"revert":               "boot vda=a vdb=x; overlay b -> a; live vda=b<a vdb=y<x; accept vda=a vdb=x -> vda; boot vda=a vdb=x -> vda=a vdb=y",
		"a deleted overlay":    "boot vda=a; live vda=b<a; rm b; boot vda=a -> refused: vda last used b, which is missing; accept vda=a; boot vda=a -> vda=a",
		"a restored backup":    "boot vda=a; live vda=b<a; end vda=b<a; write a -> old; boot vda=a -> refused: a has changed since; accept vda=a; boot vda=a -> vda=a",
		"a reused name":        "boot vda=a; live vda=b; rm a; end vda=b; write a -> new; boot vda=a -> refused: a has changed since; accept vda=a; boot vda=a -> vda=a",
		"reused while it runs": "boot vda=a; rm a; live vda=b; write a -> new; end vda=b; boot vda=a -> refused: a has changed since; boot vda=b -> vda=b",
		"reused by a new disk": "boot vda=x vdb=a; live vda=x vdb=b; rm a; boot vda=x; write a -> new; boot vda=x vdc=a -> refused: a has changed since",
		"reused, older record": "write a; write b; write .o2cb-guests/" + uuid + `/disks -> {"serial":1,"disks":[{"target":"vda","image":"DIR/b","former":["DIR/a"],"xml":"<disk/>"}]}` +
			"; boot vda=a -> refused: a has changed since",
		"nightly overlays":      "boot vda=a; live vda=b<a; live vda=a; rm b; live vda=a; overlay b -> a; live vda=b<a; live vda=a; boot vda=a -> vda=a",
		"its own raw data":      "boot vda=a.raw; overlay a.raw -> a.raw; boot vda=a.raw -> vda=a.raw",
		"a cut in a commit":     "boot vda=a; job vda=c<b<a; write a -> more; boot vda=a -> vda=c",
		"a restored base":       "boot vda=b<a; write a -> old; boot vda=b -> refused: a has changed since; accept vda=b; boot vda=b -> vda=b",
		"detached twice":        "boot vda=a vdb=b; live vda=a; live vda=a vdb=b; live vda=a; boot vda=a vdb=b -> vda=a",
		"a CD used before":      "boot cd= vda=a; live cd=i vda=a; live cd= vda=a; boot cd=i vda=a -> cd=i vda=a",
		"a device":              "link dev -> /dev/null; boot vda=a; live vda=a vdb=dev; boot vda=a -> refused: vdb last used /dev/null, and that name",
		"a cut in a copy":       "boot vda=a; live vda=a>b; boot vda=a -> refused: its host failed; virsh vda=a -> pivoted; accept vda=b -> vda; boot vda=a -> vda=b",
		"a stop in a copy":      "boot vda=a; live vda=a>b; end vda=a>b; boot vda=a -> vda=a",
		"unrecorded":            "boot vda=a; overlay sub/b -> ../a; boot vda=a -> refused: sub/b is an overlay of a; accept vda=a -> vda; boot vda=a -> vda=a",
		"unrecorded, named":     "boot vda=a; overlay b -> a; boot vda=b<a; boot vda=a -> vda=b",
		"the same name again":   "boot vda=a; overlay b -> a; live vda=b<a; live vda=a; overlay b -> ./a; boot vda=a -> refused: b is an overlay",
		"a leftover":            "boot vda=a; overlay b -> a; age b; boot vda=a -> vda=a",
		"a clock set back":      "boot vda=a; future a; live vda=a; overlay b -> a; boot vda=a -> refused: b is an overlay",
		"an older host":         "boot vda=a; live vda=b<a; older 2020; boot vda=a -> refused: an older o2cb on beta; accept vda=b; boot vda=a -> vda=b; older 2019; virsh vda=b -> older o2cb",
		"migrated from it":      "boot vda=a; older 2020; live vda=b<a; boot vda=a -> vda=b",
		"no record":             "older 2020; boot vda=a -> vda=a",
		"no record, a snapshot": "older 2020; write a; overlay b -> a; boot vda=a -> refused: b is an overlay",
		"a damaged record":      "boot vda=a; write .o2cb-guests/" + uuid + "/disks -> {; boot vda=a -> refused: the record; accept vda=a; boot vda=a -> vda=a",
	} {
		t.Run(name, func(t *testing.T) { newWorld(t).play(script) })
	}
}

// TestUntrustedRecord checks that a record which others can write chooses nothing but an overlay of the guest's image.
func TestUntrustedRecord(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("the rule applies only to root")
	}
	for name, script := range map[string]string{
		"overlays":       "overlay b -> a; overlay c -> b; live vda=c<b<a; boot vda=a -> vda=c",
		"no chain":       "live vda=b<a; boot vda=a -> refused: vda last used b in place of a, but other users",
		"a copy":         "live vda=b; boot vda=a -> refused: vda last used b in place of a, but other users; boot vda=b -> vda=b",
		"another folder": "overlay sub/b -> ../a; live vda=sub/b<a; boot vda=a -> refused: vda last used sub/b",
		"repaired": "write .o2cb-guests/" + uuid + `/disks -> {"serial":9,"disks":[{"state":"x","image":"/etc/passwd","former":["DIR/b"],"xml":"<disk/>"}]}` +
			"; live vda=a; protect; boot vda=a vdb=b -> vda=a vdb=b",
		"a plug":    "live vda=a vdb=b; boot vda=a -> refused: b was attached as vdb, but other users",
		"a CD":      "live vda=a cd=; live vda=a cd=secret; boot cd= vda=a -> cd= vda=a",
		"a new CD":  "live vda=a cd=secret; boot vda=a -> refused: secret was attached",
		"a removal": "boot vda=a vdb=b; live vda=a; boot vda=a vdb=b -> refused: vdb was detached",
	} {
		t.Run(name, func(t *testing.T) { newWorld(t).play("share; boot vda=a; " + script) })
	}
}

func TestAdviceNamesTheLastImage(t *testing.T) {
	w := newWorld(t)
	w.play("boot vda=a vdb=x; live vda=b<a vdb=y<x")
	for _, c := range [][2]string{
		{"overlay c -> b", "vda (c with driver type qcow2 to keep that data, otherwise b), and type: o2cb_ctl libvirt accept vm1.xml vda"},
		{"older 2020", "each disk (it lacks b and y, which"},
	} {
		w.play(c[0])
		b, err := Resolve(w.host, w.domain("vda=a vdb=x", false))
		w.must(err)
		if fix := strings.ReplaceAll(b.Check(false).Fix("vm1.xml", ""), w.dir+"/", ""); !strings.Contains(fix, c[1]) {
			t.Error(fix)
		}
	}
}

func TestImageDeletedWhileItRuns(t *testing.T) {
	w := newWorld(t)
	w.play("boot vda=a; rm a")
	b, err := Resolve(w.host, w.domain("vda=a", false))
	w.must(err)
	if fix := b.Check(true).Fix("vm1.xml", ""); !strings.HasPrefix(fix, "do not stop the guest") {
		t.Error(fix)
	}
}

// TestRandomChanges changes the disks of a running guest at random. Its first definition must always boot the present ones.
func TestRandomChanges(t *testing.T) {
	for seed := range uint64(seeds.Count(1, 10)) {
		w, random := newWorld(t), rand.New(rand.NewPCG(seed, 0))
		const defined = "vda=a vdb=b"
		chains := map[string][]string{"vda": {"a"}, "vdb": {"b"}}
		describe := func(depth int) string {
			var disks []string
			for target, chain := range chains {
				disks = append(disks, target+"="+strings.Join(chain[:min(depth, len(chain))], "<"))
			}
			slices.Sort(disks)
			return strings.Join(disks, " ")
		}
		w.play("boot " + defined)
		for i := range 25 {
			target, fresh := "vd"+string(rune('a'+random.IntN(3))), fmt.Sprint("f", i)
			switch chain := chains[target]; {
			case chain == nil || random.IntN(6) == 0: // a plug or a copy
				chains[target] = []string{fresh}
			case target != "vda" && random.IntN(4) == 0:
				delete(chains, target)
			case len(chain) > 1 && random.IntN(2) == 0: // a commit
				chains[target] = chain[1:]
			default:
				chains[target] = append([]string{fresh}, chain...)
			}
			w.follow(describe(maxChain), Running)
			got, b := w.next(defined)
			if got != describe(1) {
				t.Fatalf("seed %d, step %d: got %s, want %s", seed, i, got, describe(1))
			}
			if random.IntN(3) == 0 {
				w.must(b.Begin())
				w.follow(describe(maxChain), Booted)
			}
		}
	}
}

// FuzzRecord checks that no record makes a boot panic.
func FuzzRecord(f *testing.F) {
	f.Add(`{"serial":1,"disks":[{"target":"vda","image":"/b","former":["DIR/a"],"xml":"<disk/>"},{"target":"vdb","state":"plugged","xml":"<"}]}`)
	f.Add(`{"serial":1,"disks":[null]}`)
	f.Fuzz(func(t *testing.T, text string) {
		w := newWorld(t)
		w.write(".o2cb-guests/"+uuid+"/disks", strings.ReplaceAll(text, "DIR", w.dir))
		if b, err := Resolve(w.host, w.domain("vda=a", true)); err == nil {
			b.Check(false)
		}
		w.play("accept vda=a")
	})
}
