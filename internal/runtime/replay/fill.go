package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Filling describes how a pipeline differs from the one that wrote the ledger. The public type Refilling documents
// the fields.
type Filling struct {
	Sources, States map[string]string
	Drop            []string
	Retimed         []string
	FromInput       bool
	Note            func(text string)
}

// Fill reruns the whole ledger of o.Store with a possibly changed pipeline, into a new store in o.Dir. The new states
// hold what they would if that pipeline had run from the beginning, with the original batch boundaries, timestamps and
// seeds. The input must match the recording; the results are not compared.
//
// Removed sources are skipped, and no batch reads sources that were added.
func Fill(ctx context.Context, p *plan.Plan, o Options, how Filling) error {
	f, err := NewFiller(ctx, p, o, Scope{}, how)
	if err != nil {
		return err
	}
	db, err := f.r.openStore(ctx)
	if err != nil {
		return err
	}
	return errors.Join(f.Finish(ctx, db, nil), db.Close())
}

// Filler is a Fill in several rounds, into a store that the caller provides. Unless Filling.FromInput is set, batches
// may commit to Options.Store until the last round.
type Filler struct {
	// Unpaced lists the sources whose watermarks may pass those of the store: see pace. Set it before the first round.
	Unpaced []string
	// AcceptsLate lets a row be late, and a table get a late version, under any settings.
	AcceptsLate bool

	r    *run
	how  Filling
	done batch.Txid // the last entry that has been rerun

	ordered []*plan.Source // see orderedSources
	checked batch.Txid     // the last entry that checkOrder has seen
	settled map[string]int // by source: the number of its partitions when checkOrder found their order settled
}

// Scope names the sources and exchanges that a fill treats specially.
type Scope struct {
	Skipped []string // they get no records
	Early   []string // with Filling.FromInput, all their records come before those of the ledger
	// Corrected names the exchanges that an upgrade computes again. They may keep the order that their stored rows have had.
	Corrected []string
}

// NewFiller reads the ledger, and refuses batches whose order would give wrong results. It reruns nothing yet.
func NewFiller(ctx context.Context, p *plan.Plan, o Options, scope Scope, how Filling) (_ *Filler, err error) {
	r := newRun(p, o)
	r.skippedSources = scope.Skipped
	if err := r.chooseRange(ctx); err != nil {
		return nil, err
	}
	r.plan.Ledger.Changes, r.allCopies = false, true
	r.first, _ = o.Store.Ledger()
	r.first = max(r.first, 1)
	if r.first > 1 && !how.FromInput {
		return nil, batch.NewError(batch.Permanent, batch.CodeUnreplayable, "replay",
			fmt.Errorf("the ledger begins at txid %d: txids 1 to %d have been trimmed, so their input isn't known any more", r.first, r.first-1),
			"let the state begin empty, or keep a longer ledger")
	}
	if err := r.prepare(ctx, &how, scope.Early); err != nil {
		return nil, err
	}
	f := &Filler{r: r, how: how, done: r.first - 1, ordered: r.orderedSources(scope), settled: map[string]int{}}
	if err := f.checkOrder(ctx); err != nil {
		return nil, err
	}
	if r.plan, err = r.withFirstCopies(ctx); err != nil {
		return nil, err
	}
	return f, nil
}

// Advance reruns the batches that have committed since the last round into db, which is the same in each round. clocks
// is exec.Overrides.Clocks.
func (f *Filler) Advance(ctx context.Context, db *pebblestate.DB, clocks map[string]int64) error {
	if err := f.follow(ctx); err != nil {
		return err
	}
	last := f.r.last
	if p := f.r.pace; p != nil { // later entries must wait: the pace would cap the watermarks that the next round needs
		last = p.setBy
	}
	if last <= f.done {
		return nil
	}
	return f.rerun(ctx, db, clocks, last)
}

// Finish is Advance for the last round.
func (f *Filler) Finish(ctx context.Context, db *pebblestate.DB, clocks map[string]int64) error {
	if err := f.follow(ctx); err != nil {
		return err
	}
	if err := f.checkOrder(ctx); err != nil || f.r.last == f.done {
		return err
	}
	if p := f.r.pace; p != nil {
		p.finishes = true
	}
	return f.rerun(ctx, db, clocks, f.r.last)
}

func (f *Filler) rerun(ctx context.Context, db *pebblestate.DB, clocks map[string]int64, last batch.Txid) error {
	f.r.clocks = clocks
	f.r.stopsAtLate = !f.AcceptsLate
	_, err := f.r.drive(ctx, db, f.done+1, last, last+1)
	f.done = last
	return err
}

// follow reads the entries that the ledger has gained.
func (f *Filler) follow(ctx context.Context) (err error) {
	r := f.r
	_, last := r.o.Store.Ledger()
	for e, err := range r.entries(ctx, r.last+1, last) {
		if err != nil {
			return err
		}
		r.outline.take(&e, last+1)
	}
	r.last = last
	r.pace, err = r.paceOf(ctx, slices.Concat(f.how.Retimed, f.Unpaced), r.sourceName)
	return err
}

