package engine

import (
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

// watchAggregation takes a result of withReading, which no other pipeline shares.
func (p *Pipeline) watchAggregation(step *string, aggregation any) {
	for _, f := range aggport.Functions(aggregation) {
		p.watch(step, f)
	}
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
	p.watchKey(step, probe.Func1(&key))
	return func(v T) K { return key(v) }
}

// observable returns a replacement for plain, which passes a value to each of the consumers. It reports the value and
// its branches to the observer, while there is one.
func observable[T any](functions *probe.Set, plain push[T], consumers []push[T]) push[T] {
	return func(rc *rec, v T) {
		o := functions.Observer()
		if o == nil {
			plain(rc, v)
			return
		}
		if from := rc.record(); from != nil {
			o.Emitted(new(v), *from)
		}
		if len(consumers) < 2 {
			plain(rc, v)
			return
		}
		variables := make([]any, len(consumers))
		for i := range variables {
			variables[i] = new(v)
		}
		o.Branch(variables)
		for i, consume := range consumers {
			consume(rc, *variables[i].(*T))
		}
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
