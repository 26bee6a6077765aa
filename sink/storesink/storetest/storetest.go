// Package storetest is the conformance suite for a [storesink.Store]. Check a [storesink.Table] with
// [sinktest.RunTables].
package storetest

import (
	"context"
	"testing"
	"time"

	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/sink/storesink"
)

// Store is a store whose values the suite can read back.
type Store[T any] interface {
	storesink.Store[T]
	// Values lists the values that readers see, in any order.
	Values(ctx context.Context) ([]T, error)
}

// Run tests a store with [sinktest.Run], and checks that its writes are atomic and conditional. It cannot check that
// they are durable.
//
// newStore returns an empty store. sample returns a different value for each n from 0 on. If the store has keys, each
// value needs its own. Records are compared by their Value alone.
func Run[T any](t *testing.T, newStore func(t *testing.T) Store[T], sample func(n int) T) {
	sinktest.Run(t, func(t *testing.T) sinktest.Target { return newSubject(newStore(t), sample) })
	for _, c := range checks[T]() {
		t.Run(c.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			if err := c.run(newSubject(newStore(t), sample), ctx); err != nil {
				t.Error(err)
			}
		})
	}
}
