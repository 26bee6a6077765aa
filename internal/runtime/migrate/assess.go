package migrate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/usage"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/changeplan"
	"github.com/tridentd/tridentd/internal/plan/fillplan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// This file gives package changeplan the facts about a store and its sources.

// assess sets r.plan. It also sets r.refusal if a difference is open, or if no decision allows a loss.
func (r *resolution) assess(ctx context.Context, db *pebblestate.DB) error {
	c, o := r.change, &r.options
	was, is := c.Was, c.Is
	// An open difference has no effect yet, so its losses are those of the decisions that will settle it.
	hasLosses := c.HasCommitted && !o.describing && len(r.Open) == 0
	if hasLosses {
		is.Holders = definition.HoldersOf(c.Plan, &is)
		was.Holders = c.StoredHolders(is.Holders)
	}
	f := &facts{ctx: ctx, db: db, r: r}
	r.plan = changeplan.Assess(changeplan.Change{
		Was: &was, Is: &is, InSQL: c.Plan.InSQL, MayLose: hasLosses,
		Decisions: r.decisions, AcceptLoss: o.AcceptLoss, IsAutomatic: o.Automatic && !o.suffices,
		FollowsDatabase: o.healing != nil || c.FollowsDatabase(),
		Resolution:      r.Resolution, Fills: r.fills, Facts: f,
	})
	if f.err != nil {
		return f.err
	}
	if len(r.Open) > 0 {
		r.refusal = c.Incompatible(r.Open)
	} else if undecided := r.plan.Undecided(); len(undecided) > 0 {
		r.refusal = c.Refusal(lossError(undecided))
	}
	return r.checkAcceptedNames()
}

// lossError returns the cause of the refusal for some losses.
func lossError(losses []changeplan.Loss) error {
	lines := []string{"the change would lose results:"}
	for _, l := range losses {
		if l.What == changeplan.History || l.What == changeplan.Unreproduced {
			lines[0] = "the change needs earlier input, which cannot be replayed as it was:"
		}
		lines = append(lines, l.String())
	}
	return errors.New(strings.Join(lines, "\n  "))
}

// checkAcceptedNames refuses a name in Options.AcceptLoss that the pipeline does not have.
func (r *resolution) checkAcceptedNames() error {
	p := r.change.Plan
	for _, name := range r.options.AcceptLoss {
		isNamed := func(other string) bool { return other == name || p.InSQL && other == relname.Canonical(name) }
		isSink := slices.ContainsFunc(p.Sinks, func(s *plan.Sink) bool { return isNamed(s.Name) })
		isState := slices.ContainsFunc(r.change.Is.States, func(s plan.StateDefinition) bool { return isNamed(s.Schema.Name) })
		if !isSink && !isState {
			return usage.Errorf("%s: the pipeline has no sink, view or state of that name", cmdline.AcceptLoss.Set(name))
		}
	}
	return nil
}

// facts implements changeplan.Facts.
type facts struct {
	ctx context.Context
	db  *pebblestate.DB
	r   *resolution
	err error // the first failure, after which the answers mean nothing
}

// IsDerived implements changeplan.Facts.
func (f *facts) IsDerived(name string) bool { return f.r.change.IsDerived(name) }

// IsLookup implements changeplan.Facts.
func (f *facts) IsLookup(name string) bool {
	return slices.ContainsFunc(f.r.change.Plan.Exchanges, func(e *plan.Exchange) bool {
		own := e.OwnState()
		return own != nil && own.Schema.Name == name && own.AsOf != nil && !isHistory(e)
	})
}

// KeepsWindows implements changeplan.Facts.
func (f *facts) KeepsWindows(name string) bool {
	return slices.ContainsFunc(f.r.change.Plan.Exchanges, func(e *plan.Exchange) bool {
		return e.HasTimeWindows() && e.Rows().Schema.Name == name && f.r.canRestoreWindows(e)
	})
}

