package purity

import (
	"reflect"
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/internal/base/probe"
)

// call is one call of a user's function.
type call struct {
	function  *probe.Function
	plain     reflect.Value
	arguments []reflect.Value

	// values are the arguments that are ordinary values, and viewers describe those that belong to the engine.
	values  []reflect.Value
	viewers []func() probe.View
	emit    int // the index of the argument through which the function emits values; -1 if it has none

	results, emitted []reflect.Value
}

func newCall(f *probe.Function, plain reflect.Value, arguments []reflect.Value) *call {
	c := &call{function: f, plain: plain, arguments: arguments, emit: -1}
	for i, a := range arguments {
		switch viewer := f.Viewer(a.Interface()); {
		case viewer != nil:
			c.viewers = append(c.viewers, viewer)
		case isEmit(a.Type()) && i > 1:
			c.emit = i
		default:
			c.values = append(c.values, a)
		}
	}
	return c
}

func isEmit(t reflect.Type) bool {
	return t.Kind() == reflect.Func && t.NumIn() == 1 && t.NumOut() == 0
}

// run calls the function, and keeps its results and what it emits.
func (c *call) run() {
	arguments := c.arguments
	if c.emit >= 0 {
		emit := arguments[c.emit]
		arguments = slices.Clone(arguments)
		arguments[c.emit] = reflect.MakeFunc(emit.Type(), func(v []reflect.Value) []reflect.Value {
			c.emitted = append(c.emitted, v[0])
			return emit.Call(v)
		})
	}
	c.results = c.plain.Call(arguments)
}

// repeat calls the function again. What it emits does not reach the stream.
func (c *call) repeat() *call {
	again := newCall(c.function, c.plain, slices.Clone(c.arguments))
	if c.emit >= 0 {
		discard := func([]reflect.Value) []reflect.Value { return nil }
		again.arguments[c.emit] = reflect.MakeFunc(c.arguments[c.emit].Type(), discard)
	}
	again.run()
	return again
}

// readValues adds the ordinary arguments to s, and returns it.
func (c *call) readValues(s *snapshot) *snapshot {
	for i, v := range c.values {
		s.add(numbered("input", i, len(c.values)), v)
	}
	return s
}

// readResults adds what the function has returned and emitted to s, and returns it.
func (c *call) readResults(s *snapshot) *snapshot {
	for _, v := range c.results {
		if v.Type() == reflect.TypeFor[error]() {
			s.add("error", v)
		} else {
			s.add("result", v)
		}
	}
	for i, v := range c.emitted {
		s.add("emitted["+strconv.Itoa(i)+"]", v)
	}
	return s
}

// inputText describes the ordinary arguments for a message.
func (c *call) inputText(more ...any) string {
	text := ""
	add := func(v reflect.Value) {
		var s snapshot
		s.add("", v)
		if text != "" {
			text += "; "
		}
		text += s.text()
	}
	for _, v := range c.values {
		add(v)
	}
	for _, v := range more {
		add(reflect.ValueOf(v))
	}
	return text
}

func numbered(name string, i, n int) string {
	if n == 1 {
		return name
	}
	return name + strconv.Itoa(i+1)
}
