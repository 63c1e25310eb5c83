// SPDX-License-Identifier: Apache-2.0

package state

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"
)

// ServedFile is the name of the file that has Served.
const ServedFile = "served.json"

// Served is the record of the EXPORT lines that were served last.
type Served struct {
	Node    string   `json:"node"` // the host name of the server
	Exports []Export `json:"exports"`
	// Replaced has the checksums of earlier lines, with the time at which an edit has replaced them.
	Replaced map[string]time.Time `json:"replaced,omitempty"`
}

// Export is an EXPORT line. It has the fields of settings.Export.
type Export struct {
	Line      int      `json:"line"`
	Directory string   `json:"directory"`
	Typed     string   `json:"typed"`
	Clients   []string `json:"clients"`
}

// Served returns the record, which is empty if there is none.
func (d Dir) Served() (Served, error) {
	var served Served
	text, err := os.ReadFile(d.Path(ServedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return served, nil
	}
	if err != nil {
		return served, err
	}
	if err := json.Unmarshal(text, &served); err != nil {
		return Served{}, fmt.Errorf("read %s: %w", d.Path(ServedFile), err)
	}
	return served, nil
}

// RecordServed replaces the record.
func (d Dir) RecordServed(served Served) error {
	text, err := json.Marshal(served)
	if err != nil {
		return err
	}
	text = append(text, '\n')
	if err := d.CheckLinks(); err != nil {
		return err
	}
	if old, _ := os.ReadFile(d.Path(ServedFile)); bytes.Equal(old, text) {
		return nil
	}
	return replace(d.Path(ServedFile), text)
}
