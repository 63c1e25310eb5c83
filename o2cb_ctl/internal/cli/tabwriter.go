// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bufio"
	"io"
	"text/tabwriter"
)

// TabWriter aligns a table whose cells are separated by tabs. Its output is complete only after Flush.
type TabWriter struct {
	aligner *tabwriter.Writer
	buffer  *bufio.Writer // a tabwriter makes a separate write for each cell, and for its padding
}

// NewTabWriter returns a TabWriter that writes to out, with two spaces between the columns.
func NewTabWriter(out io.Writer) *TabWriter {
	buffer := bufio.NewWriter(out)
	return &TabWriter{aligner: tabwriter.NewWriter(buffer, 0, 8, 2, ' ', 0), buffer: buffer}
}

// Write adds text to the table.
func (w *TabWriter) Write(text []byte) (int, error) { return w.aligner.Write(text) }

// Flush writes the table.
func (w *TabWriter) Flush() error {
	if err := w.aligner.Flush(); err != nil {
		return err
	}
	return w.buffer.Flush()
}
