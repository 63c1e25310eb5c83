// SPDX-License-Identifier: Apache-2.0

package inquiry

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// This file implements "o2cb_ctl report". It runs a fixed list of commands on each node, removes secrets from their
// output, and packs the results into an archive.

// reportFile is a file of a report. The table of clinit and the configuration of clnbd may contain passwords,
// so no part reads them, and the parts that may quote the table have a filter.
type reportFile struct {
	name        string
	description string
	command     string              // a shell command; the words O2CB and ROOT stand for this program and the root directory
	filter      func([]byte) []byte // nil: the output is kept as it is
}

// reportFiles returns the files of a report about a node.
func reportFiles(node string) []reportFile {
	week := time.Now().AddDate(0, 0, -7)
	return []reportFile{
		{"versions.txt", "versions of this program, the kernel and the distribution",
			"O2CB --version && uname -a && cat ROOT/etc/os-release", nil},
		{"cluster.conf", "the configuration of the cluster", "cat ROOT/etc/ocfs2/cluster.conf", nil},
		{"settings.txt", "the settings O2CB_…", "grep -H ^O2CB_ ROOT/etc/default/o2cb ROOT/etc/sysconfig/o2cb", redactSettings},
		{"fence.txt", "the files of the fence devices, without passwords and comments", fenceFilesCommand, redactFenceFiles},
		{"status.json", "what runs", "O2CB status --no-peers --json", redactProblems},
		{"doctor.json", "common problems", "O2CB doctor --no-peers --json", redactProblems},
		{"volumes.json", "the OCFS2 volumes, without their files", "O2CB volume --json", nil},
		{"groups.json", "the state of clinit's groups", "clstat --json", redactGroups},
		{"why.json", "the last end of the node", "O2CB why --no-peers --json", redactMessages},
		{"history.json", "what the logs have about the cluster, of a week", fmt.Sprintf("O2CB %s --since %d", LogsVerb, week.Unix()),
			func(log []byte) []byte { return redactedHistory(node, week, log) }},
		{"kernel.txt", "the kernel's log", "dmesg", redactKernel},
	}
}

// ListFiles prints which files a support report has of the nodes.
func ListFiles(out io.Writer, nodes []string) error {
	cli.Printf(out, "From %s:\n", strings.Join(nodes, ", "))
	w := cli.NewTabWriter(out)
	for _, p := range reportFiles("") {
		fmt.Fprintf(w, "  %s\t%s\n", p.name, p.description)
	}
	return w.Flush()
}

// Collection holds the files that the nodes have supplied for a support report.
type Collection struct {
	Incomplete []string // what the files lack, each with its node and file
	Unasked    []string // the nodes that could not be asked, each with the reason

	nodes []string
	files [][][]byte // by node, in the order of reportFiles
}

// Collect asks all nodes for the files of a support report. It fails if no node answers.
func (q *Inquiry) Collect(ctx context.Context) (Collection, error) {
	unknown := q.readPrivateNodes(ctx)
	names := q.Nodes()
	found, gaps := make([][][]byte, len(names)), make([][]string, len(names))
	unasked, err := q.askEach(ctx, names, func(std cli.Streams, i int) (err error) {
		found[i], gaps[i], err = q.collect(ctx, std, names[i])
		return err
	})
	return Collection{Incomplete: slices.Concat(gaps...), Unasked: append(unasked, unknown...), nodes: names, files: found}, err
}

// commandTimeout is how many seconds one command may take, because a disk may hang.
const commandTimeout = "60"

// collect runs the commands on a node, and returns their filtered output in the order of reportFiles. If a command
// fails without output, its file has the error message.
func (q *Inquiry) collect(ctx context.Context, std cli.Streams, node string) (files [][]byte, gaps []string, err error) {
	host, end, err := q.login(ctx, std, node)
	if err != nil {
		return nil, nil, err
	}
	defer end()
	program, root := host.Program(), ""
	if node == q.own && q.options.Root != "/" {
		root = shellword.Quote(q.options.Root)
		program += " --root " + root
	}
	parts := reportFiles(node)
	files = make([][]byte, len(parts))
	for i, p := range parts {
		command := strings.NewReplacer("O2CB ", program+" ", "ROOT", root).Replace(p.command)
		text, err := host.Run(ctx, nil, "timeout "+commandTimeout+" sh -c "+shellword.Quote(command))
		for _, gap := range gapsOf(text, err) {
			gaps = append(gaps, node+"/"+p.name+": "+gap)
		}
		if err != nil && len(text) == 0 {
			text = []byte(err.Error() + "\n")
		}
		if p.filter != nil {
			text = p.filter(text)
		}
		files[i] = text
	}
	return files, gaps, nil
}

// gapsOf returns what the output of a part lacks. A status other than 0 alone is no gap: status and doctor use it
// to report a problem of the cluster.
func gapsOf(text []byte, err error) []string {
	// These are the exit statuses of timeout(1) and ssh(1). A process that a signal has killed has the status -1.
	const timedOut, sshFailed = 124, 255
	exit, exited := errors.AsType[*exec.ExitError](err)
	ranToEnd := exited && exit.ExitCode() != sshFailed && exit.ExitCode() >= 0
	switch {
	case exited && exit.ExitCode() == timedOut:
		return []string{"no complete answer within " + commandTimeout + " s"}
	case err != nil && (len(text) == 0 || !ranToEnd):
		first, _, _ := strings.Cut(string(redactFailure([]byte(err.Error()))), "\n")
		return []string{first}
	}
	var answer struct{ Gaps []string }
	_ = json.Unmarshal(text, &answer) // only the history has this field
	return answer.Gaps
}

// WriteArchive writes the files as a compressed tar archive. missing, unless empty, becomes missing.txt.
func (c Collection) WriteArchive(out io.Writer, missing []byte) error {
	z := gzip.NewWriter(out)
	t := tar.NewWriter(z)
	var err error
	add := func(name string, text []byte) {
		if err == nil {
			err = t.WriteHeader(&tar.Header{
				Name:    "o2cb-report/" + name,
				Mode:    0o600,
				Size:    int64(len(text)),
				ModTime: time.Now(),
			})
		}
		if err == nil {
			_, err = t.Write(text)
		}
	}
	for i, node := range c.nodes {
		parts := reportFiles(node)
		for j, text := range c.files[i] {
			add(node+"/"+parts[j].name, text)
		}
	}
	if len(missing) > 0 {
		add("missing.txt", bytes.TrimLeft(missing, "\n"))
	}
	return errors.Join(err, t.Close(), z.Close())
}
