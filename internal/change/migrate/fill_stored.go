package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/change/fill"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// addRowStep adds a step that fills states from stored rows.
func (f *filling) addRowStep(ctx context.Context, s fillplan.Step) error {
	d, tolerated, err := f.planOf(ctx, s)
	if err != nil {
		return err
	}
	operators, err := f.operatorsOf(ctx, s, d)
	if err != nil {
		return err
	}
	for _, schema := range f.edits.Filled {
		if slices.Contains(s.States, schema.Name) {
			f.provide(operators.Store(), schema)
		}
	}
	f.steps = append(f.steps, func(ctx context.Context, last bool) error {
		if !last {
			return nil
		}
		if err := f.closeWindows(ctx, operators, s.Closing); err != nil {
			return err
		}
		return f.checkFailures(ctx, operators.Store(), d, tolerated)
	})
	return nil
}

// planOf returns the plan that computes the states of a step.
func (f *filling) planOf(ctx context.Context, s fillplan.Step) (*plan.Plan, []plan.Tolerated, error) {
	repeated, err := f.repeatedStates(ctx, s.States)
	if err != nil {
		return nil, nil, err
	}
	watermarks, err := f.closingWatermarks(ctx, s.Expiring)
	if err != nil {
		return nil, nil, err
	}
	d, tolerated := f.Plan.RowFiller.Step(plan.FillStep{
		States: slices.Concat(s.States, repeated), Views: s.Views, Watermarks: watermarks, Tolerant: f.Plan.InSQL && f.refusesFailures(),
	})
	for _, name := range repeated { // the running operator has dealt with its failing rows
		tolerated = slices.DeleteFunc(tolerated, func(t plan.Tolerated) bool { return t.State == plan.RoleFailures.Of(name) })
	}
	d.Skipped = f.skippedExchanges()
	d.WindowCutoffs, err = f.inheritCutoffs(ctx, s.States)
	return f.withPolicies(d), tolerated, err
}

// operatorsOf adds the rounds of a step with the plan d.
func (f *filling) operatorsOf(ctx context.Context, s fillplan.Step, d *plan.Plan) (*fill.Operators, error) {
	inputs, err := f.locateResults(ctx, d)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Concat(s.Closed, s.Expiring) {
		in := inputs[name]
		if in.Windows, err = f.windowsOf(ctx, name); err != nil {
			return nil, err
		}
		in.NotesClosed = slices.Contains(s.Expiring, name)
		if f.r.Change.Is.State(name).Schema.Window == nil { // sessions are not listed, and the step closes them itself
			in.Windows = []fill.Window{{}}
		} else if !in.NotesClosed {
			in.Windows = slices.DeleteFunc(in.Windows, func(w fill.Window) bool { return w.ClosedAt.IsZero() })
		}
		inputs[name] = in
	}
	inputOf := func(name string) fill.Input { return inputs[name] }
	if s.Way == fillplan.FromRows {
		return f.addOperators(ctx, d, inputOf)
	}
	operators, err := fill.ContinueReplay(ctx, &f.env, f.edits.Replayed, d, f.subject(), inputOf)
	if err != nil {
		return nil, err
	}
	f.addRounds(operators, d)
	return operators, nil
}

// closeWindows closes those windows of some states that the batches would have closed.
func (f *filling) closeWindows(ctx context.Context, operators *fill.Operators, states []string) error {
	if len(states) == 0 {
		return nil
	}
	watermarks, err := f.closingWatermarks(ctx, states)
	if err != nil {
		return err
	}
	return f.explain(operators.CloseWindows(ctx, watermarks))
}

// addOperators adds the step that runs a plan whose sources are stored results.
func (f *filling) addOperators(ctx context.Context, d *plan.Plan, inputOf func(string) fill.Input) (*fill.Operators, error) {
	f.env.Cautious = len(f.wasSuspended) > 0
	operators, err := fill.NewOperators(ctx, &f.env, d, f.subject(), inputOf)
	if err != nil {
		return nil, err
	}
	f.addRounds(operators, d)
	return operators, nil
}

// addRounds takes over the operators of the plan d, and runs them in each round.
func (f *filling) addRounds(operators *fill.Operators, d *plan.Plan) {
	f.closers = append(f.closers, operators)
	f.steps = append(f.steps, func(ctx context.Context, last bool) error {
		at, clocks, err := f.clocks(ctx, d, last)
		if err != nil {
			return err
		}
		if err := operators.Round(ctx, at, clocks); err != nil {
			return f.explain(err)
		}
		if last && operators.HasRejected() {
			f.warnf("the fill of %s has left out rows on which a query fails, and does not add them to the rejected rows", f.subject())
		}
		return nil
	})
}

