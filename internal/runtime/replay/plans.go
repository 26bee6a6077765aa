package replay

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// A ledger may have been written by several plans in turn, and a plan can reproduce only its own batches. So a replay
// runs the last stretch of consecutive batches of its own plan, up to the requested txid. It starts from a copy of the
// store at or after the beginning of that stretch. A stretch never crosses a migration, because the ledger does not
// record the rows that a migration has changed. Only a run with a focus goes beyond a stretch.

// PlanChange is a point of the ledger at which the plan changed.
type PlanChange struct {
	Txid batch.Txid // the first batch of the new plan, or the migration's txid
	What []string   // how the plans differ, or what the migration did, if known
}

func (c *PlanChange) String() string {
	s := fmt.Sprintf("the pipeline changed at txid %d", c.Txid)
	if len(c.What) > 0 {
		s += " (" + strings.Join(c.What, "; ") + ")"
	}
	return s
}

// stretch is a range of consecutive ledger entries that the run's plan can replay.
type stretch struct {
	first, last  batch.Txid // last is first-1 if nothing has committed since a change
	held         batch.Txid // the first txid that the ledger holds
	since, until *PlanChange
}

// stretch finds the last stretch of the run's own plan up to txid to. If open is true, the stretch may end before that
// txid.
func (r *run) stretch(ctx context.Context, to batch.Txid, open bool) (stretch, error) {
	var s stretch
	begin := batch.Txid(0)            // the txid after the latest barrier
	var barrier, since *txstate.Entry // the last migration or other plan's batch: before e, and before the stretch
	var until *txstate.Entry
	found := false
	stored, _, err := r.o.Store.Plan(ctx)
	if err != nil {
		return s, err
	}
	latest, _ := r.definition(ctx, stored.Sum)
	for e, err := range r.o.Store.Store().Entries(ctx, 1, to) {
		if err != nil {
			return s, err
		}
		if s.held == 0 {
			s.held, begin = e.Txid, e.Txid
		}
		follows := found && s.last == e.Txid-1
		switch reproduces := e.Txid > latest.UpgradedAt && r.reproduces(ctx, e.Plan); {
		case len(e.Migrated) > 0 && reproduces:
			begin, barrier = e.Txid+1, &e
			found = true
			s.first = begin
			s.last = e.Txid
			since = &e
			until = nil
		case e.Reset && len(e.Migrated) == 0: // a reset belongs to no plan
			if follows {
				s.last = e.Txid
			}
		case reproduces && follows:
			s.last = e.Txid
		case reproduces:
			found = true
			s.first = begin
			s.last = e.Txid
			since = barrier
			until = nil
		default:
			begin, barrier = e.Txid+1, &e
			if until == nil {
				until = &e
			}
		}
	}
	switch {
	case !found && barrier == nil: // nothing but resets
		s.first, s.last = s.held, to
	case !found && open && stored.Sum == r.sum: // a start has adopted a compatible change, and no batch has followed
		s.first, s.last = to+1, to
		since = barrier
	case !found:
		return s, r.otherPlanError(ctx, barrier, fmt.Sprintf("no batch up to txid %d was made by this pipeline as it is now", to))
	case s.last < to && until != nil && !open:
		return s, r.otherPlanError(ctx, until, fmt.Sprintf("txid %d was made by another pipeline than this", to))
	case s.last < to && until == nil: // only resets follow
		s.last = to
	}
	if since != nil {
		s.since = r.planChange(ctx, since)
		if len(since.Migrated) == 0 {
			s.since.Txid = s.first
		}
	}
	if until != nil && s.last < to {
		s.until = r.planChange(ctx, until)
	}
	return s, nil
}

// reproduces reports whether the run's plan computes the same results as the plan with the given hash. It returns true
// for an unknown hash. Every plan is stored before it runs a batch, so such an entry is suspect, and replaying it
// reveals the difference.
func (r *run) reproduces(ctx context.Context, sum uint64) bool {
	if sum == r.sum || r.o.AnyPlan {
		return true
	}
	same, known := r.same[sum]
	if !known {
		was, ok := r.definition(ctx, sum)
		same = !ok || plandiff.SameResults(was, definition.Of(r.plan)) && !addsTotal(was, r.plan)
		r.same[sum] = same
	}
	return same
}

