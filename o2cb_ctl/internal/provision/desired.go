// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/hanfs"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// This file defines the JSON input of "o2cb_ctl converge", and checks it. The input can contain the passwords of
// fence devices.

// Input is what converge reads.
type Input struct {
	Node     string  `json:"node"`               // the name of this node
	Desired  Desired `json:"desired"`            // the same on all nodes and in all rounds
	Previous []Round `json:"previous,omitempty"` // what each node printed in the last round
}

// Desired describes a cluster with one shared volume.
type Desired struct {
	Cluster         string            `json:"cluster"`
	Nodes           []DesiredNode     `json:"nodes"` // all members
	Disk            string            `json:"disk"`
	Mount           string            `json:"mount"`
	Slots           int               `json:"slots,omitempty"`            // of a new volume; by default chosen as by init
	StorageFencing  *bool             `json:"storage_fencing,omitempty"`  // as init --storage-fencing
	FenceAfter      string            `json:"fence_after,omitempty"`      // O2CB_FENCE_AFTER; by default it is left alone
	FenceRestart    *bool             `json:"fence_restart,omitempty"`    // O2CB_FENCE_RESTART; by default it is left alone
	WatchdogFencing string            `json:"watchdog_fencing,omitempty"` // O2CB_WATCHDOG_FENCING: "true", "false" or seconds; by default it is left alone
	Cltab           string            `json:"cltab,omitempty"`            // the text of /etc/cltab; by default it is left alone
	CltabPrivate    bool              `json:"cltab_private,omitempty"`    // no message quotes the table
	NFSPackages     map[string]string `json:"nfs_packages,omitempty"`     // the texts of files in /etc/hanfs, by the names of their packages; needs Cltab
	DryRun          bool              `json:"dry_run,omitempty"`          // report the steps, and change nothing
}

// DesiredNode is a member of the cluster.
type DesiredNode struct {
	Name        string            `json:"name"`                   // its host name
	Address     string            `json:"address,omitempty"`      // by default chosen as by init
	Absent      bool              `json:"absent,omitempty"`       // converge does not run there, so all changes are refused
	FenceDevice map[string]string `json:"fence_device,omitempty"` // the parameters of its file in /etc/ocfs2/fence
}

// read checks the desired cluster. It returns the nodes that take part, and puts the others into the request.
func (d Desired) read(r *request) (present []*node, err error) {
	// converge cannot ask for a confirmation. So it may format the disk, but only if the disk is empty.
	*r = request{disk: d.Disk, erase: d.Disk, onlyEmpty: true, mount: d.Mount,
		slots: d.Slots, fencing: d.StorageFencing, meetingTime: relayMeetingTime,
		toolsLater: d.DryRun, inventory: true}
	if len(d.Nodes) == 0 || len(d.Nodes) > cluster.MaxNodeNumber {
		return nil, fmt.Errorf("a cluster has 1 to %d nodes, not %d", cluster.MaxNodeNumber, len(d.Nodes))
	}
	if err := r.readWatchdog(d.WatchdogFencing); err != nil {
		return nil, err
	}
	if d.FenceAfter != "" {
		r.powerSettings = append(r.powerSettings, settings.FenceAfter)
	}
	if d.FenceRestart != nil {
		r.powerSettings = append(r.powerSettings, settings.FenceRestart)
	}
	args := []string{d.Cluster}
	for _, n := range d.Nodes {
		if err := refused("node", n.Name, cluster.CheckNodeName(n.Name)); err != nil {
			return nil, err
		}
		args = append(args, strings.TrimSuffix(n.Name+"="+n.Address, "="))
	}
	all, err := r.read(args)
	for i, n := range all {
		if d.Nodes[i].Absent {
			r.absent = append(r.absent, n)
		} else {
			present = append(present, n)
		}
	}
	return present, err
}

// files checks the table and the fence devices, and returns them as the nodes get them.
func (d Desired) files() (f machine.Files, err error) {
	if strings.TrimSpace(d.Cltab) != "" {
		f.Clinit = machine.Clinit{Table: strings.TrimSuffix(d.Cltab, "\n") + "\n", Access: build.Public}
		f.Clinit.Table, _ = textfile.Decode(f.Clinit.Table) // as the node reads it back
		if d.CltabPrivate {
			f.Clinit.Access = build.Private
		}
		if _, findings := cltab.Parse(build.TableFile, f.Clinit.Table); findings.Err() != nil {
			if d.CltabPrivate {
				return f, errors.New("the private cltab has errors; to see them, save it in a file and type: clinit check FILE")
			}
			return f, fmt.Errorf("the cltab has errors: %w", findings.Err())
		}
	}
	if len(d.NFSPackages) > 0 && f.Clinit.Table == "" {
		return f, errors.New("the NFS packages need a cltab that starts them")
	}
	for name := range d.NFSPackages {
		if _, err := hanfs.New(name, nil, nil); err != nil {
			return f, err
		}
	}
	f.Clinit.Packages = d.NFSPackages
	if d.FenceAfter != "" {
		if err := (settings.Change{Variable: settings.FenceAfter, Value: d.FenceAfter}).Check(); err != nil {
			return f, err
		}
		// A node reports 10s as 10.
		s, _ := settings.Parse(settings.FenceAfter, fmt.Appendf(nil, "%s=%q", settings.FenceAfter, d.FenceAfter))
		f.Power.After = s.FenceAfter
	}
	if d.FenceRestart != nil {
		f.Power.Restart = fmt.Sprint(*d.FenceRestart)
	}
	f.Power.Files = map[string][]byte{}
	for i, n := range d.Nodes {
		if len(n.FenceDevice) == 0 {
			continue
		}
		// The agent would switch one machine off, and the cluster would recover the other one while it runs.
		if twin := slices.IndexFunc(d.Nodes[:i], n.hasSameDevice); twin >= 0 {
			return f, fmt.Errorf("%s and %s have the same fence device: set the ip or the plug of each node",
				d.Nodes[twin].Name, n.Name)
		}
		if f.Power.Files[n.Name], err = fenceFile(n.FenceDevice); err != nil {
			return f, fmt.Errorf("the fence device of %s: %w", n.Name, err)
		}
	}
	return f, nil
}

