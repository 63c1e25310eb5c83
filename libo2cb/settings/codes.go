// SPDX-License-Identifier: Apache-2.0

package settings

import "github.com/o2cb-go/o2cb/libo2cb/cluster"

// Codes of the findings in a settings file. Package cluster has the codes for names and timing.
const (
	CodeFileTooLarge        cluster.Code = "file-too-large"       // more than MaxSize bytes; nothing was read
	CodeForm                cluster.Code = "form"                 // a form that people and editors write, but a shell cannot read
	CodeNUL                 cluster.Code = "nul"                  // a NUL byte, which the shell drops
	CodeCR                  cluster.Code = "syntax-cr"            // a carriage return, which the shell includes in the value
	CodeNoAssignment        cluster.Code = "no-assignment"        // a line that is not NAME=VALUE
	CodeCommandSubstitution cluster.Code = "command-substitution" // $(…) or a command in backticks
	CodeExpansion           cluster.Code = "variable-expansion"   // $NAME
	CodeShellSyntax         cluster.Code = "shell-syntax"         // other syntax that only a shell understands
	CodeUnknownVariable     cluster.Code = "unknown-variable"     // a variable O2CB_… that nothing reads
	CodeRepeatedVariable    cluster.Code = "repeated-variable"    // a repeated variable; the last assignment applies
	CodeNumberSyntax        cluster.Code = "number-syntax"        // not a decimal number
	CodeStack               cluster.Code = "stack"                // a stack name that is not four characters long
	CodeBoolean             cluster.Code = "boolean"              // no word for yes or no, and so false
)

// Codes of the findings in an answer file.
const (
	CodeAnswerSyntax cluster.Code = "syntax"      // not valid TOML
	CodeUnknownKey   cluster.Code = "unknown-key" // an unknown key
	CodeType         cluster.Code = "type"        // a value of the wrong type
	CodeAnswer       cluster.Code = "answer"      // a value that a settings file must not hold
)

// Aliases for package cluster's types that describe problems in a text.
type (
	Finding      = cluster.Finding
	Findings     = cluster.Findings
	InvalidError = cluster.InvalidError
)
