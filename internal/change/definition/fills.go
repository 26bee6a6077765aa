package definition

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/change/changeplan"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/txstate"
)

// This file gathers what package fillplan needs to know about a change.

// Survey returns what the replay of a draft plan would not reproduce. It may contact the sources.
type Survey func(c *Change, r *plandiff.Resolution, d plandiff.Decisions, draft *fillplan.Plan) ([]fillplan.Loss, error)

// Fills returns how the states of a resolution are filled. d are the decisions that it resolves.
func (c *Change) Fills(r *plandiff.Resolution, d plandiff.Decisions) (*fillplan.Plan, error) {
	q := c.request(r, d)
	draft := fillplan.Choose(q)
	if !draft.NeedsInput() || c.Survey == nil {
		return draft, nil
	}
	losses, err := c.Survey(c, r, d, draft)
	q.Losses = append(q.Losses, losses...)
	return fillplan.Choose(q), err
}

// DraftFills is Fills without the survey.
func (c *Change) DraftFills(r *plandiff.Resolution, d plandiff.Decisions) *fillplan.Plan {
	return fillplan.Choose(c.request(r, d))
}

// expectedFills is Fills for a choice between decisions. If the survey fails, the migration itself reports that.
func (c *Change) expectedFills(r *plandiff.Resolution, d plandiff.Decisions) *fillplan.Plan {
	fills, _ := c.Fills(r, d)
	return fills
}

func (c *Change) request(r *plandiff.Resolution, d plandiff.Decisions) fillplan.Request {
	if len(r.Filled) == 0 {
		return fillplan.Request{}
	}
	is := new(Of(c.Plan)) // a remedy can be for another plan than that of c.Is
	is.Successors = c.Is.Successors
	q := fillplan.Request{
		Is: is, Filled: r.Filled, HasRows: c.hasRows(r), Empty: emptyOperators(is, d.StartEmpty),
		FromInput: d.FromInput, Retimed: r.Retimed,
	}
	if c.Plan.RowFiller != nil {
		q.Operators = c.Plan.RowFiller.Operators()
	}
	q.WholeWindows = c.wholeWindows(is, r)
	for _, o := range q.Operators {
		if c.needsOnlyRetained(is, o, q.WholeWindows) {
			q.Recent = append(q.Recent, o.Name)
		}
	}
	for _, e := range c.Plan.Exchanges {
		if lookup, ok := e.Kind.(*plan.Lookup); ok && lookup.Call == nil {
			q.LookedUp = append(q.LookedUp, is.Roles.Owner(lookup.State))
		}
	}
	for _, s := range c.Plan.Sources {
		if s.LoadFirst || plandiff.IsTable(is, s.ID) {
			q.Tables = append(q.Tables, s.ID)
		}
	}
	if !d.FromInput {
		q.Corrected = c.correctableTables(r)
	}
	if c.Trimmed {
		q.Losses = []fillplan.Loss{changeplan.TrimmedLedger}
	}
	q.Unread = c.unreadSources(r)
	return q
}

// needsOnlyRetained reports whether an operator belongs to fillplan.Request.Recent. A view that has kept all its windows
// so far does not, because it may have their only copy. The destination of a sink keeps them in any case.
// whole names the states that have dropped no window.
func (c *Change) needsOnlyRetained(is *plan.Definition, o plan.FillOperator, whole []string) bool {
	if copied := c.Was.Companion(o.Name, plan.RoleInputs); o.ReadsSessions && copied != nil && !is.Roles.Is(o.Name, plan.RoleSink) {
		// Nothing records that a session was dropped, but the view shows it if it selects the same ones as before.
		return slices.ContainsFunc(is.Successors, func(s plan.Successor) bool {
			isSame := s.Query == o.Name && s.States == nil && s.Input.Steps == s.OldInput.Steps && len(s.OldInput.Updaters) == 1
			return isSame && c.history.sessions.HasAllOf(s.OldInput.Updaters[0], copied.Schema.Name)
		})
	}
	mayLackWindows := func(producer string) bool { return !slices.Contains(whole, producer) }
	if own := is.State(o.Name); own != nil && own.KeepsWindows && slices.ContainsFunc(o.Rows, mayLackWindows) {
		return false
	}
	return o.Forgets && (plandiff.Forgets(&c.Was, o.Name) || is.Roles.Is(o.Name, plan.RoleSink) || !Holds(c.Stored)(o.Name))
}

