package enginetest

import (
	"context"
	"reflect"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/unexported"
	"github.com/tridentd/tridentd/internal/plan/sinktap"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
)

// internals is what a pipeline offers only to this package. See engine/testkit.go.
type internals interface {
	Tap() *sinktap.Tap
	Inspect(ctx context.Context, db *pebblestate.DB, dir string) (*engine.Handle, error)
	Results(snap *pebblestate.Snapshot, name string, rows reflect.Type) (*query.Table, error)
}

func internalsOf(p *engine.Pipeline) internals {
	of, ok := unexported.Of[internals](p)
	if !ok {
		panic("enginetest: the pipeline was not created by package engine")
	}
	return of
}
