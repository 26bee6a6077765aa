package engine

import (
	"reflect"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/internal/base/aggport"
	"github.com/tridentd/tridentd/internal/base/probe"
)

// watch lets a determinism check observe the function of a step. The check replaces the function in its variable before
// the pipeline runs, so the step must not copy the variable while it is being declared.
func (p *Pipeline) watch(step *string, f *probe.Function) { p.watchAs("function", step, f) }

func (p *Pipeline) watchKey(step *string, f *probe.Function) { p.watchAs("key function", step, f) }

// watchLookup is watch for a function whose last argument is a shared row.
func (p *Pipeline) watchLookup(step *string, f *probe.Function) {
	f.TakesRow = true
	p.watch(step, f)
}

// watchedAggregation is watch for the functions of an aggregation. The step must use the result in its place.
func watchedAggregation[T any](p *Pipeline, step *string, a agg.Aggregation[T]) agg.Aggregation[T] {
	probed, ok := a.(aggport.Probed)
	if !ok { // the user has implemented it
		return a
	}
	own, functions := probed.Probes()
	for _, f := range functions {
		p.watch(step, f)
	}
	return own.(agg.Aggregation[T])
}

func (p *Pipeline) watchAs(role string, step *string, f *probe.Function) {
	f.Role = role
	f.Step = step
	if f.Viewer == nil {
		f.Viewer = viewerOf
	}
	p.functions.Add(f)
}

// watchedKey is watchKey for a step that copies its function. It costs an additional call for each value.
func watchedKey[T, K any](p *Pipeline, step *string, key func(T) K) func(T) K {
	return watchedAs(p, "key function", step, key)
}

// watchedTime is watchedKey for a function that returns the time of a row.
func watchedTime[T any](p *Pipeline, step *string, at func(T) time.Time) func(T) time.Time {
	return watchedAs(p, "time function", step, at)
}

// watchedAs is watchedKey for any role. It returns nil if f is nil.
func watchedAs[T, R any](p *Pipeline, role string, step *string, f func(T) R) func(T) R {
	if f == nil {
		return nil
	}
	p.watchAs(role, step, probe.Func1(&f))
	return func(v T) R { return f(v) }
}

// rowEncoder appends values that the user's functions compute from a row.
type rowEncoder[T any] func(dst []byte, row T) ([]byte, error)

// unboundEncoder makes a rowEncoder for one step, and passes its functions to watch. Measures and orders hold these,
// because several pipelines can share them, and a check must not replace the functions of another pipeline.
type unboundEncoder[T any] func(watch func(*probe.Function)) rowEncoder[T]

// encoderOf returns an unboundEncoder of the results of f.
func encoderOf[T, V any](f func(T) V, encode func(dst []byte, v V) ([]byte, error)) unboundEncoder[T] {
	return func(watch func(*probe.Function)) rowEncoder[T] {
		own := f
		watch(probe.Func1(&own))
		return func(dst []byte, row T) ([]byte, error) { return encode(dst, own(row)) }
	}
}

// pushObserved passes a boxed value to each of the consumers, which are pushes of its type. It reports the value and its
// branches to the observer.
func (t *valueType) pushObserved(functions *probe.Set, rc *rec, box any, consumers []any) {
	variables := make([]any, len(consumers))
	for i := range variables {
		variable := reflect.New(t.Type)
		variable.Elem().Set(reflect.ValueOf(box).Elem())
		variables[i] = variable.Interface()
	}
	if o := functions.Observer(); o != nil {
		if from := rc.record(); from != nil {
			o.Emitted(box, *from)
		}
		if len(consumers) > 1 {
			o.Branch(variables)
		}
	}
	for i, consumer := range consumers {
		t.unbox(consumer)(rc, variables[i])
	}
}

// record returns the source record of the current value, or nil if it has no single one.
func (rc *rec) record() *probe.Record {
	switch {
	case rc.r != nil:
		return &probe.Record{Partition: rc.tc.Partition, Offset: rc.offset}
	case rc.from != nil && rc.from.record:
		return &probe.Record{Partition: rc.from.part, Offset: rc.from.offset}
	}
	return nil
}
