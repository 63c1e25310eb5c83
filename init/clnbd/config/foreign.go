// SPDX-License-Identifier: Apache-2.0

package config

import (
	"fmt"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// kind reports a line that is neither client nor server. A line of nbd-client's or nbd-server's own files
// gets the line that says the same here.
func (p *parser) kind(words []word) {
	first := words[0]
	device, isDevice := strings.CutPrefix(strings.TrimPrefix(first.text, "/dev/"), "nbd")
	switch {
	case isDevice && device != "" && strings.Trim(device, "0123456789") == "" && len(words) >= 3:
		p.wrong(first, CodeKind, "a line of nbdtab", clientForm, "write "+fromTab(words))
	case strings.HasPrefix(first.text, "NBD_") || strings.HasPrefix(first.text, "AUTO_GEN"):
		p.foreign(first, "settings of Debian's nbd-client", clientForm, "write such a line for each disk, as client data /dev/nbd0 192.0.2.9 10809 -N EXPORT")
	case strings.HasPrefix(first.text, "[") || len(words) > 1 && words[1].text == "=" || strings.Contains(first.text, "="):
		p.foreign(first, "settings of nbd-server", serverForm, "write such a line for each disk, as server data 10809 /srv/data.img --allow 192.0.2.1")
	default:
		p.wrong(first, CodeKind, "a line that begins with "+textfile.Quote(first.text), "client or server",
			nearest(first.text, []string{"client", "server"}, "begin it with one of them, or make it a comment with #"))
	}
}

// foreign reports another program's settings at the first of their lines.
func (p *parser) foreign(at word, found, form, fix string) {
	if _, known := p.first[found]; !known {
		p.first[found] = p.Number
		p.wrong(at, CodeKind, found, form, fix)
	}
}

// fromTab reads a line of nbdtab(5): DEVICE HOST EXPORT OPTION,OPTION.
func fromTab(words []word) string {
	export, port, options, secret := words[2].text, "10809", "", ""
	if len(words) > 3 {
		for _, o := range list(words[3]) {
			switch name, value, _ := strings.Cut(o.text, "="); name {
			case "port":
				port = value
			case "timeout":
				options += " -t " + value
			case "ro", "readonly":
				options += " -r"
			case "certfile", "keyfile", "cacertfile", "tlshostname", "enable-tls":
				secret = " --tls /etc/clnbd.key"
			}
		}
	}
	device := "/dev/" + strings.TrimPrefix(words[0].text, "/dev/")
	id := export
	if !idForm().MatchString(id) { // the name of an export is often a path
		id = strings.TrimPrefix(device, "/dev/")
	}
	return fmt.Sprintf("client %s %s %s %s -N %s%s%s", id, device, words[1].text, port, quote(export), options, secret)
}

// dashes are the characters that word processors and web pages make of hyphens.
const dashes = "-\u2010\u2011\u2012\u2013\u2014\u2015\u2212\ufe63\uff0d"

// isOption reports whether a word begins as options do.
func isOption(w word) bool { return strings.IndexAny(w.text, dashes) == 0 }

// hyphens returns an option with the hyphens that were typed. One long dash can stand for two of them.
func hyphens(w word) word {
	name, value, valued := strings.Cut(w.text, "=")
	bare := strings.Map(func(r rune) rune {
		if strings.ContainsRune(dashes, r) {
			return '-'
		}
		return r
	}, name)
	if bare == name {
		return w
	}
	bare = strings.TrimLeft(bare, "-")
	if len(bare) == 1 || len(bare) > 1 && bare[1] >= '0' && bare[1] <= '9' { // -r, -t20
		w.text = "-" + bare
	} else {
		w.text = "--" + bare
	}
	if valued {
		w.text += "=" + value
	}
	return w
}
