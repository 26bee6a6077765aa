// Package storesink makes an exactly-once sink of any store that has atomic, conditional writes. You implement the two
// methods of [Store]:
//
//	engine.To(results, "results", storesink.New("accounts database", myStore))
//
// The sink skips batches that the store already holds, fences former leaders, finds out whether a failed write has
// taken effect, and streams batches that do not fit in memory. With two more methods, a [Table] holds a copy of a
// state. Package storetest checks an implementation.
//
// For a destination that can prepare a transaction, or that refuses individual records, implement [sink.Sink] instead.
package storesink

import (
	"context"
	"errors"
	"iter"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan/roworder"
	"github.com/tridentd/tridentd/sink"
)

// Store holds values of type T, and the progress of each sink that writes to it. A progress is an opaque ASCII text of
// at most 255 bytes, which must be stored unchanged.
//
// The methods may be called concurrently, and must return when ctx is done. An error is retried, unless it is a
// permanent *batch.Error. A panic stops the pipeline with batch.CodeUserError.
type Store[T any] interface {
	// Progress returns the progress that is stored under a name, or "" if there is none. It must reflect every completed
	// Write, so it must not read from a cache or an asynchronous replica. A call is given 30 seconds.
	Progress(ctx context.Context, name string) (string, error)
	// Write stores b.Values, and b.Progress under b.Name, if the progress under that name is still b.Previous. Otherwise
	// it changes nothing and returns an ordinary error. The comparison and all changes must be one atomic step, which is
	// durable when Write returns nil.
	//
	// Write may return an error although it has taken effect, or still will, as after a lost connection.
	//
	// ctx is canceled if Write goes 30 seconds without reading a value or returning. A retry of those values gets twice
	// as long.
	Write(ctx context.Context, b Batch[T]) error
}

// Batch is one atomic write to a [Store]. It may have no values, as when a run starts and claims the store.
type Batch[T any] struct {
	Name     string // "PIPELINE.SINK", or "PIPELINE.state.STATE" for a Table
	Previous string // the progress that the store must have; "" if it must have none
	Progress string // the progress to store
	// Values yields the values in order. A large batch is read from disk, which can fail: Write must then change nothing,
	// and return the error. Write may iterate again, to retry a transaction, but not after it has returned.
	Values iter.Seq2[T, error]
}

type keyed = roworder.Keyed //nolint:unused // Target embeds it

// Target writes a stream to a [Store]. It is an engine.Target, and for strings and records also a connector.Sink.
type Target[T any] struct {
	keyed //nolint:unused // roworder.NeedOf calls its method

	description string
	store       Store[T]
	codec       codec[T]
	writeLimit  *stallLimit
}

// New returns a target that writes to a store, and never closes it. description names the store in one line, without
// addresses or secrets. A different description, or an edit of the fields of T, counts as a changed pipeline.
//
// The store receives a copy of each value, with times in UTC, and without the fields tagged trident:"-". T must
// not contain interfaces, functions, channels or unexported fields, except in types that marshal themselves.
//
// For a sink in a pipeline file, T must be string, which receives each row as a JSON object, or [sink.Record], which
// also receives keys and deletions. A record's bytes are read-only, and valid until Write returns.
func New[T any](description string, store Store[T]) Target[T] {
	limit := &stallLimit{least: callTimeout}
	return Target[T]{description: description, store: store, codec: codecOf[T](), writeLimit: limit}
}

// Describe implements engine.Target.
func (t Target[T]) Describe() string {
	if t.codec.shape == "" {
		return t.description
	}
	return t.description + ", values of shape " + t.codec.shape
}

// Encode implements engine.Target.
func (t Target[T]) Encode(v T, r *sink.Record) error { return t.codec.encode(v, r) }

// Open implements engine.Target.
func (t Target[T]) Open(pipeline, name string, _ emitter.Env) (sink.Sink, error) {
	w, err := t.open(pipeline + "." + name)
	if err != nil {
		return nil, err
	}
	return w, nil
}

// Validate returns an error if the arguments of [New] or the type T are invalid. The engine calls it when the pipeline
// is built.
func (t Target[T]) Validate() error {
	if t.description == "" || t.store == nil {
		return errors.New("the store or its description is missing; pass both to storesink")
	}
	return t.codec.err
}

func (t Target[T]) open(name string) (*writer[T], error) {
	if err := t.Validate(); err != nil {
		return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "open", err, "")
	}
	return &writer[T]{Target: t, name: name}, nil
}
