// SPDX-License-Identifier: Apache-2.0

package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/o2cb-go/o2cb/tests/outside/history"
)

// The files of a report.
const (
	TableFile    = "table.md"
	TimelineFile = "timeline.svg"
)

// Stem is the name of the files of a case, without an extension. Cases count from 1.
func Stem(v history.Verdict, number int) string {
	return fmt.Sprintf("case-%03d-%s-%s", number, v.Disk, v.Fault)
}

// reset makes the folder, and removes the files of an earlier report from it.
func reset(folder string) error {
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	entries, err := os.ReadDir(folder)
	for _, entry := range entries {
		name := entry.Name()
		if isCase, _ := filepath.Match("case-[0-9][0-9][0-9]*-*", name); isCase || name == TableFile || name == TimelineFile {
			err = errors.Join(err, os.Remove(filepath.Join(folder, name)))
		}
	}
	return err
}

// Write saves the record of the last case, and the table and the timeline of all. The first case of a
// run replaces the earlier report.
func Write(folder string, verdicts []history.Verdict) error {
	if len(verdicts) == 1 {
		if err := reset(folder); err != nil {
			return err
		}
	}
	last := verdicts[len(verdicts)-1]
	record, err := json.Marshal(last.Case)
	return errors.Join(err,
		os.WriteFile(filepath.Join(folder, Stem(last, len(verdicts))+".json"), record, 0o644),
		os.WriteFile(filepath.Join(folder, TableFile), []byte(Table(verdicts)), 0o644),
		os.WriteFile(filepath.Join(folder, TimelineFile), []byte(Timeline(verdicts)), 0o644))
}

// Read reads the record of a case.
func Read(file string) (*history.Case, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var c history.Case
	if err := json.Unmarshal(data, &c); err != nil || len(c.Nodes) == 0 {
		return nil, errors.Join(fmt.Errorf("%s is not the record of a case; those are called case-*.json", file), err)
	}
	return &c, nil
}
