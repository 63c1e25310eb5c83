// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/seeds"
)

func TestWrongInput(t *testing.T) {
	const text = `{"node": "a",
"desired": {"disk": "/d", "nfs_packages": {"home": "", "Home": ""},
"nodes": [{"name": "a"},
{"name": "b", "fence_device": {"password": "secret"}}]}}
`
	if _, err := readInput(strings.NewReader(text)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ old, new, want string }{
		{`"a"},`, `"a"}`, "line 4: invalid character '{'"},
		{`"/d"`, `"/d` + "\n", "line 2: invalid character '\\n'"},
		{"]}}\n", "]}}\n}", "line 5: invalid character '}' after top-level value"},
		{"]}}\n", "]}} {}", "line 4: invalid character '{' after top-level value"},
		{"]}}\n", "]}", "line 4: unexpected end"},
		{text, "", "line 1: unexpected end"},
		{`"name": "a"`, `"name": 1`, "line 3: json: cannot unmarshal number"},
		{`"name": "b"`, `"nmae": "b"`, `line 4: json: unknown field "nmae"`},
		{`"nodes"`, `"disk": "/e", "nodes"`, `line 3: the key "disk" is repeated`},
		{`"nodes"`, `"Disk": "/e", "nodes"`, `line 3: the key "disk" is repeated`},
		{`"secret"`, `"secret", "password": "secret"`, `line 4: the key "password" is repeated`},
	} {
		_, err := readInput(strings.NewReader(strings.Replace(text, c.old, c.new, 1)))
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q for %q: got %v, want %q", c.new, c.old, err, c.want)
		}
	}
}

func TestLargeInput(t *testing.T) {
	if !seeds.All() {
		t.Skip("it needs half a gigabyte of memory: set O2CB_ALL_SEEDS=1")
	}
	zeros, err := os.Open("/dev/zero")
	if err != nil {
		t.Fatal(err)
	}
	defer zeros.Close()
	if _, err := readInput(io.MultiReader(strings.NewReader("{}"), zeros)); err == nil || !strings.Contains(err.Error(), "more than 256 MiB") {
		t.Error(err)
	}
}
