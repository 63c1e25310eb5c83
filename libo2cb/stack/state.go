// SPDX-License-Identifier: Apache-2.0

package stack

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// State describes the cluster stack. An empty field means that the part is missing, or that the
// kernel does not report it.
type State struct {
	Modules       []string `json:"modules"`                  // loaded modules of the stack, sorted, without those that are built in
	ConfigFS      string   `json:"configfs,omitempty"`       // mount point
	DLMFS         string   `json:"dlmfs,omitempty"`          // mount point
	DebugFS       string   `json:"debugfs,omitempty"`        // mount point
	ClusterStack  string   `json:"cluster_stack,omitempty"`  // label of the selected stack
	Plugins       []string `json:"plugins"`                  // the drivers that the kernel lists
	ActivePlugin  string   `json:"active_plugin,omitempty"`  // only while a volume or a domain is in use
	Interface     int      `json:"interface,omitempty"`      // interface_revision; 5 is known
	Capabilities  []string `json:"capabilities"`             // of dlmfs: bast, stackglue
	Locking       string   `json:"locking,omitempty"`        // the active locking protocol, "1.0"
	MaxLocking    string   `json:"max_locking,omitempty"`    // highest locking protocol
	HeartbeatCtl  string   `json:"heartbeat_ctl,omitempty"`  // the program that the kernel runs at an unmount
	RecoverByDLM  bool     `json:"recover_by_dlm,omitempty"` // the user stack needs no daemon
	LoadedByUs    bool     `json:"loaded_by_us"`             // Load has left a record in this boot
	HasDLMFS      bool     `json:"has_dlmfs"`                // the driver is there
	HasConfigFS   bool     `json:"has_configfs"`             // the driver is there
	HasNodes      bool     `json:"has_node_manager"`         // configfs has the node manager
	SupportsStack bool     `json:"has_o2cb"`                 // the o2cb driver is there
}

// Ready reports whether a cluster can be brought online: configfs with the node
// manager, the o2cb stack selected and its driver loaded.
func (st State) Ready() bool {
	return st.HasNodes && st.SupportsStack && st.ClusterStack == Label
}

// State returns the present state. It loads nothing, needs no privilege, and works on a machine
// without any part of the stack. It fails if a file exists but cannot be read.
func (s *Stack) State() (State, error) {
	var st State
	r := &reader{stack: s}
	st.Modules = r.familyModules()
	st.ConfigFS = r.where(s.ConfigFS)
	st.DLMFS = r.where(s.DLMFS)
	st.DebugFS = r.where(s.DebugFS)
	st.ClusterStack = r.text(glueDir + "/cluster_stack")
	plugins, err := s.plugins()
	r.keep(err)
	st.Plugins = plugins
	st.ActivePlugin = r.text(glueDir + "/active_cluster_plugin")
	if revision := r.text("sys/fs/o2cb/interface_revision"); revision != "" {
		st.Interface, err = strconv.Atoi(revision)
		r.keep(err)
	}
	st.Capabilities = strings.Fields(r.text("sys/module/ocfs2_dlmfs/parameters/capabilities"))
	st.Locking = r.text(glueDir + "/locking_protocol")
	st.MaxLocking = r.text(glueDir + "/max_locking_protocol")
	st.HeartbeatCtl = r.text("proc/sys/fs/ocfs2/nm/hb_ctl_path")
	st.RecoverByDLM = r.text(glueDir+"/dlm_recover_callback_support") == "1"
	st.HasConfigFS = r.has(s.hasType("configfs"))
	st.HasDLMFS = r.has(s.hasType("ocfs2_dlmfs"))
	st.SupportsStack = r.has(s.hasPlugin())
	st.HasNodes = st.ConfigFS != "" && r.nodeManager()
	record, err := s.readRecord()
	r.keep(err)
	st.LoadedByUs = record != nil
	return st, r.err
}

// Selected returns only the ClusterStack of [Stack.State], for which it reads one file.
func (s *Stack) Selected() (string, error) {
	r := &reader{stack: s}
	label := r.text(glueDir + "/cluster_stack")
	return label, r.err
}

// reader reads many small files and keeps the first error. A missing file is not an error.
type reader struct {
	stack *Stack
	err   error
}

// keep stores err if it is the first error, unless it only says that something
// is missing.
func (r *reader) keep(err error) {
	missing := errors.Is(err, unix.ENOENT) || errors.Is(err, ErrNotMounted)
	if r.err == nil && err != nil && !missing {
		r.err = fmt.Errorf("state of the cluster stack: %w", err)
	}
}

func (r *reader) text(rel string) string {
	text, err := smallfile.ReadIfThere(r.stack.path(rel))
	r.keep(err)
	return text
}

// where returns the mount point that find returns, or "" if there is none.
func (r *reader) where(find func() (string, error)) string {
	target, err := find()
	r.keep(err)
	return target
}

func (r *reader) has(is bool, err error) bool {
	r.keep(err)
	return is
}

// nodeManager reports whether configfs has the directory of the node manager.
func (r *reader) nodeManager() bool {
	_, err := smallfile.Directories(r.where(r.stack.ConfigFS) + "/cluster")
	r.keep(err)
	return err == nil
}

func (r *reader) familyModules() []string {
	modules, err := r.stack.modules()
	r.keep(err)
	names := loadedOf(modules, family())
	slices.Sort(names)
	return names
}
