package engine

import (
	"context"
	"reflect"

	"github.com/tridentd/tridentd/internal/base/unexported"
	"github.com/tridentd/tridentd/internal/plan/sinktap"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/pebblestate"
)

// forTestKit holds the testKit of a Pipeline.
type forTestKit = unexported.Field

// testKit is what package enginetest needs from a pipeline beyond the public API.
type testKit struct{ p *Pipeline }

// newPipeline returns a pipeline that has only a name.
func newPipeline(name string) *Pipeline {
	p := &Pipeline{name: name}
	p.forTestKit = unexported.New(testKit{p})
	return p
}

// Tap returns the tap of the pipeline's sinks.
func (k testKit) Tap() *sinktap.Tap { return &k.p.tap }

// Inspect returns a handle that reads db, as run.Inspect describes. dir is for the temporary files of queries.
func (k testKit) Inspect(ctx context.Context, db *pebblestate.DB, dir string) (*Handle, error) {
	pl, err := k.p.Plan()
	if err != nil {
		return nil, err
	}
	memory := exec.NewBudget(exec.DefaultMemoryLimit(), 0, pl.Batch.MaxBytes)
	cfg := run.Config{Plan: pl, Dir: dir, Build: Build(), Memory: memory, Logger: Options{}.withDefaults().Logger}
	s, err := run.Inspect(ctx, cfg, db)
	if err != nil {
		return nil, err
	}
	return newHandle(s, pl, memory.Limit), nil
}

// Results returns the table of an operator's results, whose rows must have the given type.
func (k testKit) Results(snap *pebblestate.Snapshot, name string, rows reflect.Type) (*query.Table, error) {
	return k.p.resultTable(snap, name, rows)
}