// subject names what is filled, as the pipeline's file does.
func (f *filling) subject() string {
	names := lists.Filter(f.r.Filled, func(name string) bool { return f.r.Roles.Is(name, plan.RoleNamed) })
	for _, s := range f.r.Resends {
		names = append(names, s.Name)
	}
	const most = 3
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return cmp.Or(strings.Join(names, ", "), "the new states")
}

// checkFailures returns the error for a row that still fails after the last round.
func (f *filling) checkFailures(ctx context.Context, db *pebblestate.DB, d *plan.Plan, tolerated []plan.Tolerated) error {
	snap, err := db.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	for _, t := range tolerated {
		rows, fails, err := failing.Read(ctx, snap, t.State)
		if err != nil {
			return err
		}
		if !fails {
			continue
		}
		err = f.explain(t.Stop(rows))
		if sources := f.uncopied(d); sources != nil {
			return &uncopiedError{err, slices.Concat(sources, f.r.copied)}
		}
		f.adviseRebuild(err)
		f.adviseTwoSteps(err)
		return err
	}
	return nil
}

// adviseRebuild replaces the remedy for a failing row that a batch would have rejected, but that a healing refuses.
func (f *filling) adviseRebuild(err error) {
	if e, ok := errors.AsType[*batch.Error](err); ok && !stopsAtFailures(f.Plan) {
		e.Remedy = "a fill cannot record a rejected row: correct or delete the row, or rebuild the view to leave it out"
	}
}

// adviseTwoSteps adds a remedy to the failure of a query, if the fill has treated a new table as empty, or has read a
// suspended table.
func (f *filling) adviseTwoSteps(err error) {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || !f.Plan.InSQL {
		return
	}
	is := &f.r.Change.Is
	for _, name := range f.r.Filled {
		for _, source := range is.SourcesOf(is.State(name).Paths) {
			if slices.Contains(f.r.Suspended, source) {
				e.Remedy += "; table " + source + " is suspended: if the query needs its present rows, try again after its resync"
				return
			}
			known := slices.ContainsFunc(f.r.Change.Was.Sources, func(was plan.Part) bool { return was.Name == source })
			if !known && !f.r.isCopied(source) {
				e.Remedy += "; table " + source + " is new and has not been read yet: if the query needs its rows, add only the table first"
				return
			}
		}
	}
}

func stopsAtFailures(p *plan.Plan) bool {
	return slices.ContainsFunc(p.Sources, func(s *plan.Source) bool { return s.OnBad == plan.Stop })
}

// refusesFailures reports whether a failing row ends the fill, instead of being left out. A healing leaves out none: only
// a batch can record a rejected row, and no batch has evaluated those that arrived during the suspension.
func (f *filling) refusesFailures() bool { return stopsAtFailures(f.Plan) || f.o.Heals != "" }

// withPolicies gives the plan of a fill the name and the policies for bad rows of its pipeline.
func (f *filling) withPolicies(d *plan.Plan) *plan.Plan {
	onBad := plan.Skip
	if f.refusesFailures() {
		onBad = plan.Stop
	}
	for _, s := range d.Sources {
		s.OnBad = onBad
	}
	for _, p := range f.Plan.StepPolicies {
		if p.OnBad == plan.DeadLetter {
			p.OnBad = plan.Skip
		}
		d.StepPolicies = append(d.StepPolicies, p)
	}
	d.Name = f.Plan.Name
	return d
}

// explain rewrites an error of a fill with the names that the pipeline's file uses. It removes the txid, the partition
// and the offset, because those of a fill do not correspond to the pipeline's.
func (m *migration) explain(err error) error {
	if e, ok := errors.AsType[*batch.Error](err); ok {
		e.Partition.Topic = "" // the sources of a fill are the pipeline's stages
		if x := m.Plan.Outline.InternalOf(e.Partition.Source); x != nil {
			e.Partition.Source = x.Name
		}
		*e = *m.Plan.ForUser(*e)
		e.Txid = 0
		e.Partition = batch.Partition{}
		e.Offset = batch.NoOffset
	}
	return err
}
