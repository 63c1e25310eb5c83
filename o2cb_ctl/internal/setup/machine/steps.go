// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
)

// Step is a function of this package that another machine can call by its name.
type Step[Question, Answer any] struct{ Name string }

// The steps.
var (
	StepSettle  = order("settle", Settle)
	StepLook    = answer("look", Look)
	StepMeet    = change(answer("meet", Meet)) // it takes the port that the next look finds in use
	StepMark    = answer("mark", Mark)
	StepRestore = order("restore", Restore)
	StepRead    = answer("read-mark", ReadMark)
	StepStart   = change(order("start", Start))
	StepFormat  = change(answer("format", Format))
	StepBeat    = change(order("beat", Beat))
	StepSee     = answer("see", See)
	StepMount   = change(order("mount", Mount))
	StepWrite   = order("write", Write)
	StepCheck   = order("check", Check)
	StepFind    = answer("find", Find)
	StepApply   = change(order("apply", Apply))
	StepLeave   = change(order("leave", Leave))
)

// handler does a step.
type handler struct {
	do      func(context.Context, json.RawMessage) (any, error)
	changes bool // it runs in changeJob
}

// steps are the handlers by name.
var steps = map[string]handler{}

// change marks a step that must not be cut short.
func change[Q, A any](step Step[Q, A]) Step[Q, A] {
	steps[step.Name] = handler{do: steps[step.Name].do, changes: true}
	return step
}

// answer makes a step of a function.
func answer[Q, A any](name string, do func(context.Context, Q) (A, error)) Step[Q, A] {
	steps[name] = handler{do: func(ctx context.Context, text json.RawMessage) (any, error) {
		var question Q
		if err := json.Unmarshal(text, &question); err != nil {
			return nil, err
		}
		return do(ctx, question)
	}}
	return Step[Q, A]{name}
}

// order is answer for a function that only does something.
func order[Q any](name string, do func(context.Context, Q) error) Step[Q, struct{}] {
	return answer(name, func(ctx context.Context, question Q) (struct{}, error) { return struct{}{}, do(ctx, question) })
}

// Marked is the argument of StepMark and StepRestore.
type Marked struct {
	Disk   string
	Text   string // of StepMark
	Before []byte // of StepRestore
}

// Reply is what a step prints.
type Reply struct {
	Result json.RawMessage `json:",omitempty"`
	Error  string          `json:",omitempty"`
}

// Serve does a step with the argument that in has, and writes a Reply.
func Serve(ctx context.Context, name string, in io.Reader, out io.Writer) error {
	h, ok := steps[name]
	if !ok {
		return fmt.Errorf("there is no step %q", name)
	}
	if !h.changes {
		return h.reply(ctx, in, out)
	}
	question, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	reply, err := changeApart(ctx, name, question)
	if err == nil {
		_, err = out.Write(reply)
	}
	return err
}

// reply does the step in this process.
func (h handler) reply(ctx context.Context, in io.Reader, out io.Writer) error {
	question, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	var reply Reply
	result, err := h.do(ctx, question)
	if err == nil {
		reply.Result, err = json.Marshal(result)
	}
	if err != nil {
		reply.Error = err.Error()
	}
	return json.NewEncoder(out).Encode(reply)
}