// hasRows returns fillplan.Request.HasRows.
func (c *Change) hasRows(r *plandiff.Resolution) func(name string) bool {
	holds := Holds(c.Stored)
	renames := len(r.Renames()) > 0
	return func(name string) bool {
		old := r.OldName(name)
		if renames && slices.Contains(c.history.unconverted, old) { // it is converted only after the fill
			return false
		}
		return r.Keeps(name) || r.Unread(name) || holds(old)
	}
}

// emptyOperators returns the states that the user has named, with their parts and the operators that hold their rows.
func emptyOperators(is *plan.Definition, named []string) (all []string) {
	for _, name := range slices.Concat(named, plandiff.PartsOf(is, named)) {
		if is.State(name) == nil {
			name = relname.Canonical(name)
		}
		if s := is.Sink(name); s != nil {
			all = append(all, is.SinkOperators[name]...)
			name = s.State
		}
		if s := is.State(name); s != nil {
			all = append(append(all, is.Roles.Owner(name)), s.Joins...)
		}
	}
	return all
}

func (c *Change) unreadSources(r *plandiff.Resolution) (unread []string) {
	for _, s := range c.Plan.Sources {
		resumes := s.Received == nil && c.history.read[s.ID]
		if r.OldSource(s.ID) == s.ID && !resumes && sourceIn(&c.Was, s.ID).Name == "" {
			unread = append(unread, s.ID)
		}
	}
	return unread
}

// history is what a store says about its batches.
type history struct {
	first, last time.Time       // the timestamps of the ledger's first entry and of its last
	read        map[string]bool // the sources that a batch has read
	unconverted []string        // the states that have the format of an earlier release
	sessions    *compute.StoredSessions
}

// readHistory sets c.history.
func (c *Change) readHistory(f *Facts) error {
	c.history = history{last: f.Head.Time, read: readSources(f.Head.Positions), unconverted: f.unconverted}
	c.history.sessions = compute.NewStoredSessions(f.ctx, f.db.Snapshot)
	for e, err := range f.db.Store().Entries(f.ctx, f.First, f.First) {
		c.history.first = e.Time
		return err
	}
	return nil
}

func readSources(positions []txstate.SavedPosition) map[string]bool {
	read := map[string]bool{}
	for _, at := range positions {
		if at.Topic != "" && at.Txid > 0 {
			read[at.Source] = true
		}
	}
	return read
}

// StaleReaders names the states that will hold results of the rows which a state had before its conversion or fill.
func (c *Change) StaleReaders(r *plandiff.Resolution, converted string) []string {
	if c.Plan.RowFiller == nil {
		return nil
	}
	return fillplan.StaleReaders(c.Plan.RowFiller.Operators(), converted, r.Keeps)
}

// correctableTables names the misread tables that a resolution fills, and that can be corrected from their own rows.
func (c *Change) correctableTables(r *plandiff.Resolution) (tables []string) {
	if len(r.Renames())+len(r.Retimed) > 0 {
		return nil
	}
	for _, m := range c.Misread() {
		changed := func(d plandiff.Difference) bool {
			return r.Roles.Owner(d.Name) == m.Name && d.Need != plandiff.Nothing && !d.IsOfUpgrade
		}
		if slices.Contains(r.Filled, m.Name) && !slices.ContainsFunc(r.Differences, changed) {
			tables = append(tables, m.Name)
		}
	}
	return tables
}
