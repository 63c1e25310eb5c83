// SPDX-License-Identifier: Apache-2.0

package console

// section says what kind of thing a line is about.
type section int

const (
	nodes section = iota
	volumes
	groups
	locks
	noticed
)

// action is what a key does: the command NAME stands for the selected thing, and WORD for what the person
// types.
type action struct {
	key     string
	does    string
	on      section  // the kind of thing that has to be selected; any, if the command has no NAME
	command []string // the program and its arguments
	asks    string   // what WORD is
	reads   bool     // it changes nothing, so there is no question
}

// actions returns all keys that run a command. Each is a command of the manual.
func actions() []action {
	return []action{
		{key: "enter", does: "why", on: groups, command: []string{"clstat", "--why", "NAME"}, reads: true},
		{key: "s", does: "status", command: []string{"o2cb_ctl", "status"}, reads: true},
		{key: "l", does: "locks", command: []string{"o2cb_ctl", "locks"}, reads: true},
		{key: "a", does: "add a node", command: []string{"o2cb_ctl", "node", "add", "WORD"}, asks: "Name of the new node"},
		{key: "r", does: "remove the node", on: nodes, command: []string{"o2cb_ctl", "node", "remove", "NAME"}},
		{key: "d", does: "drain the node", on: nodes, command: []string{"clinit", "drain", "--safe", "NAME"}},
		{key: "D", does: "end the drain", on: nodes, command: []string{"clinit", "undrain", "NAME"}},
		{key: "m", does: "move the group", on: groups, command: []string{"clinit", "move", "NAME"}},
		{key: "z", does: "freeze the group", on: groups, command: []string{"clinit", "freeze", "NAME"}},
		{key: "t", does: "thaw the group", on: groups, command: []string{"clinit", "thaw", "NAME"}},
		{key: "c", does: "clear a failure", on: groups, command: []string{"clinit", "clear", "NAME"}},
		{key: "p", does: "plan and apply", command: []string{"o2cb_ctl", "apply"}},
		{key: "u", does: "undo", command: []string{"o2cb_ctl", "undo"}},
		{key: "f", does: "form the cluster", command: []string{"clform", "--all"}},
		{key: "h", does: "halt this node", command: []string{"clhalt"}},
	}
}

// with returns the command for the selected thing and the word that was typed.
func (a action) with(name, word string) []string {
	words := make([]string, len(a.command))
	for i, w := range a.command {
		switch w {
		case "NAME":
			w = name
		case "WORD":
			w = word
		}
		words[i] = w
	}
	return words
}

// needsName reports whether the command is about the selected thing.
func (a action) needsName() bool { return a.command[len(a.command)-1] == "NAME" }
