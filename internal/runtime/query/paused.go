package query

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// A stream is paused while a lookup of its rows fails. Its other views stay readable, but lack the records that wait.

// WarnOfPauses warns a reader of each paused stream among the sources of its rows.
func (a *Answers) WarnOfPauses(ctx context.Context, r *staleness.Reader, snap *pebblestate.Snapshot, sources []string) {
	if r.Warn == nil {
		return
	}
	for i, name := range sources {
		if slices.Contains(sources[:i], name) {
			continue
		}
		switch s := r.Report.Sources[name]; {
		case s.Condition == staleness.Stale:
			r.Warn("the rows may lack the latest records: " + s.Cause)
		case s.Watched.IsZero(): // this process does not read the stream, so only the store can tell
			if failed := a.failureLookedUpBy(ctx, snap, name); failed != nil {
				r.Warn("the rows may lack the latest records: table " + name + " looks up a view that fails: " + failed.Error())
			}
		}
	}
}

// WarnOfPauses is Answers.WarnOfPauses for the rows of a table.
func (t *Table) WarnOfPauses(ctx context.Context, r *staleness.Reader) {
	t.answers.WarnOfPauses(ctx, r, t.snap, t.Sources())
}

// failureLookedUpBy returns the failing rows of a view that a stream looks up, or nil.
func (a *Answers) failureLookedUpBy(ctx context.Context, snap *pebblestate.Snapshot, stream string) *failing.Error {
	for _, guard := range a.lookupGuards() {
		if !slices.Contains(guard.Streams, stream) {
			continue
		}
		for _, name := range append(slices.Clip(guard.Upstream), guard.Own) {
			if _, stored := snap.Schema(name); !stored {
				continue
			}
			// The reader's rows do not need this state, so an error in it must not fail the read.
			if failed, ok, _ := failing.Read(ctx, snap, name); ok {
				return failed
			}
		}
	}
	return nil
}

func (a *Answers) lookupGuards() []*plan.LookupGuard {
	a.findGuards.Do(func() {
		for _, e := range a.plan.Exchanges {
			if e.Guard() != nil {
				a.guards = append(a.guards, e.Guard())
			}
		}
	})
	return a.guards
}
