package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
)

// Previous returns the version that has written db, if a start of p should run that and then reload p. The result has
// the settings of p, which has passed AtStart. It is nil if the start fills and copies nothing automatically. An error
// says why the previous version cannot run.
//
// takesOver says that the process is a standby. Otherwise the user may have stopped the pipeline to change a sink.
func Previous(ctx context.Context, p *plan.Plan, db *pebblestate.DB, takesOver bool) (*plan.Plan, error) {
	if edited, err := followsEdit(ctx, p, db); !edited || p.Versions.Compile == nil {
		return nil, err
	}
	if fits, err := FitsInPlace(ctx, p, db, Options{}); !fits {
		return nil, err
	}
	r, err := reloading.resolve(ctx, p, db)
	if err != nil || !r.fillsOrCopies() {
		return nil, err
	}
	was, is := &r.change.Was, &r.change.Is
	for _, s := range is.Sinks {
		// A new sink that appends would miss the input since the stop.
		old := was.Sink(s.Name)
		if !takesOver && (old == nil && s.State == "" || old != nil && old.Query != s.Query) {
			return nil, fmt.Errorf("sink %s has been changed while the pipeline was stopped", s.Name)
		}
	}
	if was.Script == nil {
		return nil, errors.New("the store does not have the statements of the previous version")
	}
	if err := CheckTakeover(ctx, p, db); err != nil {
		return nil, err
	}
	return compileStored(ctx, p, db, was.Script)
}

// compileStored compiles the script of db with the settings of p. It fails unless that gives the stored pipeline.
func compileStored(ctx context.Context, p *plan.Plan, db *pebblestate.DB, script plan.Script) (*plan.Plan, error) {
	previous, err := p.Versions.Compile(script)
	if err != nil {
		return nil, err
	}
	previous.Name = p.Name
	previous.RunSettings = p.RunSettings
	if previous, err = definition.TypesOn(ctx, db, previous); err != nil {
		return nil, err
	}
	if differs, err := definition.Differs(ctx, db, previous); differs || err != nil {
		return nil, cmp.Or(err, errors.New("the previous version had other options or settings"))
	}
	if err := definition.Check(ctx, db, previous); err != nil {
		return nil, err
	}
	return previous, nil
}

// fillsOrCopies reports whether the change takes time in proportion to the data.
func (r *resolution) fillsOrCopies() bool {
	addsTable := slices.ContainsFunc(r.change.Is.Replicas, func(t plan.Replica) bool { return !r.Keeps(t.State) })
	return addsTable || len(r.Filled)+len(r.Reindex)+len(r.Alterations) > 0
}
