// SPDX-License-Identifier: Apache-2.0

package trust

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

const nobody = 65534

// tree runs commands in a new folder, which has the program opt/tools/agent.
func tree(t *testing.T, commands string) (root string) {
	t.Helper()
	root = t.TempDir()
	shell(t, root, "umask 022; mkdir -p opt/tools etc; touch opt/tools/agent; "+commands)
	return root
}

func shell(t *testing.T, dir, commands string) {
	t.Helper()
	cmd := exec.Command("sh", "-ec", commands)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", commands, err, out)
	}
}

// TestRule also types each fix that is a command.
func TestRule(t *testing.T) {
	for _, c := range []struct{ commands, path, place string }{
		{":", "opt/tools/agent", ""},
		{":", "opt/tools/missing/file", ""},
		{":", "opt/tools/agent/file", ""},
		{"ln -s /dev/null etc/null", "etc/null", ""},
		{"ln -s loop etc/loop", "etc/loop", ""},
		{"chmod 1777 opt/tools", "opt/tools/agent", ""},
		{"chmod 777 etc", "opt/tools/agent", ""},
		{"mkdir -p var/log/app; chmod 775 var/log", "var/log/new", ""},
		{"mkdir -p var/log/app; chmod 775 var/log var/log/app", "var/log/app/new", "var/log/app"},
		{"chmod g+w opt/tools/agent", "opt/tools/agent", "opt/tools/agent"},
		{"chmod o+w opt", "opt/tools/agent", "opt"},
		{"chmod o+w opt", "opt/missing", "opt"},
		{"mkfifo -m 666 etc/pipe", "etc/pipe", "etc/pipe"},
		{"chmod 1777 opt/tools", "opt/tools/missing", "opt/tools"},
		{"chmod 1777 opt/tools", "opt/tools", "opt/tools"},
		{"chmod 1777 opt/tools; ln -s ../opt/tools/missing etc/link", "etc/link", "opt/tools"},
		{"chmod 777 opt; ln -s $PWD/opt/tools/agent etc/link", "etc/link", "opt"},
		{"chmod 777 etc; ln -s ../opt/tools/agent etc/link", "etc/link", "etc"},
		{"mkdir -m 777 'a b'; ln -s ../opt/tools/agent 'a b/next'; ln -s '../a b/next' etc/link", "etc/link", "a b"},
		{"ln -s ../opt/tools etc/link; touch opt/x; chmod 666 opt/x", "etc/link/../x", "opt/x"},
		{"chown 65534 opt/tools", "opt/tools/agent", "opt/tools"},
		{"chown 65534 opt/tools/agent; chmod 666 opt/tools/agent", "opt/tools/agent", "opt/tools/agent"},
		{"chmod 1777 opt; chown 65534 opt", "opt/tools/agent", "opt"},
		{"chmod 1777 etc; ln -s ../opt/tools/agent etc/link; chown -h 65534 etc/link", "etc/link", "etc/link"},
	} {
		if strings.Contains(c.commands, "chown") && os.Geteuid() != 0 {
			continue
		}
		root := tree(t, c.commands)
		path := root + "/" + c.path
		err := CheckBelow(root, path)
		var v *Violation
		if errors.As(err, &v) != (c.place != "") || v != nil && v.Place != root+"/"+c.place {
			t.Errorf("%s: %s: got %v, want the place %q", c.commands, c.path, err, c.place)
		}
		if strict := Check(path); os.Geteuid() != 0 && strict != nil {
			t.Errorf("%s: a user who is not root got %v", c.commands, strict)
		}
		if v == nil || v.isShared() {
			continue
		}
		fix := v.Fix()
		if _, command, conditional := strings.Cut(fix, "type: "); conditional {
			fix = command
		}
		shell(t, root, fix)
		if err := CheckBelow(root, path); err != nil {
			t.Errorf("%s: after %s: %v", c.commands, fix, err)
		}
	}
}

// TestFixOfAUsersFolder: chown root can keep a database from starting, so it is not the first advice.
func TestFixOfAUsersFolder(t *testing.T) {
	root := tree(t, "chmod 777 etc opt/tools")
	for path, want := range map[string]string{"etc/cltab": "chmod go-w", "opt/tools/agent": otherFolder} {
		if v, is := errors.AsType[*Violation](CheckBelow(root, root+"/"+path)); !is || !strings.HasPrefix(v.Fix(), want) {
			t.Errorf("%s: %v", path, v)
		}
	}
}

func TestRelativePath(t *testing.T) {
	root := tree(t, "chmod 777 opt")
	t.Chdir(filepath.Join(root, "opt/tools"))
	if CheckBelow(root, "agent") == nil {
		t.Error("the folders above the current one were not checked")
	}
}

// TestAgainstTheKernel builds random trees, and lets an ordinary user change all that the kernel permits. A path that
// the rule accepts must keep its content.
func TestAgainstTheKernel(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	base := t.TempDir()
	shell(t, base, "chmod 755 . ..")
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	var build strings.Builder
	var paths []string
	for i := range 60 {
		fmt.Fprintf(&build, "mkdir -p %d/a/b %[1]d/c; cd %[1]d; echo root >a/b/f; ln -s ../a/b c/l;", i)
		for _, name := range []string{"a", "a/b", "a/b/f", "c", "c/l"} {
			if random.IntN(4) == 0 {
				fmt.Fprintf(&build, "%s %s;", pick("chmod 777", "chmod 1777", "chmod 1777", "chown -h 65534"), name)
			}
		}
		build.WriteString("cd ..;")
		paths = append(paths, fmt.Sprintf("%s/%d/%s", base, i, pick("a/b/f", "c/l/f", "c/l/new")))
	}
	shell(t, base, "umask 022;"+build.String())
	trusted := map[string]string{}
	for _, path := range paths {
		if CheckBelow(base, path) == nil {
			before, _ := os.ReadFile(path)
			trusted[path] = string(before)
		}
	}
	user := exec.Command("sh", "-c", `for d in *; do for n in a/b/new a/b/f; do echo user >$d/$n; done
		for n in a/b/f c/l a/b a c; do mv $d/$n $d/$n.old; done; done 2>/dev/null`)
	user.Dir, user.SysProcAttr = base, &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	_ = user.Run() // most of its commands fail
	changed := 0
	for _, path := range paths {
		after, _ := os.ReadFile(path)
		if before, ok := trusted[path]; ok && before != string(after) {
			t.Errorf("%s passed, but the user changed it from %q to %q", path, before, after)
		} else if !ok && string(after) == "user\n" {
			changed++
		}
	}
	if len(trusted) < 10 || changed == 0 {
		t.Errorf("%d paths passed and the user wrote %d of the others, so the trees show too little", len(trusted), changed)
	}
}

// TestFixOfALink: the advice replaces the link, and names no program that could change the folder behind it.
func TestFixOfALink(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give a link to another user")
	}
	root := tree(t, "chmod 1777 etc; mkdir 'opt/my db'; ln -s '../opt/my db' etc/link; chown -h 65534 etc/link")
	v, is := errors.AsType[*Violation](CheckBelow(root, root+"/etc/link/file"))
	if !is || strings.Contains(v.Fix(), "chown") {
		t.Fatalf("got %v", v)
	}
	shell(t, "/", v.Fix())
	target, _ := os.Readlink(root + "/etc/link")
	if err := CheckBelow(root, root+"/etc/link/file"); err != nil || target != "../opt/my db" {
		t.Errorf("after %s, the link leads to %q: %v", v.Fix(), target, err)
	}
}
