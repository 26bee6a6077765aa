// Package connector is the registry of the sources, sinks and external state stores that a pipeline file can name.
//
// An entry has a name, the settings that it takes, and a constructor. Package spec derives the YAML grammar, its checks,
// the JSON Schema and the reference from the entries, and registers the built-in connectors when it is imported. A
// program adds its own connector before it reads a pipeline file:
//
//	func init() {
//		connector.Sinks.Register(connector.Entry[connector.Sink]{
//			Name:     "queue",
//			Doc:      "A queue of our message broker.",
//			Settings: []connector.Setting{{Name: "url", Kind: connector.String, Required: true, Doc: "The queue."}},
//			New:      func(c connector.Config) (connector.Sink, error) { return queue{c.Get("url").Text}, nil },
//		})
//	}
//
// The constructors return the same values that the Go API takes, so one implementation serves both. See
// docs/guide/connectors.md.
package connector

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/state"
)

// The tables of connectors, one for each section of a pipeline file.
var (
	// Sources are the connectors under "sources". A source may also implement emitter.Listing, emitter.Surveyed,
	// emitter.Resending, emitter.Finite, doctor.Checker, engine.MirroredSource and engine.ExportedSource.
	Sources = &Table[emitter.Source]{reserved: []string{"decode", "decode_key", "tombstones", "types", "time", "on_bad_record", "load"}}
	// Sinks are the connectors under "sinks".
	Sinks = &Table[Sink]{reserved: []string{"from", "encode", "encode_key", "fields", "changes", "delivered_by", "json_decimals"}}
	// States are the connectors under "states".
	States = &Table[State]{reserved: []string{"static", "latest"}}
	// DeadLetters are the connectors under "dead_letters".
	DeadLetters = &Table[DeadLetterSink]{reserved: []string{"limit"}}
)

// Sink is a destination of rows. The value of each record that it receives is a row as a JSON object. Every
// engine.Target is a Sink.
//
// A Sink may also implement doctor.Checker. If Open returns sink.AtLeastOnce(…), the Sink must have a method
// AtLeastOnce() bool that returns true.
type Sink interface {
	// Describe names the destination in one line, without addresses and secrets. The text is hashed into the plan, so a
	// different text makes a stored pipeline count as changed.
	Describe() string
	// Open returns the sink for one run. It does no I/O.
	Open(pipeline, name string, env emitter.Env) (sink.Sink, error)
}

// DeadLetterSink is a destination of dead-letter records.
type DeadLetterSink interface {
	Sink
	// Encode converts a dead letter to the record that the sink receives. It must be a pure function.
	Encode(l *deadletter.Letter, r *sink.Record) error
	// ReadLetters calls yield with each stored dead letter of a pipeline, and returns the first error of yield.
	ReadLetters(ctx context.Context, env emitter.Env, pipeline string, yield func(*deadletter.Letter) error) error
}

// State is an external store that holds a copy of a state's rows. It has the methods of engine.Outside. The command
// doctor also calls this method, if the store has it:
//
//	Check(ctx context.Context, s state.Schema, env doctor.Env) []doctor.Finding
type State interface {
	// Describe names the location of the rows in one line, without addresses and secrets, or returns why the store
	// cannot hold them. It does no I/O.
	Describe(s state.Schema) (string, error)
	// Expires reports whether the rows of windows whose retention has ended are deleted from the store too.
	Expires() bool
	// Open returns the table for one run. It does no I/O.
	Open(pipeline string, s state.Schema, env emitter.Env) (sink.Table, error)
}

// Entry describes a connector whose constructor returns a T.
type Entry[T any] struct {
	// Name is the YAML key that selects the connector: lower-case letters, digits and underscores.
	Name string
	// Doc describes the connector in the reference and the JSON Schema, in whole sentences.
	Doc string
	// Settings are the keys under Name, in the order in which the reference lists them.
	Settings []Setting
	// New returns the connector for one use in a pipeline file. It is called only if every value in c has the declared
	// kind and every required setting is present. It must do no I/O, because every command that reads the file calls it.
	//
	// An error of Value.Errorf is reported at that value, any other error at the connector's key. Use errors.Join to
	// report several.
	New func(c Config) (T, error)
}

// Table holds the connectors of one kind. It is safe for concurrent use.
type Table[T any] struct {
	reserved []string // the keys that a pipeline file has next to the connector's

	mu      sync.Mutex
	entries []Entry[T]
}

// Register adds a connector for all pipeline files that the process reads afterwards. Call it from an init function.
// It panics if the name is taken or the entry is malformed. The caller must not modify e.Settings afterwards.
func (t *Table[T]) Register(e Entry[T]) {
	t.mu.Lock()
	defer t.mu.Unlock()
	err := Setting{Name: e.Name, Kind: Object, Settings: e.Settings}.validate()
	switch {
	case err != nil:
		panic(fmt.Sprintf("connector: %v", err))
	case e.New == nil:
		panic(fmt.Sprintf("connector: %s: New is nil", e.Name))
	case slices.Contains(t.reserved, e.Name):
		panic(fmt.Sprintf("connector: %s: the name is reserved", e.Name))
	case slices.ContainsFunc(t.entries, func(other Entry[T]) bool { return other.Name == e.Name }):
		panic(fmt.Sprintf("connector: %s: the name is already registered", e.Name))
	}
	t.entries = append(t.entries, e)
}

// Entries returns the connectors in the order of their registration.
func (t *Table[T]) Entries() []Entry[T] {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.entries)
}
