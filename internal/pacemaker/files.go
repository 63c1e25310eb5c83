// SPDX-License-Identifier: Apache-2.0

package pacemaker

import (
	"errors"

	"github.com/o2cb-go/o2cb/internal/lazy"
)

// Advice is what to do with a file that Recognise knows.
const Advice = "convert it by hand: the page migrate.md of the manual shows how"

// forms matches a line that only Pacemaker's tools and Corosync have. Each group belongs to an element of kinds.
var forms = lazy.Regexp(`(?m)^[ \t]*(?:` +
	`(<(?:.*<)?(?:cib|crm_config|primitive|rsc_location|rsc_order|rsc_colocation)[\s>])|` +
	`(primitive[ \t]+[\w.-]+[ \t]+[\w@]|node \d+: \S|property (?:cib-bootstrap-options:|\$id=)|(?:sudo )?crm configure )|` +
	`(Resource: \S+ \(class=|(?:Corosync|Pacemaker) Nodes:|(?:sudo )?pcs (?:-f \S+ )?(?:resource|stonith|constraint|property|cluster) \w)|` +
	`(totem\s*\{))`)

var kinds = []string{"a CIB of Pacemaker", "a configuration of Pacemaker from crm", "a configuration of Pacemaker from pcs", "a configuration of Corosync"}

// Recognise says which file of Pacemaker or Corosync a text in UTF-8 is, or returns "".
func Recognise(text string) string {
	for i, group := range forms().FindStringSubmatch(text) {
		if i > 0 && group != "" {
			return kinds[i-1]
		}
	}
	return ""
}

// Refuse returns the error of an importer for a text that Recognise knows, and otherwise nil.
func Refuse(text string) error {
	if kind := Recognise(text); kind != "" {
		return errors.New(kind + " cannot be imported; " + Advice)
	}
	return nil
}