// addsTotal reports whether a plan has an aggregate without groups that an earlier definition lacks. It writes its row
// even without input, so it would change the batches from before its source was added.
func addsTotal(was plan.Definition, is *plan.Plan) bool {
	return slices.ContainsFunc(is.Exchanges, func(e *plan.Exchange) bool {
		return e.Total != nil && was.State(e.Rows().Schema.Name) == nil
	})
}

// planChange describes a change of the plan. e is either the migration that made the change, or a batch of the other
// plan.
func (r *run) planChange(ctx context.Context, e *txstate.Entry) *PlanChange {
	switch {
	case len(e.Migrated) > 0 && r.plan.InSQL:
		return &PlanChange{Txid: e.Txid, What: plandiff.WithoutInternals(e.Migrated)}
	case len(e.Migrated) > 0:
		return &PlanChange{Txid: e.Txid, What: e.Migrated}
	}
	return &PlanChange{Txid: e.Txid, What: r.differences(ctx, e.Plan)}
}

// shownDifferences limits how many differences between two plans are reported.
const shownDifferences = 5

// definition returns the definition of the stored plan with the given hash.
func (r *run) definition(ctx context.Context, sum uint64) (d plan.Definition, ok bool) {
	p, ok, err := r.o.Store.PlanWith(ctx, sum)
	if err != nil || !ok {
		return d, false
	}
	d, err = definition.Decode(p.Definition)
	return d, err == nil
}

// differences lists how the stored plan with the given hash differs from the run's plan. It returns nil if the store
// does not have that plan.
func (r *run) differences(ctx context.Context, sum uint64) []string {
	was, ok := r.definition(ctx, sum)
	if !ok || sum == r.sum {
		return nil
	}
	var all []string
	is := definition.Of(r.plan)
	for _, d := range (plandiff.Wording{Was: &was, Is: &is}).Differences(plandiff.Compare(was, is)) {
		d.Means = ""
		all = append(all, d.String())
	}
	if len(all) == 0 { // otherwise the flows would mostly repeat those differences
		for _, d := range plandiff.CompareFlows(was, is) {
			all = append(all, d.Name+": "+d.Aspect)
		}
	}
	return all[:min(len(all), shownDifferences)]
}

func (r *run) otherPlanError(ctx context.Context, e *txstate.Entry, what string) error {
	if all := r.differences(ctx, e.Plan); len(all) > 0 {
		what += ": " + strings.Join(all, "; ")
	}
	remedy := "replay it with the pipeline as it was then"
	if upgrade.IsEarlier(e.Semantics) {
		remedy = "an earlier release recorded it, and may have planned the same pipeline differently: " +
			"replay it with the release and the pipeline as they were then"
	}
	err := batch.NewError(batch.Permanent, batch.CodePlanChanged, "replay", errors.New(what), remedy)
	err.Txid = e.Txid
	return err
}

// start decides where the replay begins and ends. If it cannot begin at txid 1, start restores a base snapshot or a
// savepoint. asked means that the caller has requested a specific last txid.
func (r *run) start(ctx context.Context, asked bool) error {
	if r.o.To == 0 {
		return nil
	}
	s, err := r.stretch(ctx, r.o.To, !asked)
	if err != nil {
		return err
	}
	if s.held == 0 && !r.o.Base { // all of it has been trimmed
		r.first, _ = r.o.Store.Ledger()
		return r.noBeginning()
	}
	r.o.To = s.last
	r.since = s.since
	r.until = s.until
	if r.o.From > r.o.To && s.first <= s.last {
		return usage("txid %d was made by another pipeline than this, whose last is %d", r.o.From, r.o.To)
	}
	r.first = max(s.first, s.held)
	if r.o.Base || r.first <= 1 {
		return nil
	}
	bases, err := r.bases(r.o.To)
	if err != nil {
		return err
	}
	upTo := r.o.To
	if r.o.From > 1 {
		upTo = r.o.From - 1
	}
	// Begin at the oldest intact snapshot, because that verifies the most batches. Prefer a base snapshot to a
	// savepoint of the same txid, because it is local.
	from := max(r.first-1, s.held) // a savepoint's ledger entry is needed to check its history
	var damaged error
	for _, b := range bases {
		if b.Txid > upTo {
			break
		}
		if ok, err := r.beginAtSavepoint(ctx, from, b.Txid-1); ok || err != nil {
			return err
		}
		err := r.beginAt(ctx, b)
		if batch.CodeOf(err) != batch.CodeStoreDamaged {
			return err
		}
		r.o.Logger.Warn("a base snapshot is unusable", "error", err)
		damaged = errors.Join(damaged, err, os.RemoveAll(r.o.Dir))
		from = max(from, b.Txid)
	}
	if ok, err := r.beginAtSavepoint(ctx, from, upTo); ok || err != nil {
		return err
	}
	if damaged != nil {
		return damaged
	}
	return r.noBeginning()
}

