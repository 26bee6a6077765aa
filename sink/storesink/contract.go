package storesink

import (
	"context"
	"fmt"
	"runtime/debug"

	"github.com/tridentd/tridentd/batch"
)

func brokenContract(format string, args ...any) error {
	return batch.NewError(batch.Permanent, batch.CodeUserError, "store", fmt.Errorf(format, args...),
		"correct the implementation of storesink.Store, and check it with storetest.Run")
}

// catchPanic, when deferred, turns a panic in the user's code into a permanent error.
func catchPanic(err *error) {
	if v := recover(); v != nil {
		*err = brokenContract("panic: %v\n%s", v, debug.Stack())
	}
}

// writeFunc is Store.Write or Table.Replace.
type writeFunc[T any] func(context.Context, Batch[T]) error

// checked calls write, and fails if that ignores an error of b.Values, or succeeds without reading all of them.
func (write writeFunc[T]) checked(ctx context.Context, b Batch[T]) (err error) {
	defer catchPanic(&err)
	values := b.Values
	complete := false
	b.Values = func(yield func(T, error) bool) {
		for v, err := range values {
			if !yield(v, err) {
				return
			}
			if err != nil {
				// If the loop ended normally, the store would commit a part of the batch.
				panic(fmt.Sprintf("the store has ignored an error of Batch.Values: %v", err))
			}
		}
		complete = true
	}
	if err := write(ctx, b); err != nil {
		return err
	}
	if !complete {
		return brokenContract("the store has accepted a batch without reading Batch.Values to the end, " +
			"so it may lack some of them")
	}
	return nil
}
