package storetest

import (
	"context"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/storesink"
)

// subject is the store under test as a sinktest.Target. That suite writes arbitrary bytes, which a typed store cannot
// take, so the store gets a new sample in place of each record.
type subject[T any] struct {
	store     Store[T]
	target    storesink.Target[T]
	sample    func(int) T
	numbers   map[string]int // of the samples so far, by their encoding
	originals []sink.Record  // the record that each sample stands for
}

func newSubject[T any](store Store[T], sample func(int) T) *subject[T] {
	return &subject[T]{store: store, target: storesink.New("suite", store), sample: sample, numbers: map[string]int{}}
}

// register returns the record of sample n, and remembers its number.
func (s *subject[T]) register(n int) (r sink.Record, _ error) {
	if err := s.target.Encode(s.sample(n), &r); err != nil {
		return r, err
	}
	if other, ok := s.numbers[string(r.Value)]; ok && other != n {
		return r, fmt.Errorf("the samples %d and %d are equal", other, n)
	}
	s.numbers[string(r.Value)] = n
	return r, nil
}

// visible returns the sorted numbers of the samples in the store.
func (s *subject[T]) visible(ctx context.Context) (numbers []int, _ error) {
	values, err := s.store.Values(ctx)
	if err != nil {
		return nil, err
	}
	for _, v := range values {
		var r sink.Record
		if err := s.target.Encode(v, &r); err != nil {
			return nil, err
		}
		n, ok := s.numbers[string(r.Value)]
		if !ok {
			return nil, fmt.Errorf("the store has the value %+v, which was never written", v)
		}
		numbers = append(numbers, n)
	}
	slices.Sort(numbers)
	return numbers, nil
}

// Open implements sinktest.Target.
func (s *subject[T]) Open() (sink.Sink, error) {
	opened, err := s.target.Open("suite", "out", emitter.Env{})
	return samplingSink[T]{Sink: opened, subject: s}, err
}

// Records implements sinktest.Target.
func (s *subject[T]) Records(ctx context.Context) (records []sink.Record, _ error) {
	numbers, err := s.visible(ctx)
	for _, n := range numbers {
		records = append(records, s.originals[n])
	}
	return records, err
}

// samplingSink replaces records by samples.
type samplingSink[T any] struct {
	sink.Sink
	subject *subject[T]
}

// Prepare implements sink.Sink.
func (k samplingSink[T]) Prepare(ctx context.Context, out *sink.Output) error {
	var samples []sink.Record
	for _, original := range out.All() {
		r, err := k.subject.register(len(k.subject.originals))
		if err != nil {
			return err
		}
		samples = append(samples, r)
		k.subject.originals = append(k.subject.originals, *original)
	}
	replaced := *out
	replaced.Parts = []sink.Part{{Records: samples}}
	return k.Sink.Prepare(ctx, &replaced)
}