// era is a part of a ledger in which the sources had the same names.
type era struct {
	end batch.Txid        // the migration that renames sources after this era; 0 for the last era
	now map[string]string // the current name of each source that has since been renamed
}

// followRenames sets r.sourceName. renamed is as Filling.Sources.
func (r *run) followRenames(ctx context.Context, renamed map[string]string) error {
	var eras []era // the last one first
	var migrations []txstate.Entry
	for e, err := range r.entries(ctx, r.first, r.last) {
		if err != nil {
			return err
		}
		if len(migrationOf(e.Migrated).Sources) > 0 {
			migrations = append(migrations, e)
		}
	}
	now := maps.Clone(renamed)
	for _, m := range slices.Backward(migrations) {
		eras = append(eras, era{now: now})
		before := maps.Clone(now)
		if before == nil {
			before = map[string]string{}
		}
		for old, to := range migrationOf(m.Migrated).Sources { // order: the names are independent
			before[old] = to
			if later, ok := now[to]; ok {
				before[old] = later
			}
		}
		now = before
	}
	eras = append(eras, era{now: now})
	slices.Reverse(eras)
	for i := range migrations {
		eras[i].end = migrations[i].Txid
	}
	r.sourceName = func(txid batch.Txid, source string) string {
		i := slices.IndexFunc(eras, func(a era) bool { return a.end == 0 || txid < a.end })
		return cmp.Or(eras[i].now[source], source)
	}
	return nil
}

// prepare reads the whole ledger, to collect what the fill must know before it starts. It also sets r.translate,
// which adapts each entry to the names, sources and static tables of the run's plan.
func (r *run) prepare(ctx context.Context, how *Filling, early []string) error {
	if err := r.followRenames(ctx, how.Sources); err != nil {
		return err
	}
	var first batch.Txid
	var renames stateRenames
	var allImports imports
	used := map[string]batch.Txid{} // static tables, by name: the first batch that used it
	for e, err := range r.entries(ctx, r.first, r.last) {
		if err != nil {
			return err
		}
		if err := r.followImports(ctx, &allImports, &e); err != nil {
			return err
		}
		renames.follow(&e)
		if !e.Reset && (e.Plan != r.sum || upgrade.IsEarlier(e.Semantics)) {
			r.hasBatchesOfOtherPlan = true
		}
		if first == 0 && !e.Reset {
			first = e.Txid
		}
		for _, v := range e.Statics {
			if used[v.Name] == 0 {
				used[v.Name] = e.Txid
			}
		}
	}
	r.tables = map[string]pebblestate.StaticTable{}
	allImports.follow(how)
	renames.finish(how.States)
	imported, err := r.loadImports(ctx, allImports)
	if err != nil {
		return err
	}
	if r.first > 1 { // the ledger is trimmed, so the first batch is synthetic
		first, used = r.first-1, nil
	}
	fresh, err := r.newTables(ctx, first, used)
	if err != nil {
		return err
	}
	r.translate = func(e *txstate.Entry) {
		r.translateEntry(e, func(source string) string { return r.sourceName(e.Txid, source) })
		isRetimed := func(a batch.Advance) bool { return slices.Contains(how.Retimed, a.Source) }
		e.Drain = slices.DeleteFunc(e.Drain, isRetimed)
		e.Advanced = slices.DeleteFunc(e.Advanced, isRetimed)
		e.Deleted, _ = renames.repeat(r.plan, e) // see Deletions
		e.Statics = append(e.Statics, imported[e.Txid]...)
		if e.Txid == first {
			e.Statics = append(e.Statics, fresh...)
		}
	}
	if how.FromInput {
		if r.input, err = r.survey(ctx, how, fresh, early); err != nil {
			return err
		}
	}
	for e, err := range r.filledEntries(ctx) {
		if err != nil {
			return err
		}
		r.outline.take(&e, r.last+1)
	}
	return nil
}

// migrationOf returns what a migration has renamed and dropped.
func migrationOf(migrated []string) *Filling {
	m := &Filling{Sources: map[string]string{}, States: map[string]string{}}
	for _, s := range plandiff.DecodeSteps(migrated) {
		switch s.Action {
		case plandiff.ActionDrop:
			m.Drop = append(m.Drop, s.Name)
		case plandiff.ActionRenameSource:
			m.Sources[s.Old] = s.Name
		case plandiff.ActionRename:
			m.States[s.Old] = s.Name
		}
	}
	return m
}

