// SPDX-License-Identifier: Apache-2.0

package stack

// Verb says what an action did to its object.
type Verb string

// The verbs of Load and Unload.
const (
	LoadModule   Verb = "load module"
	RemoveModule Verb = "remove module"
	Mounting     Verb = "mount"
	Unmounting   Verb = "unmount"
	MakeDir      Verb = "create directory"
	RemoveDir    Verb = "remove directory"
	Select       Verb = "select cluster stack"
	SetLockGroup Verb = "set lock group" // the object is the group
	Skip         Verb = "skip"           // the object is a setting, and the reason why it is not in effect
)

// Action is one thing that Load or Unload did, or that was done already.
type Action struct {
	Verb    Verb   `json:"verb"`
	Object  string `json:"object"`  // a module, a directory or a stack's label
	Already bool   `json:"already"` // nothing had to be changed
}

// String returns the action in words: "load module configfs". If nothing was changed: "load module
// configfs: already done".
func (a Action) String() string {
	text := string(a.Verb) + " " + a.Object
	if a.Already {
		text += ": already done"
	}
	return text
}

// actions collects the actions and passes them to the observer.
type actions struct {
	list    []Action
	observe func(Action)
}

// newActions returns an empty list, which is [] in JSON and not null. observe may be nil.
func newActions(observe func(Action)) actions {
	return actions{list: []Action{}, observe: observe}
}

// addNew records an action that was not done already.
func (a *actions) addNew(verb Verb, object string) { a.add(verb, object, false) }

func (a *actions) add(verb Verb, object string, already bool) {
	action := Action{Verb: verb, Object: object, Already: already}
	a.list = append(a.list, action)
	if a.observe != nil {
		a.observe(action)
	}
}
