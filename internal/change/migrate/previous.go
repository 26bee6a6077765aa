package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/change/decide"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// Previous returns the version that wrote db, compiled with the settings of p, if a start should run that version first
// and then reload p. It returns nil if the start has nothing to fill or copy automatically, and an error if the
// previous version cannot run. p must have passed decide.AtStart.
//
// takesOver says that the process is a standby. Otherwise the user may have stopped the pipeline to change a sink.
func Previous(ctx context.Context, p *plan.Plan, db *pebblestate.DB, takesOver bool) (*plan.Plan, error) {
	if !p.AutoMigration || p.Versions.Compile == nil {
		return nil, nil
	}
	facts, err := decide.Read(ctx, db, nil)
	if err != nil {
		return nil, err
	}
	if edited, err := facts.Differs(p); !edited {
		return nil, err
	}
	if fits, err := FitsInPlace(ctx, p, db, Options{}); !fits {
		return nil, err
	}
	r, err := decide.Change(facts, p, reloading)
	if err != nil || r.Refusal != nil || !fillsOrCopies(r) { // a reload may be refused because rows could wait by then
		return nil, err
	}
	was, is := &r.Change.Was, &r.Change.Is
	for _, s := range is.Sinks {
		// A new sink that appends would miss the input since the stop.
		old := was.Sink(s.Name)
		if !takesOver && (old == nil && s.State == "" || old != nil && old.Query != s.Query) {
			return nil, fmt.Errorf("sink %s has been changed while the pipeline was stopped", s.Name)
		}
	}
	if !takesOver && slices.ContainsFunc(p.Sources, rejectsRows) && !keepsQueries(was, is) {
		return nil, errors.New("a query that has been changed or removed could reject rows of the input since the stop")
	}
	if was.Script == nil && was.Import == nil { // a file that follows views may have only settings
		return nil, errors.New("the store does not have the statements of the previous version")
	}
	if err := CheckTakeover(ctx, p, db); err != nil {
		return nil, err
	}
	return compileStored(facts, p, was.Script)
}

// checkReadsAlike fails if the previous version could reject or round a value that p reads whole. No fill would restore it.
func checkReadsAlike(previous, p *plan.Plan) error {
	for _, s := range previous.Sources {
		if s.Received != nil && !rejectsRows(s) { // a receiver checks the types against its database
			continue
		}
		if !reflect.DeepEqual(previous.SQLColumns[s.ID], p.SQLColumns[s.ID]) {
			return fmt.Errorf("the declaration of table %s has changed", s.ID)
		}
	}
	return nil
}

func rejectsRows(s *plan.Source) bool { return s.OnBad != plan.Stop }

// keepsQueries reports whether no view or sink is changed or removed.
func keepsQueries(was, is *plan.Definition) bool {
	return !slices.ContainsFunc(was.Queries, func(old plan.QueryPlan) bool {
		return !slices.ContainsFunc(is.Queries, func(q plan.QueryPlan) bool { return q.Query == old.Query })
	})
}

// compileStored compiles the script of a store with the settings of p. It fails unless that gives the stored pipeline.
func compileStored(facts *decide.Facts, p *plan.Plan, script plan.Script) (*plan.Plan, error) {
	previous, err := definition.CompileScript(p.AsWritten(), script)
	if err != nil {
		return nil, err
	}
	// The store takes the revision of p only together with its views. Until then, the old processes can take over.
	previous.Revision = facts.Revision()
	if err := checkReadsAlike(previous, p); err != nil {
		return nil, err
	}
	if previous, err = facts.Adapt(previous); err != nil {
		return nil, err
	}
	if differs, err := facts.Differs(previous); differs || err != nil {
		return nil, cmp.Or(err, errors.New("the previous version had other options or settings"))
	}
	if _, err := decide.Unmigrated(facts, previous, true); err != nil {
		return nil, err
	}
	return previous, nil
}

// fillsOrCopies reports whether the change takes time in proportion to the data.
func fillsOrCopies(r *decide.Decision) bool {
	addsTable := slices.ContainsFunc(r.Change.Is.Replicas, func(t plan.Replica) bool { return !r.Keeps(t.State) })
	return addsTable || len(r.Filled)+len(r.Reindex)+len(r.Alterations) > 0
}
