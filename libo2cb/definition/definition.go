// SPDX-License-Identifier: Apache-2.0

// Package definition converts complete cluster definitions between the model of package cluster
// and TOML or JSON: the nodes, the heartbeat mode, the regions and the timing of one or more
// clusters.
//
// Reading is strict. An unknown key, a value of the wrong type and a value that breaks a rule of
// package cluster are findings with their lines. One call finds all of them.
//
// Do not use it for cluster.conf, the only file that the kernel's helpers and the C tools read:
// use package conf.
package definition

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/BurntSushi/toml"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Version is the version of the format. It is written into every definition.
const Version = 1

// MaxSize is the maximum size of a text in bytes. A cluster of 255 nodes and 32 regions takes less
// than a thirtieth of it.
const MaxSize = 1 << 20

// MaxClusters is the maximum number of clusters in a text. The kernel runs only one at a time, and
// importing each is an edit of the whole configuration.
const MaxClusters = 1000

// Definition is a parsed definition of one or more clusters.
type Definition struct {
	Clusters []*cluster.Cluster
}

// Format is a text format for definitions.
type Format string

// The two formats. They hold the same data under the same keys.
const (
	TOML Format = "toml"
	JSON Format = "json"
)

// Errors returned by Definition.Write.
var (
	// ErrUnknownFormat means that a format is neither TOML nor JSON.
	ErrUnknownFormat = errors.New("unknown format: want toml or json")
	// ErrNotText means that a name is not valid UTF-8, which both formats require.
	ErrNotText = errors.New("a name is not valid UTF-8")
)

// Document is the JSON representation of a definition. TOML uses the same keys.
type Document struct {
	Version  int       `toml:"version" json:"version"` // 1
	Clusters []Cluster `toml:"clusters" json:"clusters"`
}

// Cluster represents a cluster in a Document.
type Cluster struct {
	Name          string   `toml:"name" json:"name"`
	HeartbeatMode string   `toml:"heartbeat_mode" json:"heartbeat_mode"`     // local or global; local if omitted
	Regions       []string `toml:"regions" json:"regions"`                   // UUIDs of volumes
	Timing        *Timing  `toml:"timing,omitempty" json:"timing,omitempty"` // if omitted, the kernel's own values apply
	Nodes         []Node   `toml:"nodes" json:"nodes"`
}

// Node represents a node in a Document.
type Node struct {
	Name    string `toml:"name" json:"name"`
	Number  int    `toml:"number" json:"number"`   // 0 to 254
	Address string `toml:"address" json:"address"` // IPv4
	Port    int    `toml:"port" json:"port"`       // 1 to 65534; 7777 if omitted
}

// Timing represents a cluster's timing in a Document.
type Timing struct {
	IdleTimeoutMS    int64  `toml:"idle_timeout_ms,omitzero" json:"idle_timeout_ms,omitempty"`       // silence until a connection is given up
	KeepaliveDelayMS int64  `toml:"keepalive_delay_ms,omitzero" json:"keepalive_delay_ms,omitempty"` // silence until a keepalive packet is sent
	ReconnectDelayMS int64  `toml:"reconnect_delay_ms,omitzero" json:"reconnect_delay_ms,omitempty"` // pause before the next attempt to connect
	DeadThreshold    int    `toml:"dead_threshold,omitzero" json:"dead_threshold,omitempty"`         // dead after (threshold - 1) * 2 seconds
	FenceMethod      string `toml:"fence_method,omitempty" json:"fence_method,omitempty"`            // reset or panic
}

// Write returns the text of a definition. It omits which node is local and which device holds a
// region, because both differ from node to node. It fails with ErrUnknownFormat, or with ErrNotText
// for a name that could not be read back.
func (d *Definition) Write(format Format) ([]byte, error) {
	doc, err := d.document()
	if err != nil {
		return nil, fmt.Errorf("write definition: %w", err)
	}
	var out bytes.Buffer
	switch format {
	case JSON:
		e := json.NewEncoder(&out)
		e.SetIndent("", "  ")
		e.SetEscapeHTML(false)
		err = e.Encode(doc)
	case TOML:
		e := toml.NewEncoder(&out)
		e.Indent = ""
		err = e.Encode(doc)
	default:
		err = fmt.Errorf("%q: %w", format, ErrUnknownFormat)
	}
	if err != nil {
		return nil, fmt.Errorf("write definition: %w", err)
	}
	return out.Bytes(), nil
}

func (d *Definition) document() (Document, error) {
	doc := Document{Version: Version, Clusters: []Cluster{}}
	for _, c := range d.Clusters {
		record := Cluster{
			Name:          c.Name,
			HeartbeatMode: string(c.Mode()),
			Regions:       []string{},
			Nodes:         []Node{},
			Timing:        newTiming(c.Timing),
		}
		names := []string{c.Name, string(c.Mode()), c.Timing.FenceMethod}
		for _, r := range c.Regions {
			record.Regions = append(record.Regions, r.Name)
			names = append(names, r.Name)
		}
		for _, n := range c.Nodes {
			record.Nodes = append(record.Nodes, Node{n.Name, n.Number, n.Address.String(), n.Port})
			names = append(names, n.Name)
		}
		for _, name := range names {
			if !utf8.ValidString(name) {
				return doc, fmt.Errorf("cluster %q: %q: %w", c.Name, name, ErrNotText)
			}
		}
		doc.Clusters = append(doc.Clusters, record)
	}
	return doc, nil
}

func newTiming(t cluster.Timing) *Timing {
	if t == (cluster.Timing{}) {
		return nil
	}
	return &Timing{
		IdleTimeoutMS:    t.IdleTimeout.Milliseconds(),
		KeepaliveDelayMS: t.KeepaliveDelay.Milliseconds(),
		ReconnectDelayMS: t.ReconnectDelay.Milliseconds(),
		DeadThreshold:    t.DeadThreshold,
		FenceMethod:      t.FenceMethod,
	}
}
