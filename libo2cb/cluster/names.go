// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxDirectoryName is the longest name of a directory in configfs in bytes:
// NAME_MAX in include/uapi/linux/limits.h, checked by configfs_lookup.
const maxDirectoryName = 255

// CheckClusterName returns the violations in a cluster's name. A valid name has 1 to MaxClusterName
// characters from [-a-zA-Z0-9_], and starts with a letter.
//
// Most violations are permissible, because the kernel accepts any directory name and the C tools
// any text. A name that could escape its directory is never permissible.
func CheckClusterName(name string) []Violation {
	broken := checkDirectoryName("cluster name", name)
	if broken != nil {
		return broken
	}
	if len(name) > MaxClusterName {
		broken = append(broken, tooLong("cluster name", name, MaxClusterName, len(name) <= maxDirectoryName))
	}
	broken = append(broken, checkCharacters("cluster name", name)...)
	const fix = "rename the cluster before you make the first volume, because each volume stores the cluster's name"
	return append(broken, checkStart("cluster name", name, fix, fix)...)
}

// CheckNodeName returns the violations in a node's name. A valid name has 1 to MaxNodeName
// characters from [-a-zA-Z0-9_], and starts with a letter. A leading digit is only a warning,
// because host names may have one.
func CheckNodeName(name string) []Violation {
	broken := checkDirectoryName("node name", name)
	if broken != nil {
		return broken
	}
	if len(name) > MaxNodeName {
		broken = append(broken, tooLong("node name", name, MaxNodeName, false))
	}
	// A host name with its domain works, so its dots get a warning and not the
	// error for invalid characters.
	host, domain, dotted := strings.Cut(name, ".")
	validHost := host != "" && checkCharacters("", host) == nil
	if dotted && validHost && strings.Trim(domain, ".") == domain {
		broken = append(broken, Violation{
			Code: CodeNameCharacters, Severity: SeverityWarning,
			Found:    fmt.Sprintf("node name %q has a '.'", shorten(name)),
			Expected: "the host name up to its first dot",
			Mend: fmt.Sprintf("write %q, which fits the host with and without its domain; %q fits only a host with exactly that name",
				shorten(host), shorten(name)),
		})
	} else {
		broken = append(broken, checkCharacters("node name", name)...)
	}
	return append(broken, checkStart("node name", name,
		"name the node after its host, which starts with a letter or a digit",
		"nothing breaks; a name that starts with a letter is safer")...)
}

// checkStart requires a name to start with a letter. A digit is only a warning, because the kernel,
// mkfs and mount accept it. Invalid characters are left to checkCharacters.
func checkStart(what, name, fix, fixDigit string) []Violation {
	first := name[0]
	if !isWord(first) || isLetter(first) {
		return nil
	}
	start := Violation{
		Code: CodeNameStart, Severity: SeverityError, Permissible: true,
		Found:    fmt.Sprintf("%s %q starts with %q", what, shorten(name), first),
		Expected: "a letter first",
		Mend:     fix,
	}
	if isDigit(first) {
		start.Severity = SeverityWarning
		start.Permissible = false
		start.Mend = fixDigit
	}
	return []Violation{start}
}

// CheckRegionName returns the violations in a heartbeat region's name. A valid name is the UUID of
// a volume, as 32 upper-case hexadecimal digits. The kernel accepts any name of up to MaxRegionName
// bytes, but no other form matches a volume.
func CheckRegionName(name string) []Violation {
	broken := checkDirectoryName("region", name)
	if broken != nil {
		return broken
	}
	if len(name) > MaxRegionName {
		v := tooLong("region", name, MaxRegionName, false)
		v.Mend = regionFix(name)
		return append(broken, v)
	}
	if isUUID(name) {
		return nil
	}
	return append(broken, Violation{
		Code: CodeRegionFormat, Severity: SeverityError, Permissible: true,
		Found:    fmt.Sprintf("region %q", name),
		Expected: "the volume's UUID: 32 upper-case hexadecimal digits without dashes",
		Mend:     regionFix(name),
	})
}

// regionFix returns the fix for a malformed region name.
func regionFix(name string) string {
	if uuid := strings.ToUpper(strings.ReplaceAll(name, "-", "")); isUUID(uuid) {
		return "write " + uuid
	}
	return "o2cb_ctl volume shows the UUID of each volume"
}

// checkDirectoryName refuses a name that is invalid for a directory, or that could refer to another
// directory.
func checkDirectoryName(what, name string) []Violation {
	if name == "" {
		return []Violation{{
			Code: CodeNameEmpty, Severity: SeverityError,
			Found: "an empty " + what, Expected: "a name", Mend: "write one",
		}}
	}
	if why := unsafePart(name); why != "" {
		return []Violation{{
			Code: CodeNameUnsafe, Severity: SeverityError,
			Found:    fmt.Sprintf("%s %q has %s", what, shorten(name), why),
			Expected: "a valid directory name, made of [-a-zA-Z0-9_]",
			Mend:     "take it out",
		}}
	}
	return nil
}

// unsafePart describes the part of name that is dangerous or unreadable in a directory name. It
// returns "" for a safe name.
func unsafePart(name string) string {
	switch {
	case strings.Contains(name, "/"):
		return `a "/"`
	case strings.Contains(name, ".."):
		return `".."`
	case name == ".":
		return `nothing but a "."`
	case strings.ContainsFunc(name, unicode.IsControl):
		return "a control character"
	}
	return ""
}

func tooLong(what, name string, limit int, permissible bool) Violation {
	return Violation{
		Code: CodeNameTooLong, Severity: SeverityError, Permissible: permissible,
		Found:    fmt.Sprintf("%s %q has %d bytes", what, shorten(name), len(name)),
		Expected: fmt.Sprintf("at most %d", limit),
		Mend:     "shorten it",
	}
}

func checkCharacters(what, name string) []Violation {
	bad := strings.IndexFunc(name, func(r rune) bool { return r > unicode.MaxASCII || !isWord(byte(r)) })
	if bad < 0 {
		return nil
	}
	character, _ := utf8.DecodeRuneInString(name[bad:])
	fix := "use only these characters"
	if better := strings.Map(wordOrDash, name); isLetter(better[0]) {
		fix = fmt.Sprintf("write %q, here and in each stanza that names it", shorten(better))
	}
	return []Violation{{
		Code: CodeNameCharacters, Severity: SeverityError, Permissible: true,
		Found:    fmt.Sprintf("%s %q has %q", what, shorten(name), character),
		Expected: "only letters, digits, '-' and '_'",
		Mend:     fix,
	}}
}

// shorten cuts a name that would fill the screen.
func shorten(name string) string {
	const most = 80
	if len(name) <= most {
		return name
	}
	return name[:most] + "..."
}

func wordOrDash(r rune) rune {
	if r <= unicode.MaxASCII && isWord(byte(r)) {
		return r
	}
	return '-'
}

// isWord reports whether c is allowed in a name.
func isWord(c byte) bool {
	return isLetter(c) || isDigit(c) || strings.IndexByte("-_", c) >= 0
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

func isLetter(c byte) bool {
	c = lower(c)
	return c >= 'a' && c <= 'z'
}

// isUUID reports whether name is a volume's UUID as the C tools write it.
func isUUID(name string) bool {
	return len(name) == MaxRegionName && strings.Trim(name, "0123456789ABCDEF") == ""
}
