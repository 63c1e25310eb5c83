// SPDX-License-Identifier: Apache-2.0

package commit

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// Config describes the server of a committer.
type Config struct {
	Lease       int // of NFSv4 clients, in seconds
	NFSv3       bool
	Addresses   []netip.Addr
	Directories []string // all that are exported
	Crossmnt    []string // those through which clients reach the volumes that are mounted below
}

// Args returns the arguments of the committer's process.
func (c Config) Args() []string {
	args := []string{fmt.Sprint("lease=", c.Lease), fmt.Sprint("nfsv3=", c.NFSv3)}
	for _, a := range c.Addresses {
		args = append(args, "address="+a.String())
	}
	for _, dir := range c.Directories {
		args = append(args, "export="+dir)
	}
	for _, dir := range c.Crossmnt {
		args = append(args, "crossmnt="+dir)
	}
	return args
}

func parseConfig(args []string) (c Config, err error) {
	for _, arg := range args {
		switch name, value, _ := strings.Cut(arg, "="); name {
		case "lease":
			c.Lease, err = strconv.Atoi(value)
		case "nfsv3":
			c.NFSv3, err = strconv.ParseBool(value)
		case "address":
			var a netip.Addr
			a, err = netip.ParseAddr(value)
			c.Addresses = append(c.Addresses, a)
		case "export":
			c.Directories = append(c.Directories, value)
		case "crossmnt":
			c.Crossmnt = append(c.Crossmnt, value)
		default:
			err = fmt.Errorf("unknown argument %q: only hanfs starts this program", arg)
		}
		if err != nil {
			return c, err
		}
	}
	if c.Lease <= 0 || len(c.Directories) == 0 {
		return c, fmt.Errorf("%s needs a lease time and a directory", Name)
	}
	return c, nil
}