// beginAtSavepoint restores the oldest savepoint in a range of txids as the replay's starting point. ok is false if
// there is none.
func (r *run) beginAtSavepoint(ctx context.Context, from, to batch.Txid) (ok bool, err error) {
	if r.o.Savepoint == nil || from > to {
		return false, nil
	}
	r.o.Base, err = r.o.Savepoint(ctx, from, to, r.o.Dir)
	return r.o.Base, err
}

// bases returns the base snapshots up to a txid at which the replay can begin, oldest first.
func (r *run) bases(upTo batch.Txid) ([]pebblestate.Base, error) {
	all, err := r.o.Store.Bases()
	return slices.DeleteFunc(all, func(b pebblestate.Base) bool { return b.Txid+1 < r.first || b.Txid > upTo }), err
}

// beginAt restores a base snapshot as the replay's starting point.
func (r *run) beginAt(ctx context.Context, b pebblestate.Base) error {
	_, err := r.o.Store.RestoreBase(ctx, b.Txid, r.o.Dir)
	r.o.Base = err == nil
	if r.o.Base {
		r.begun = b.Txid
	}
	return err
}

// corruptFile is the cause of an error of package pebblestate about a corrupt file or directory.
type corruptFile interface {
	error
	CorruptPath() string
}

// inBase rewrites an error about a corrupt file in the replay's copy of a base snapshot, so that it names the base
// snapshot. It returns other errors unchanged.
func (r *run) inBase(err error) error {
	e, ok := errors.AsType[*batch.Error](err)
	file, located := errors.AsType[corruptFile](err)
	if r.begun == 0 || !ok || !located || !strings.HasPrefix(file.CorruptPath(), r.o.Dir) {
		return err
	}
	return batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "replay", fmt.Errorf("the base snapshot of txid %d, where the replay began: %w", r.begun, e.Err),
		"remove "+pebblestate.BasePath(r.begun)+" in the data directory: the store itself is intact, and needs it only for replays")
}

// beginBefore chooses the latest starting point from which the replay still runs the batch r.o.To.
func (r *run) beginBefore(ctx context.Context) error {
	s, err := r.stretch(ctx, r.o.To, false)
	if err != nil {
		return err
	}
	r.since, r.first = s.since, max(s.first, s.held)
	if r.o.Base {
		return nil
	}
	bases, err := r.bases(r.o.To - 1)
	switch {
	case err != nil:
		return err
	case len(bases) > 0:
		return r.beginAt(ctx, bases[len(bases)-1])
	case r.first > 1:
		return r.noBeginning()
	}
	return nil
}

// noBeginning returns the error that explains why the replay has no starting point.
func (r *run) noBeginning() error {
	bases, err := r.bases(r.last)
	if err != nil {
		return err
	}
	have := "and there is no base snapshot to begin at"
	if r.o.Savepoint != nil {
		have = "and there is neither a base snapshot nor a savepoint to begin at"
	}
	if len(bases) > 0 {
		have = fmt.Sprintf("and the oldest base snapshot is at txid %d", bases[0].Txid)
	}
	if r.since != nil {
		err := batch.NewError(batch.Permanent, batch.CodePlanChanged, "replay", fmt.Errorf("%s, %s", r.since, have),
			"replay earlier batches with the pipeline as it was then; later ones need a savepoint to begin at")
		err.Txid = r.since.Txid
		return err
	}
	remedy := remedyTrimmed
	if len(bases) > 0 {
		remedy = phrase.Of("ask for txid %d or a later one, %s", bases[0].Txid+1, remedy)
	}
	return phrase.NewError(batch.Permanent, batch.CodeUnreplayable, "replay",
		fmt.Errorf("the ledger begins at txid %d, as earlier entries have been trimmed, %s", r.first, have), remedy)
}
