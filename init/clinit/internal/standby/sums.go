// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"github.com/o2cb-go/o2cb/init/clinit/board"
	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// sums returns the checksums of the files that clbuild copies for the lines in own, by their names in the verdict.
// text is the whole table. A file that is missing or unreadable is an obstacle, and has no checksum.
func sums(root, text string, own *cltab.Table) map[string]string {
	c, all := build.Config{Table: text}, make(map[string]string)
	_, _ = c.ReadDefinitions(root), c.ReadPackages(root)
	packages := c.Packages()
	for _, l := range own.Lines {
		if definition := c.Definitions()[l.Guest.File]; definition != nil {
			all["the definition of "+l.Group] = board.Sum(string(definition))
		} else if match := startsPackage().FindStringSubmatch(l.Command); match != nil && packages[match[1]] != "" {
			all["/etc/hanfs/"+match[1]+".conf"] = board.Sum(packages[match[1]])
		}
	}
	return all
}
