// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// importFiles runs the verb on files of these texts.
func importFiles(t *testing.T, texts []string, flags ...string) (out, notes string, err error) {
	t.Helper()
	args := append([]string{"import"}, flags...)
	dir := t.TempDir()
	for i, text := range texts {
		file := filepath.Join(dir, string(rune('a'+i)))
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		args = append(args, file)
	}
	cmd := newHanfs()
	var stdout, stderr bytes.Buffer
	cmd.SetOut(&stdout)
	cmd.SetErr(&stderr)
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetArgs(args)
	err = cmd.Execute()
	return stdout.String(), strings.ReplaceAll(stderr.String(), dir+"/", ""), err
}

const (
	legacy = "# hanfs.conf\r\nXFS[0]=\"-o rw 192.0.2.0/24:/srv/home\"\r\nXFS[1]=\"-o ro *:/srv/pub\"\r\nXFS[2]=\"-o rw /srv/all\"\r\n" +
		"LOCK_MIGRATION=\"YES\"\r\nNFS_FLM_HOLDING_DIR=\"/srv/home/.sm\"\r\n"
	control = "VG[0]=vg01\nIP[0]=192.0.2.50\nSUBNET[0]=192.0.2.0\nfunction activate {\n\tif [ -n \"$VG\" ]; then\n\t\techo x\n\tfi\n}\n"
	modular = "package_name nfs1\nnode_name alpha\nnode_name beta\nip_address 192.0.2.50\nfs_mount_opt \"-o rw\"\nXFS \"-o rw 192.0.2.0/24:/srv/home\"\n" +
		"nfs/hanfs_flm/PROPAGATE_INTERVAL 5\nMONITOR_INTERVAL 30\nscript_log_file /var/log/x\n"
)

func TestImport(t *testing.T) {
	for _, c := range []struct {
		texts, flags, out, notes []string
	}{
		{[]string{legacy, control}, nil,
			[]string{"ADDRESS=192.0.2.50\n", `EXPORT="/srv/home 192.0.2.0/24(rw)"`, `EXPORT="/srv/pub *(ro)"`, `EXPORT="/srv/all *(rw)"`, "STATE=/srv/.hanfs\n", "NFSV3=yes\n"},
			[]string{"a:5: LOCK_MIGRATION is not imported: locks always move", "a:6: NFS_FLM_HOLDING_DIR", "b:1: VG", "b:3: SUBNET"}},
		{[]string{modular}, nil, []string{`EXPORT="/srv/home 192.0.2.0/24(rw)"`, "INTERVAL=30\n"},
			[]string{"a:5: fs_mount_opt", "a:7: PROPAGATE_INTERVAL", "a:9: script_log_file is not imported: hanfs has no such setting"}},
		{[]string{modular}, []string{"--namespace"}, []string{"STATE=/srv/.hanfs-nfs1\n", "NAMESPACE=yes\n"}, nil},
		{[]string{modular}, []string{"--table"}, []string{"nfs1:serve:run,:wait:hanfs start nfs1\n", ":::prefer:nfs1=alpha,beta\n"}, nil},
	} {
		out, notes, err := importFiles(t, c.texts, c.flags...)
		if err != nil {
			t.Error(err)
		}
		for _, want := range c.out {
			if !strings.Contains(out, want) {
				t.Errorf("no %q in\n%s", want, out)
			}
		}
		for _, want := range c.notes {
			if !strings.Contains(notes, want) {
				t.Errorf("no %q in\n%s", want, notes)
			}
		}
	}
	// Two files of one package have the same lines.
	if out, _, err := importFiles(t, []string{legacy, control, modular}); err != nil || strings.Count(out, "EXPORT=\"/srv/home ") != 1 || strings.Count(out, "ADDRESS=") != 1 {
		t.Errorf("%v, lines are there twice:\n%s", err, out)
	}
	for _, texts := range [][]string{{legacy}, {control}} {
		if out, _, err := importFiles(t, texts); err == nil || out != "" {
			t.Errorf("half a package is one: %s", out)
		}
	}
}

// TestImportNodes: the table names no node twice, which would be an error in it. A star is any node.
func TestImportNodes(t *testing.T) {
	if out, _, err := importFiles(t, []string{modular, "NODE_NAME beta\n"}, "--table"); err != nil || !strings.Contains(out, "=alpha,beta\n") {
		t.Errorf("a node in two files: %s, %v", out, err)
	}
	if out, _, err := importFiles(t, []string{legacy, control, "node_name *\n"}, "--table"); err != nil || strings.Contains(out, "prefer") {
		t.Errorf("any node: %s, %v", out, err)
	}
}

// TestImportAccess: a line that cannot be converted exactly is left out with a note, because a part of it could give more access.
func TestImportAccess(t *testing.T) {
	for line, note := range map[string]string{
		`XFS[1]="-o rw web:/srv/my /files"`:   "/files has no client",
		`XFS[1]="web:/srv/b -o all_squash"`:   `"-o" does not name a directory`,
		`XFS[1]="-o rw,access=web:db /srv/b"`: "the option access= does not exist",
		`XFS[1]="-o rw #web:/srv/b"`:          "the character #",
		`XFS[1]="-o rw $CLIENT:/srv/b"`:       "the character $",
		`XFS[0]="-o rw *:/srv/a"`:             "line 2 sets XFS[0] again",
	} {
		out, notes, err := importFiles(t, []string{line + "\nXFS[0]='-o ro 2001:db8::/64:/srv/a'\nIP[0]=192.0.2.50\n"})
		if err != nil || strings.Count(out, "EXPORT=") != 1 || !strings.Contains(out, `EXPORT="/srv/a 2001:db8::/64(ro)"`) {
			t.Errorf("%s: %v, the settings are\n%s", line, err, out)
		}
		if !strings.HasPrefix(notes, "a:1: XFS is not imported: ") || !strings.Contains(notes, note) {
			t.Errorf("%s: want a note with %q, got %q", line, note, notes)
		}
	}
}