// hasSameDevice reports whether the fence devices of two nodes differ at most in their delay.
func (n DesiredNode) hasSameDevice(other DesiredNode) bool {
	a, b := maps.Clone(n.FenceDevice), maps.Clone(other.FenceDevice)
	delete(a, "delay")
	delete(b, "delay")
	return len(a) > 0 && maps.Equal(a, b)
}

// fenceFile returns the text of o2cb-fence(5). The parser removes one pair of quotes, so quotes protect any value.
func fenceFile(parameters map[string]string) ([]byte, error) {
	var text bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		value := parameters[name]
		if name == "" || strings.ContainsAny(name, "=# ") || strings.ContainsFunc(name, unicode.IsControl) {
			return nil, errors.New("the name of a parameter is empty, or has a space, = or #")
		}
		if strings.ContainsFunc(value, unicode.IsControl) {
			return nil, fmt.Errorf("the value of %s has a line break or another control character", name)
		}
		if strings.ContainsAny(value, `"'#`) || value != strings.TrimSpace(value) {
			value = `"` + value + `"`
		}
		fmt.Fprintf(&text, "%s=%s\n", name, value)
	}
	return text.Bytes(), nil
}

// maxInput has room for the rounds of the largest cluster.
const maxInput = 256 << 20

// readInput decodes the input. Its errors quote no values, which may be passwords.
func readInput(in io.Reader) (input Input, err error) {
	saved, err := io.ReadAll(io.LimitReader(in, maxInput+1))
	if err != nil {
		return input, err
	}
	if len(saved) > maxInput {
		return input, fmt.Errorf("the standard input has more than %d MiB, which is the limit of converge",
			maxInput>>20)
	}
	text, _ := textfile.Decode(string(saved))
	if nul := textfile.FindNUL("standard input", text); nul != nil {
		return input, nul
	}
	if offset, err := decodeStrictly(text, &input); err != nil {
		line := 1 + strings.Count(text[:max(0, min(int(offset)-1, len(text)))], "\n")
		return input, fmt.Errorf("the standard input is not the JSON that converge reads: line %d: %w; see: man o2cb_ctl", line, err)
	}
	return input, nil
}

// decodeStrictly decodes text into input. It refuses unknown keys, repeated keys, and text after the document. With
// an error, offset is the position of the fault in bytes.
func decodeStrictly(text string, input *Input) (offset int64, err error) {
	if syntax, found := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(text), new(json.RawMessage))); found {
		return syntax.Offset, syntax
	}
	d, keys := json.NewDecoder(strings.NewReader(text)), map[string]int64{}
	if err := findKeys(d, "", keys); err != nil {
		return d.InputOffset(), err
	}
	d = json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	if err = d.Decode(input); err == nil {
		return 0, nil
	}
	if wrong, found := errors.AsType[*json.UnmarshalTypeError](err); found {
		return wrong.Offset, err
	}
	unknown, _ := strconv.Unquote(strings.TrimPrefix(err.Error(), "json: unknown field ")) // this error has no type
	return keys[unknown], err
}

// findKeys reads one value of valid JSON, and records in first the offset at which each key first appears. It fails
// if an object has a key twice. parent is the key that holds the value, or "" for the whole document.
func findKeys(d *json.Decoder, parent string, first map[string]int64) error {
	start, _ := d.Token()
	if start != json.Delim('{') && start != json.Delim('[') {
		return nil
	}
	for seen := map[string]bool{}; d.More(); {
		key := parent
		if start == json.Delim('{') {
			token, _ := d.Token()
			key, _ = token.(string)
			if first[key] == 0 {
				first[key] = d.InputOffset()
			}
			if parent == "" || parent == "desired" || parent == "nodes" { // package json ignores the case of fields
				key = strings.ToLower(key)
			}
			if seen[key] {
				return fmt.Errorf("the key %.40q is repeated", key)
			}
			seen[key] = true
		}
		if err := findKeys(d, key, first); err != nil {
			return err
		}
	}
	_, err := d.Token()
	return err
}
