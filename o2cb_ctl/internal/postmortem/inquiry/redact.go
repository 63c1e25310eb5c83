// SPDX-License-Identifier: Apache-2.0

package inquiry

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/libo2cb/fencefile"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem"
)

// The node that writes a report removes the passwords, because the other nodes may run an older version.

// jsonString matches a string of a JSON document. If it is the value of a key that holds text of cltab
// or the output of a check, the first group has that key.
var jsonString = lazy.Regexp(`((?:"found"|"expected"|"mend"|"fix"|"output"):\s*)?("(?:[^"\\]|\\.)*")`)

// notifySetting matches O2CB_NOTIFY, also under a misspelt name, and any URL, up to the end of the line. The first
// group is the part that is kept.
var notifySetting = lazy.Regexp(`(?i)(O2CB_NOTI\w*=|https?://).*`)

// redactSettings omits the recipient of messages, because the URL of a webhook is a secret.
func redactSettings(text []byte) []byte {
	return notifySetting().ReplaceAll(text, []byte("${1}"+postmortem.Omitted))
}

// bootPassword matches a parameter of the kernel that has a password, such as rd.iscsi.password=. bootLogin matches the
// users and passwords in a value such as netroot=iscsi:USER:PASSWORD@HOST. The first group is the part that is kept.
var (
	bootPassword = lazy.Regexp(`(?i)((?:pass(?:word|wd|phrase)?|secret|token)=)(?:"[^"\n]*"|\S+)`)
	bootLogin    = lazy.Regexp(`(?i)(iscsi:|://)\S+@`)
)

// redactKernel omits the passwords on the kernel's command line, which the kernel's log repeats in several forms.
func redactKernel(text []byte) []byte {
	text = bootPassword().ReplaceAll(text, []byte("${1}"+postmortem.Omitted))
	return bootLogin().ReplaceAll(text, []byte("${1}"+postmortem.Omitted+"@"))
}

// redactKernelString applies redactKernel to a match of jsonString.
func redactKernelString(match []byte) []byte {
	parts := jsonString().FindSubmatch(match)
	var value string
	_ = json.Unmarshal(parts[2], &value) // the document is valid
	quoted, _ := json.Marshal(string(redactKernel([]byte(value))))
	return fmt.Appendf(nil, "%s%s", parts[1], quoted)
}

// redactGroups is redactMessages for the output of clstat. It also omits the values of the keys that jsonString
// names.
func redactGroups(text []byte) []byte { return redactJSON(text, true) }

// groupProblem matches a problem of the groups in the JSON of status and doctor. The first group is what precedes its text.
var groupProblem = lazy.Regexp(`("check":\s*"groups",(?:\s*"(?:state|code|subject)":\s*"(?:[^"\\]|\\.)*",)*\s*"found":\s*)"(?:[^"\\]|\\.)*"`)

// redactProblems omits the texts of the problems that groupProblem matches, because they can quote the output of a
// command. The file groups.json of the report has their facts.
func redactProblems(text []byte) []byte {
	return groupProblem().ReplaceAll(text, []byte(`$1"`+postmortem.Omitted+`"`))
}

// redactMessages applies [postmortem.Redact] to each string of a JSON document.
func redactMessages(text []byte) []byte { return redactJSON(text, false) }

// redactJSON applies [postmortem.Redact] to each string of a JSON document. If byKey is true, it also omits the
// values of the keys that jsonString names. Text that is not valid JSON goes to redactFailure.
func redactJSON(text []byte, byKey bool) []byte {
	if !json.Valid(text) {
		return redactFailure(text)
	}
	return jsonString().ReplaceAllFunc(text, func(match []byte) []byte {
		parts := jsonString().FindSubmatch(match)
		var value string
		_ = json.Unmarshal(parts[2], &value) // the document is valid
		value = string(redactKernel([]byte(postmortem.Redact(value))))
		if byKey && parts[1] != nil {
			value = postmortem.Omitted
		}
		quoted, _ := json.Marshal(value) // it cannot fail for a string
		return fmt.Appendf(nil, "%s%s", parts[1], quoted)
	})
}

// redactedHistory returns the history in the log of a node, which is the answer of the hidden verb.
func redactedHistory(node string, from time.Time, log []byte) []byte {
	var nodeLog postmortem.NodeLog
	if err := json.Unmarshal(log, &nodeLog); err != nil {
		return redactFailure(log)
	}
	nodeLog.Node = node
	text, err := json.MarshalIndent(historyOf(from, []postmortem.NodeLog{nodeLog}), "", "  ")
	if err != nil {
		return fmt.Appendln(nil, err)
	}
	return append(jsonString().ReplaceAllFunc(text, redactKernelString), '\n')
}

// redactFailure returns the answer of a command that has failed: its error message, but no part of a document.
func redactFailure(text []byte) []byte {
	if bytes.HasPrefix(text, []byte("{")) {
		return []byte("the answer of the node is incomplete\n")
	}
	return []byte(postmortem.Redact(string(bytes.TrimSpace(text))) + "\n")
}

// fenceFilesCommand prints two lines for each fence file: its mode, owner and path, and its text in base64. The
// encoding keeps a line of a file from passing for anything else.
const fenceFilesCommand = `[ ! -d ROOT` + fencefile.Dir + ` ] || { cd ROOT` +
	fencefile.Dir + ` && for file in *; do [ ! -f "$file" ] || {
stat -L -c 'file %A %U %n' -- "$file" && printf 'text ' && head -c 16384 -- "$file" | base64 -w 0
echo
}
done
}`

// redactFenceFiles returns the files in the output of fenceFilesCommand without their secrets, and nothing else.
func redactFenceFiles(output []byte) (text []byte) {
	for line := range strings.Lines(string(output)) {
		switch kind, rest, _ := strings.Cut(strings.TrimSpace(line), " "); kind {
		case "file":
			text = fmt.Appendf(text, "==> %s\n", rest)
		case "text":
			saved, _ := base64.StdEncoding.DecodeString(rest) // of a line that is cut short, the beginning
			text = append(text, fencefile.Redact(saved)...)
		}
	}
	return text
}