// HasInput implements changeplan.Facts.
func (f *facts) HasInput(source string) bool {
	c := f.r.change
	name := cmp.Or(f.r.decisions.Sources[source], source)
	remains := slices.ContainsFunc(c.Plan.Sources, func(s *plan.Source) bool { return s.ID == name })
	if c.Trimmed || !remains || f.r.replacesInput(name) || !f.r.reliesOnInput() {
		return false
	}
	isComplete, err := f.r.options.surveyor.hasInput(f.ctx, f.db, c.Plan, source, name)
	f.err = cmp.Or(f.err, err)
	return isComplete
}

// reliesOnInput reports whether complete input allows deleting stored values without a decision. It does not for a run
// that may have an older version of the pipeline and makes no automatic changes, or whose savepoint would not last.
func (r *resolution) reliesOnInput() bool {
	p, o := r.change.Plan, &r.options
	if !o.ofRun || r.declared {
		return true
	}
	return (p.InSQL || o.reloading) && (p.Journal == nil || p.Savepoints.To != "")
}

// Waiting implements changeplan.Facts.
func (f *facts) Waiting(h plan.Holder) (count int64, waits bool) {
	if !f.r.options.Stopped || f.db.Placement().Seeded { // rows can still arrive, or the slots of a cluster have them
		return 0, true
	}
	c := f.r.change
	for _, s := range c.Stored {
		if c.Was.Roles.Owner(s.Name) != h.State || c.Was.Roles.Is(s.Name, plan.RoleTTL) {
			continue
		}
		n, has, err := f.waitingIn(s, h)
		f.err = cmp.Or(f.err, err)
		count = max(count, n)
		waits = waits || has
	}
	return count, waits
}

// waitingIn is Waiting for one state of an operator.
func (f *facts) waitingIn(s state.Schema, h plan.Holder) (count int64, waits bool, _ error) {
	snap, err := f.db.Snapshot()
	if err != nil {
		return 0, false, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	prefix := value.AppendKeyString(nil, s.Name)
	err = eachRow(snap.Scan(f.ctx, compute.WindowsSchema().Name, prefix, enc.PrefixEnd(prefix)), func(key, val []byte) error {
		closed, err := compute.ClosedWindow(key, val)
		if closed == nil {
			count++
		}
		return err
	})
	if err != nil || s.Window != nil {
		return count, count > 0, err
	}
	timer, err := compute.FirstTimer(f.ctx, f.db, s.Name)
	if err != nil || timer == compute.Never {
		return 0, false, err
	}
	if h.Unmatched != [2]bool{} && s.Name == h.State && !snap.Outdated(s.Name) {
		count, err = compute.CountWaiting(f.ctx, f.db, s, &join.Interval{Alone: h.Unmatched})
	}
	return count, true, err
}

// describeFills says in each step that fills a state where the rows come from. plandiff has assumed a replay.
func (r *resolution) describeFills() {
	for i := range r.Steps {
		s := &r.Steps[i]
		if s.Action != plandiff.ActionRebuild && s.Action != plandiff.ActionBackfill {
			continue
		}
		switch way := r.fills.Way(s.Name); {
		case way == fillplan.Corrected:
			s.Means = "corrected from its stored rows, or from the recorded batches if those leave a doubt"
		case way == fillplan.Empty || slices.Contains(r.fills.Emptied, s.Name):
			s.Means = "started without earlier input"
		case way == fillplan.FromReplay:
		case way == fillplan.FromBoth || r.readsOwnReplayed(s.Name):
			s.Means += " and from stored rows"
		default:
			s.Means = "computed from stored rows"
		}
	}
}

// readsOwnReplayed reports whether an operator that holds rows for a state is replayed. Messages do not list operators.
func (r *resolution) readsOwnReplayed(name string) bool {
	return slices.ContainsFunc(r.change.Is.State(name).Joins, func(operator string) bool {
		return slices.Contains(r.fills.Replayed, operator)
	})
}
