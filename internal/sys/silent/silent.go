// SPDX-License-Identifier: Apache-2.0

// Package silent provides a logger that discards its output.
package silent

import (
	"io"

	"github.com/sirupsen/logrus"
)

// Or returns log, or a logger that discards its output if log is nil.
func Or(log logrus.FieldLogger) logrus.FieldLogger {
	if log != nil {
		return log
	}
	none := logrus.New()
	none.SetOutput(io.Discard)
	return none
}
