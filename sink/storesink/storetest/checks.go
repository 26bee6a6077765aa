package storetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tridentd/tridentd/sink/storesink"
)

const sinkName = "suite.out"

// check tests a part of the contract that package sinktest cannot reach through a sink.
type check[T any] struct {
	name string
	run  func(*subject[T], context.Context) error
}

func checks[T any]() []check[T] {
	return []check[T]{
		{"each name has its own progress", (*subject[T]).checkNames},
		{"a write needs the previous progress", (*subject[T]).checkCondition},
		{"a write that fails changes nothing", (*subject[T]).checkRollback},
		{"only one of concurrent writes succeeds", (*subject[T]).checkRace},
	}
}

// batch returns a batch of sample n. If after is not nil, it is called after that value, and can make the batch fail.
func (s *subject[T]) batch(previous, progress string, n int, after func() error) storesink.Batch[T] {
	v := s.sample(n)
	_, invalid := s.register(n)
	values := func(yield func(T, error) bool) {
		if !yield(v, invalid) || after == nil {
			return
		}
		if err := after(); err != nil {
			var zero T
			yield(zero, err)
		}
	}
	return storesink.Batch[T]{Name: sinkName, Previous: previous, Progress: progress, Values: values}
}

// expect fails unless the store has exactly the given progress and samples.
func (s *subject[T]) expect(ctx context.Context, progress string, samples ...int) error {
	found, err := s.store.Progress(ctx, sinkName)
	if err != nil {
		return err
	}
	visible, err := s.visible(ctx)
	if err != nil {
		return err
	}
	if found != progress || !slices.Equal(visible, samples) {
		return fmt.Errorf("the store has the progress %q and the samples %v, want %q and %v",
			found, visible, progress, samples)
	}
	return nil
}

func (s *subject[T]) checkNames(ctx context.Context) error {
	longest := strings.Repeat("p", 255)
	if err := s.store.Write(ctx, s.batch("", longest, 0, nil)); err != nil {
		return err
	}
	other := storesink.Batch[T]{Name: "suite.other", Progress: "other", Values: func(func(T, error) bool) {}}
	if err := s.store.Write(ctx, other); err != nil {
		return fmt.Errorf("the first write under a second name: %w", err)
	}
	return s.expect(ctx, longest, 0)
}

func (s *subject[T]) checkCondition(ctx context.Context) error {
	if s.store.Write(ctx, s.batch("lost", "wrong", 0, nil)) == nil {
		return errors.New("a write that expects a progress has succeeded, although the store had none")
	}
	if err := s.store.Write(ctx, s.batch("", "first", 1, nil)); err != nil {
		return err
	}
	for i, previous := range []string{"", "other"} {
		if s.store.Write(ctx, s.batch(previous, "wrong", 2+i, nil)) == nil {
			return fmt.Errorf("a write that expects the progress %q has succeeded, although the store had another", previous)
		}
	}
	return s.expect(ctx, "first", 1)
}

func (s *subject[T]) checkRollback(ctx context.Context) error {
	fail := func() error { return errors.New("the batch cannot be read") }
	if s.store.Write(ctx, s.batch("", "wrong", 0, fail)) == nil {
		return errors.New("a write has succeeded, although Batch.Values has yielded an error")
	}
	if err := s.expect(ctx, ""); err != nil {
		return err
	}
	return s.store.Write(ctx, s.batch("", "first", 1, nil))
}

// checkRace lets writers compete for the first progress, and then for later ones.
func (s *subject[T]) checkRace(ctx context.Context) error {
	const rounds, writers = 4, 4
	// The pause makes the writes overlap. They cannot wait for each other, because a correct store may hold a lock.
	pause := func() error {
		time.Sleep(10 * time.Millisecond)
		return nil
	}
	var progress string
	var winners []int
	for round := range rounds {
		var wg sync.WaitGroup
		results := make([]error, writers)
		first := round * writers
		for i := range writers {
			b := s.batch(progress, strconv.Itoa(first+i), first+i, pause)
			wg.Go(func() { results[i] = s.store.Write(ctx, b) })
		}
		wg.Wait()
		// A store with optimistic transactions may abort all writers.
		if i := slices.Index(results, nil); i >= 0 {
			if slices.Contains(results[i+1:], nil) {
				return fmt.Errorf("several concurrent writes that expect the progress %q have succeeded", progress)
			}
			progress = strconv.Itoa(first + i)
			winners = append(winners, first+i)
		}
		if err := s.expect(ctx, progress, winners...); err != nil {
			return err
		}
	}
	return nil
}
