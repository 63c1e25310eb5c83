// SPDX-License-Identifier: Apache-2.0

package legacy

import (
	"slices"
	"strings"
	"syscall"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// attributeOnline is not stored in the file. It refers to the state of the kernel's cluster.
const attributeOnline = "online"

// attributeStatus is the last field that -I prints for each object.
const attributeStatus = "status"

// attribute is one -a NAME, NAME=VALUE or NAME==VALUE.
type attribute struct {
	name  string
	value string
	given bool // it has a value, which may be empty
}

// attributes lists the -a options of a command line, in order.
type attributes []attribute

// parseAttribute parses the argument of -a. The manual writes a comparison with two equals signs,
// but the C program splits at the first. No valid value starts with an equals sign, so both forms
// are accepted.
func parseAttribute(text string) (attribute, error) {
	name, value, given := strings.Cut(text, "=")
	if name == "" {
		return attribute{}, misusef(syscall.EINVAL, "attribute %q has no name", text)
	}
	return attribute{name, strings.TrimPrefix(value, "="), given}, nil
}

// validAttributes returns the names that -a accepts for a kind of object.
func validAttributes(kind cluster.Kind) []string {
	switch kind {
	case cluster.KindCluster:
		return []string{cluster.AttributeName, attributeOnline}
	case cluster.KindNode:
		return []string{
			cluster.AttributeName,
			cluster.AttributeCluster,
			cluster.AttributeNumber,
			cluster.AttributeAddress,
			cluster.AttributePort,
		}
	}
	return []string{cluster.AttributeRegion, cluster.AttributeCluster}
}

// check refuses an attribute that objects of a kind do not have.
func (as attributes) check(kind cluster.Kind) error {
	for _, a := range as {
		if valid := validAttributes(kind); !slices.Contains(valid, a.name) {
			return refusalf(syscall.EINVAL, "invalid attribute: %q; a %s has %s",
				a.name, kind, strings.Join(valid, ", "))
		}
	}
	return nil
}

// find returns the first attribute with that name, as the C program does, or nil.
func (as attributes) find(name string) *attribute {
	for i := range as {
		if as[i].name == name {
			return &as[i]
		}
	}
	return nil
}

// value returns the value of the first attribute with that name, or "".
func (as attributes) value(name string) string {
	if a := as.find(name); a != nil {
		return a.value
	}
	return ""
}

// listed returns the names given without a value. They select the fields that -I prints.
func (as attributes) listed() []string {
	var names []string
	for _, a := range as {
		if !a.given && !slices.Contains(names, a.name) {
			names = append(names, a.name)
		}
	}
	return names
}

// filter removes the objects that do not match the given values.
func (as attributes) filter(objects []object) []object {
	return slices.DeleteFunc(objects, func(o object) bool { return !as.matches(o.describe(nil)) })
}

// matches reports whether a record has every value that is asked for.
func (as attributes) matches(r record) bool {
	for _, a := range as {
		if a.given && !a.sameAs(r.value(a.name)) {
			return false
		}
	}
	return true
}

// sameAs reports whether the attribute has the given value. It compares online as a boolean.
func (a attribute) sameAs(value string) bool {
	if a.name != attributeOnline {
		return a.value == value
	}
	asked, err := parseBool(a)
	return err == nil && asked == (value == "true")
}
