// Package probe lets a determinism check observe the calls of the functions that a Go pipeline was declared with.
//
// The engine registers the variable that holds each function, and calls the function through that variable. Only
// [Set.Install] replaces it with a wrapper, so a run without a check pays nothing. Nothing in this package reaches a
// plan's text or a result.
package probe

import (
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/usercode"
)

// Function is a variable that holds a user's function, and its place in a pipeline. Use [Func1] or a similar function
// to create one.
type Function struct {
	// Step points to the label of the step, which can change until the pipeline is complete.
	Step *string
	// Role says what the function is to its step, such as "key function".
	Role string
	// Site is the user's call that has declared the step, as usercode.CallSite returns it.
	Site string
	// Number distinguishes the functions that have the same role and site, such as closures of one function literal.
	Number int
	// Declared has the user's functions. It differs from the variable if that holds an adapter.
	Declared []any
	// TakesRow says that the last argument is a looked-up row, which other calls get too.
	TakesRow bool
	// Viewer returns nil for an argument that is an ordinary value. For any other, it returns a function to call before
	// the user's function.
	Viewer func(argument any) func() View

	variable reflect.Value
	gate     gateParts
}

// View describes an argument whose memory belongs to the engine, such as an *engine.Keyed.
type View struct {
	// Input is what the function can read through the argument.
	Input any
	// Hidden is further input, which messages leave out.
	Hidden any
	// ReadsState says that the function can also read stored rows that Input lacks.
	ReadsState bool
	// Record is the source record of the call, or nil if the argument does not know it.
	Record *Record
	// Output, if not nil, is called after the function, and returns what that has written through the argument.
	Output func() any
}

// Record is the location of a source record.
type Record struct {
	Partition batch.Partition
	Offset    int64
}

// Observer receives the calls of a pipeline's functions. It must be safe for concurrent use.
type Observer interface {
	// Call must call plain with the arguments, and return its results.
	Call(f *Function, plain reflect.Value, arguments []reflect.Value) []reflect.Value
	// Emitted is called with a pointer to each value of a stream that comes from a single record.
	Emitted(value any, from Record)
	// Branch is called before several consumers of a stream get a value. It takes a pointer to each consumer's variable,
	// and may replace their values with copies.
	Branch(variables []any)
}

// Set holds the functions of one pipeline. A nil Set has none.
type Set struct {
	functions []*Function
	install   sync.Once
	installed atomic.Bool
	observer  atomic.Pointer[Observer]
}

// Add registers a function, unless it is nil or one of the engine's own.
func (s *Set) Add(f *Function) {
	if f.variable.IsNil() {
		return
	}
	if f.Declared == nil {
		f.Declared = []any{f.variable.Interface()}
	}
	if s != nil && !usercode.IsEngineFunction(f.Declared[0]) {
		f.Site = usercode.CallSite()
		for _, earlier := range s.functions {
			if earlier.Site == f.Site && earlier.Role == f.Role {
				f.Number++
			}
		}
		s.functions = append(s.functions, f)
	}
}

// Install makes the functions observable, which costs each later call an indirection. Its first call must not be
// concurrent with a run of the pipeline.
func (s *Set) Install() {
	if s == nil {
		return
	}
	s.install.Do(func() {
		for _, f := range s.functions {
			s.wrap(f)
		}
		s.installed.Store(true)
	})
}

func (s *Set) wrap(f *Function) {
	plain := reflect.ValueOf(f.variable.Interface())
	observed := reflect.MakeFunc(plain.Type(), func(arguments []reflect.Value) []reflect.Value {
		if o := s.Observer(); o != nil {
			return o.Call(f, plain, arguments)
		}
		return plain.Call(arguments)
	})
	f.variable.Set(f.gate.install(s, plain, observed))
}

// IsInstalled reports whether Install has been called.
func (s *Set) IsInstalled() bool { return s != nil && s.installed.Load() }

// Observe calls Install, and sends all calls to o until stop is called.
func (s *Set) Observe(o Observer) (stop func()) {
	if s == nil {
		return func() {}
	}
	s.Install()
	s.observer.Store(&o)
	return func() { s.observer.CompareAndSwap(&o, nil) }
}

// Observer returns the current observer, or nil.
func (s *Set) Observer() Observer {
	if o := s.observer.Load(); o != nil {
		return *o
	}
	return nil
}

func (s *Set) isObserved() bool { return s.observer.Load() != nil }