func (r *run) translateEntry(e *txstate.Entry, name func(string) string) {
	has := func(source string) bool {
		declared := slices.ContainsFunc(r.plan.Sources, func(s *plan.Source) bool { return s.ID == source })
		return declared && !slices.Contains(r.skippedSources, source)
	}
	e.Ranges = slices.DeleteFunc(e.Ranges, func(g txstate.RangeEntry) bool { return !has(name(g.Source)) })
	for i := range e.Ranges {
		e.Ranges[i].Source = name(e.Ranges[i].Source)
	}
	sorting.Stable(e.Ranges, func(a, b txstate.RangeEntry) int { return a.Compare(b.Partition) })
	e.Idle = slices.DeleteFunc(e.Idle, func(p batch.Partition) bool { return !has(name(p.Source)) })
	for i := range e.Idle {
		e.Idle[i].Source = name(e.Idle[i].Source)
	}
	sorting.Stable(e.Idle, batch.Partition.Compare)
	e.Active = slices.DeleteFunc(e.Active, func(p batch.Partition) bool { return !has(name(p.Source)) })
	for i := range e.Active {
		e.Active[i].Source = name(e.Active[i].Source)
	}
	sorting.Stable(e.Active, batch.Partition.Compare)
	e.Joined = slices.DeleteFunc(e.Joined, func(p batch.Position) bool { return !has(name(p.Source)) })
	for i := range e.Joined {
		e.Joined[i].Source = name(e.Joined[i].Source)
	}
	sorting.Stable(e.Joined, func(a, b batch.Position) int { return a.Compare(b.Partition) })
	unread := r.unreadWatermarks(e, name)
	e.Watermarks = nil // they are recomputed
	if e.Reset {       // a batch keeps its version, which says how it was planned
		e.Semantics = txstate.CurrentSemantics
	}
	e.Skipped = slices.DeleteFunc(e.Skipped, func(at txstate.Location) bool { return !has(name(at.Partition.Source)) })
	for i := range e.Skipped {
		e.Skipped[i].Partition.Source = name(e.Skipped[i].Partition.Source)
	}
	e.HeldSinks = nil
	e.Suspensions = nil
	for i := range e.Drain {
		e.Drain[i].Source = name(e.Drain[i].Source)
	}
	e.Drain = slices.DeleteFunc(e.Drain, func(a batch.Advance) bool { return !has(a.Source) })
	for i := range e.Advanced {
		e.Advanced[i].Source = name(e.Advanced[i].Source)
	}
	// A fill without the option recovers the records that it has made late.
	e.Advanced = slices.DeleteFunc(e.Advanced, func(a batch.Advance) bool {
		advances := func(s *plan.Source) bool { return s.ID == a.Source && watermark.Advances(s) }
		return !has(a.Source) || !slices.ContainsFunc(r.plan.Sources, advances)
	})
	e.Advanced = append(e.Advanced, unread...)
	sorting.Stable(e.Advanced, func(a, b batch.Advance) int { return cmp.Compare(a.Source, b.Source) })
	for i := range e.HeldWatermarks {
		e.HeldWatermarks[i].Source = name(e.HeldWatermarks[i].Source)
	}
	for i := range e.HeldClocks {
		e.HeldClocks[i].Source = name(e.HeldClocks[i].Source)
	}
	e.Statics = slices.DeleteFunc(e.Statics, func(v txstate.StaticVersion) bool {
		return !slices.ContainsFunc(r.plan.Statics, func(s *plan.Static) bool { return s.Name == v.Name })
	})
}

// unreadWatermarks returns the watermarks that a batch has recorded for the skipped sources. The fill repeats them,
// because an idle source that it does read may follow them.
func (r *run) unreadWatermarks(e *txstate.Entry, name func(string) string) (all []batch.Advance) {
	for _, w := range e.Watermarks {
		if source := name(w.Source); !e.Reset && slices.Contains(r.skippedSources, source) {
			all = append(all, batch.Advance{Source: source, Time: w.Time})
		}
	}
	return all
}

// newTables reads the current content of the static tables that the first batch did not use, so that the fill's first
// batch can use them. used maps each table to the first batch that used it.
func (r *run) newTables(ctx context.Context, first batch.Txid, used map[string]batch.Txid) (fresh []txstate.StaticVersion, err error) {
	if first == 0 {
		return nil, nil
	}
	reader := exec.StaticReader{Logger: r.o.Logger, Ceiling: r.memory.Spill.Ceiling}
	for _, s := range r.plan.Statics {
		if at := used[s.Name]; at > 0 && at <= first {
			continue
		}
		t, err := reader.Read(ctx, s)
		if err != nil {
			return nil, fmt.Errorf("static table %s: %w", s.Name, err)
		}
		r.tables[s.Name] = t
		fresh = append(fresh, txstate.StaticVersion{Name: s.Name, Digest: t.Digest})
	}
	return fresh, nil
}

// table returns a version of a static table. It implements exec.Overrides.Tables.
func (r *run) table(ctx context.Context, name string, digest uint64) (pebblestate.StaticTable, bool, error) {
	if t, ok := r.tables[name]; ok && t.Digest == digest {
		return t, true, nil
	}
	return r.o.Store.StaticWith(ctx, name, digest)
}
