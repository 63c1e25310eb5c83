// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/o2cb-go/o2cb/internal/lazy"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// linuxhaName matches the names of the files and elements that show a file of Linuxha.net.
var linuxhaName = lazy.Regexp(`(?i)^(?:clconf|clstart|appconf|net_known_connections$)`)

// readXML reads clconf.xml and clstart.xml of Linuxha.net. Of the first only the known connections
// are documented.
func readXML(name, text string) (*Result, error) {
	r := &Result{System: "Linuxha.net"}
	decoder := xml.NewDecoder(strings.NewReader(text))
	// Old files name the encoding of their author; what is taken from them is ASCII.
	decoder.CharsetReader = func(_ string, in io.Reader) (io.Reader, error) { return in, nil }
	var path []string
	known := linuxhaName().MatchString(name)
	for {
		token, err := decoder.Token()
		if errors.Is(err, io.EOF) {
			if !known {
				return nil, ErrUnknown
			}
			return r, nil
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		switch t := token.(type) {
		case xml.StartElement:
			path, known = append(path, t.Name.Local), known || linuxhaName().MatchString(t.Name.Local)
			for _, a := range t.Attr {
				r.leave(name+" /"+strings.Join(path, "/")+"/@"+a.Name.Local, a.Value, "not known here")
			}
		case xml.EndElement:
			path = path[:len(path)-1]
		case xml.CharData:
			if words := strings.TrimSpace(string(t)); words != "" {
				r.element(name, path, words)
			}
		}
	}
}

// element takes the text of an element.
func (r *Result) element(name string, path []string, text string) {
	where := name + " /" + strings.Join(path, "/")
	if len(path) == 0 {
		r.leave(where, text, "outside of all elements")
		return
	}
	switch last := path[len(path)-1]; {
	case last == "net_known_connections":
		for _, word := range strings.Fields(text) {
			change := settings.Change{Variable: settings.KnownConnections, Value: word}
			if err := change.Check(); err != nil {
				r.leave(where, word, err.Error())
				continue
			}
			r.Known = append(r.Known, word)
		}
	case path[0] == "clstart_config" && last == "timeout":
		r.leave(where, text, "type clform --timeout="+text+"s")
	case path[0] == "clstart_config" && last == "autostart_apps":
		r.leave(where, text, "for no, type clform --noapps")
	case path[0] == "clstart_config" && last == "allow_single_node":
		r.leave(where, text, "one node always may: the cluster's locks keep a group single")
	case strings.EqualFold(name, "appconf.xml"):
		r.leave(where, text, application)
	default:
		r.leave(where, text, "not known here")
	}
}

// application is what replaces a file whose format is not public.
const application = "describe the application in /etc/cltab: APP:server:run,:respawn:COMMAND, :::cluster:APP and :::address:APP=ADDRESS/LENGTH@INTERFACE"
