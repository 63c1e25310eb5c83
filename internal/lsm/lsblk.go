// SPDX-License-Identifier: Apache-2.0

package lsm

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/lazy"
	"github.com/o2cb-go/o2cb/internal/shellword"
)

// "lsblk -f" asks each mounted file system for its free space, and OCFS2 needs a cluster lock for that. AppArmor 5 has
// a profile for lsblk that denies the request, which crashes the node. See fault 22 in docs/kernel-faults.md.

const (
	// SendRule lets the kernel send lock requests in the name of a program. Parsers before AppArmor 4 refuse it.
	SendRule = "network (send) inet stream,"
	// tcpRule also lets the program open its own connections.
	tcpRule = "network inet stream,"

	// LsblkLocalFile is for the administrator's additions to the profile.
	LsblkLocalFile = profileDir + "/local/lsblk"
	// LsblkProblem describes a Lsblk.
	LsblkProblem = "the AppArmor profile of lsblk denies TCP, so lsblk -f can crash this node while a volume is mounted"

	profileDir = "/etc/apparmor.d"
)

// Lsblk is an enforced profile of lsblk that has no rule for lock requests.
type Lsblk struct {
	File          string // the file that defines the profile; "" if none was found
	Line          int    // where its definition begins
	IncludesLocal bool   // it includes LsblkLocalFile
	AcceptsSend   bool   // the parser accepts SendRule
	DeniedIn      string `json:",omitempty"` // a file with a rule that denies TCP, which overrides all others
}

// CheckLsblk returns the profile of lsblk if that can crash the node, or nil. Only root can see it.
func CheckLsblk(ctx context.Context, root string) *Lsblk {
	l := findLsblk(root)
	if l != nil {
		ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
		defer cancel()
		// With these options the parser loads nothing, and writes no cache.
		probe := exec.CommandContext(ctx, Parser(root), "--skip-kernel-load", "--skip-cache", "--quiet")
		probe.Stdin = strings.NewReader("profile o2cb {\n" + SendRule + "\n}\n")
		l.AcceptsSend = probe.Run() == nil
	}
	return l
}

// Parser returns the path of apparmor_parser(8), which the PATH of cron does not have.
func Parser(root string) string {
	path := filepath.Join(root, "usr/sbin/apparmor_parser")
	if _, err := os.Stat(path); err != nil {
		return filepath.Join(root, "sbin/apparmor_parser")
	}
	return path
}

// sendTraffic matches the end of a rule that covers lock requests.
const sendTraffic = `network(?:\s*\([^)]*\bsend\b[^)]*\)|\s+send)?(?:\s+inet)?(?:\s+(?:stream|tcp))?\s*,`

var (
	lsblkHeader = lazy.Regexp(`^\s*profile\s+lsblk\s`)
	includeLine = lazy.Regexp(`(?m)^\s*#?include\s+(?:if\s+exists\s+)?[<"](?:/etc/apparmor\.d/)?([^>"]+)[>"]`)
	comment     = lazy.Regexp(`#.*`)
	// allowsSend matches SendRule, tcpRule and the rules that allow still more.
	allowsSend = lazy.Regexp(`(?m)(?:^|[,{])\s*(?:audit\s+)?(?:allow\s+)?` + sendTraffic)
	// deniesSend matches the same rules after "deny".
	deniesSend = lazy.Regexp(`(?m)(?:^|[,{])\s*(?:audit\s+)?deny\s+` + sendTraffic)
)

// findLsblk is like CheckLsblk, but does not run the parser, and leaves AcceptsSend false.
func findLsblk(root string) *Lsblk {
	if !slices.Contains(EnforcedProfiles(root), "lsblk") {
		return nil
	}
	l := &Lsblk{}
	l.File, l.Line = findDefinition(root)
	if l.File == "" {
		return l
	}
	// Look for rules in the profile, and in the included files that an administrator may have edited.
	files := []string{l.File}
	for _, include := range includeLine().FindAllStringSubmatch(read(root, l.File), -1) {
		switch include[1] {
		case "local/lsblk":
			l.IncludesLocal = true
			files = append(files, LsblkLocalFile)
		case "abstractions/base":
			files = append(files, policyFiles(root, profileDir+"/abstractions/base.d")...)
		}
	}
	for _, file := range files {
		if deniesSend().MatchString(comment().ReplaceAllString(read(root, file), "")) {
			l.DeniedIn = file
			return l
		}
	}
	if slices.ContainsFunc(files, func(file string) bool { return AllowsSend(read(root, file)) }) {
		return nil
	}
	return l
}

// AllowsSend reports whether a text has a rule that allows lock requests.
func AllowsSend(text string) bool {
	return allowsSend().MatchString(comment().ReplaceAllString(text, ""))
}

// findDefinition returns the file and the line of the profile lsblk.
func findDefinition(root string) (file string, line int) {
	for _, file := range policyFiles(root, profileDir) {
		if i := slices.IndexFunc(strings.Split(read(root, file), "\n"), lsblkHeader().MatchString); i >= 0 {
			return file, i + 1
		}
	}
	return "", 0
}

// policyFiles returns the files of a folder that the parser reads. It skips hidden files and backups.
func policyFiles(root, dir string) (files []string) {
	backups := []string{"~", ".dpkg-new", ".dpkg-old", ".dpkg-dist",
		".dpkg-bak", ".dpkg-remove", ".rpmnew", ".rpmsave", ".orig", ".rej"}
	entries, _ := os.ReadDir(filepath.Join(root, dir)) // it need not exist
	for _, entry := range entries {
		name := entry.Name()
		isBackup := slices.ContainsFunc(backups, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
		if !entry.IsDir() && !isBackup && !strings.HasPrefix(name, ".") {
			files = append(files, dir+"/"+name)
		}
	}
	return files
}

// Repairable reports whether SendRule can go into LsblkLocalFile. Any other repair is the administrator's decision.
func (l Lsblk) Repairable() bool { return l.IncludesLocal && l.AcceptsSend && l.DeniedIn == "" }

// rule returns the narrowest rule that the parser accepts.
func (l Lsblk) rule() string {
	if l.AcceptsSend {
		return SendRule
	}
	return tcpRule
}

// Command returns the shell command that adds a rule and loads the profile. It returns "" if the profile's file is unknown.
func (l Lsblk) Command() string {
	load := " && apparmor_parser -r " + shellword.Quote(l.File)
	switch {
	case l.File == "":
		return ""
	case l.IncludesLocal: // the file may end with a comment, and without a line break
		return fmt.Sprintf(`mkdir -p %s && printf '\n%s\n' >>%s`, filepath.Dir(LsblkLocalFile), l.rule(), LsblkLocalFile) + load
	}
	// The rule follows the brace that opens the profile. The braces in a path have no space after them.
	return fmt.Sprintf(`sed -i -E '%ds/\{(\s|$)/{ %s\1/' %s`, l.Line, l.rule(), shellword.Quote(l.File)) + load
}

// Fix says how to end the problem.
func (l Lsblk) Fix() string {
	if l.File == "" {
		return "add the rule " + l.rule() + " to that profile, and load it with apparmor_parser -r: see AppArmor in security.md"
	}
	if l.DeniedIn != "" {
		return "remove the rule that denies the network from " + l.DeniedIn + ", and then type as root: " + l.Command()
	}
	return "type as root: " + l.Command()
}
