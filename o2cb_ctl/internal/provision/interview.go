// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"context"
	"os/exec"
	"strings"
)

// interview asks for what the command line does not have, and returns the operands.
func (s *session) interview(ctx context.Context, own string, args []string) (_ []string, err error) {
	std := s.Std
	if len(args) == 0 {
		name, err := std.AskText(ctx, "Name of the cluster", "web")
		if err != nil {
			return nil, err
		}
		others, err := std.AskText(ctx, "Host names of the other machines, with spaces between them", "")
		if err != nil {
			return nil, err
		}
		short, _, _ := strings.Cut(own, ".")
		args = append([]string{name, short}, strings.Fields(strings.ReplaceAll(others, ",", " "))...)
	}
	if s.r.disk == "" {
		cmd := exec.CommandContext(ctx, "lsblk", "-p", "-o", "NAME,SIZE,TYPE,FSTYPE,MOUNTPOINT")
		cmd.Stdout, cmd.Stderr = std.Err, std.Err
		_ = cmd.Run() // it only helps to answer
		if s.r.disk, err = std.AskText(ctx, "The disk that all machines share", ""); err != nil {
			return nil, err
		}
	}
	s.r.mount, err = std.AskText(ctx, "Where to mount it", s.r.mount)
	return args, err
}
