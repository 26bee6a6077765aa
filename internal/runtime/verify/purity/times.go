package purity

import (
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/base/probe"
)

// Times is a probe.Observer that samples the times in the first values of a run, and in the results of its first calls.
// The zero value is ready for use.
type Times struct {
	mu     sync.Mutex
	read   int // leaves
	seen   map[field]bool
	firsts []time.Time
	last   time.Time
}

// Sample returns the first time of each field, and then the last time that was read.
func (t *Times) Sample() []time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.firsts) == 0 {
		return nil
	}
	return append(slices.Clone(t.firsts), t.last)
}

// Emitted implements probe.Observer.
func (t *Times) Emitted(value any, _ probe.Record) { t.note(reflect.ValueOf(value).Elem()) }

// Branch implements probe.Observer.
func (*Times) Branch([]any) {}

// Call implements probe.Observer. It finds event times that a function computes from a number or a text.
func (t *Times) Call(_ *probe.Function, plain reflect.Value, arguments []reflect.Value) []reflect.Value {
	results := plain.Call(arguments)
	for _, v := range results {
		t.note(v)
	}
	return results
}

func (t *Times) note(v reflect.Value) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.read > maxLeaves {
		return
	}
	if t.seen == nil {
		t.seen = map[field]bool{}
	}
	var s snapshot
	s.add("", v)
	t.read += 1 + len(s.leaves)
	for _, l := range s.leaves {
		at, err := time.Parse(time.RFC3339Nano, strings.Trim(l.Text, `"`)) // a time.Time, or a string
		if err != nil || at.IsZero() {
			continue
		}
		t.last = at
		if f := fieldOf(v.Type().String(), change{path: l.Path}); !t.seen[f] {
			t.seen[f] = true
			t.firsts = append(t.firsts, at)
		}
	}
}
