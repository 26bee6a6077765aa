package compute

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// cutoffsState is the state that stores plan.Cutoffs.
const cutoffsState = "_cutoffs"

// CutoffsSchema describes the state _cutoffs.
func CutoffsSchema() state.Schema {
	return state.Schema{Name: cutoffsState, Kind: "opaque", Key: []state.Column{{Name: "state", Type: "string"}}}
}

// TrimmedState is a state that has a cutoff.
type TrimmedState struct {
	*plan.State
	// delayed keeps the cutoff one batch behind the watermarks. The windows and timers that a batch's watermarks make due
	// emit their results only in the next batch, and must still find their versions then.
	delayed bool
}

// trimmedStates returns the states that have a cutoff.
func trimmedStates(p *plan.Plan) (all []TrimmedState) {
	for _, e := range p.Exchanges {
		switch st := e.OwnState(); {
		case st == nil:
		case st.Lags:
			all = append(all, TrimmedState{State: st})
		case st.AsOf != nil && st.AsOf.Keep > 0:
			all = append(all, TrimmedState{st, hasDelayedReader(p, st.AsOf.Table)})
		}
	}
	return all
}

// hasDelayedReader reports whether a lookup in a table with the given sources may get rows that an earlier operator has
// held back for the watermark.
func hasDelayedReader(p *plan.Plan, table []int) bool {
	awaited := make([]bool, len(p.Sources))
	isAwaited := func(source int) bool { return awaited[source] }
	for _, e := range p.Exchanges {
		st := e.OwnState()
		if st == nil {
			continue
		}
		if st.AsOf != nil {
			if _, isLookup := e.NewOperator().(plan.Waiting); !isLookup {
				continue
			}
			if slices.Equal(st.AsOf.Table, table) && slices.ContainsFunc(st.AsOf.Readers, isAwaited) {
				return true
			}
		}
		for _, source := range st.TimeSources {
			awaited[source] = true
		}
	}
	return false
}

// loadCutoffs returns the cutoffs of the program's trimmed states, and of those that withhold incomplete results.
func (p *Program) loadCutoffs(ctx context.Context, db Store) (plan.Cutoffs, error) {
	used := map[string]bool{}
	for _, st := range p.Trimmed {
		used[st.Schema.Name] = true
	}
	for _, e := range p.plan.Exchanges {
		if e.CanWithhold() {
			used[e.Rows().Schema.Name] = true
		}
	}
	if len(used) == 0 {
		return p.plan.WindowCutoffs, nil
	}
	cutoffs, err := StoredCutoffs(ctx, db)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(cutoffs, func(name string, _ int64) bool { return !used[name] })
	maps.Copy(cutoffs, p.plan.WindowCutoffs)
	return cutoffs, nil
}

// CutoffRow returns the row of _cutoffs for a state.
func CutoffRow(name string, cutoff int64) (key, row []byte) {
	return value.AppendKeyString(nil, name), enc.AppendVarint(nil, cutoff)
}

// StoredCutoffs reads the state _cutoffs.
func StoredCutoffs(ctx context.Context, db Store) (plan.Cutoffs, error) {
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	cutoffs := plan.Cutoffs{}
	for row, err := range snap.Scan(ctx, cutoffsState, nil, nil) {
		if err != nil {
			return nil, err
		}
		name, _, err := value.DecodeKey(row.Key)
		r := enc.NewReader(row.Value)
		cutoff := r.Varint()
		if err := cmp.Or(err, r.Err()); err != nil {
			return nil, phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "open",
				phrase.Errorf("%s, key %x: %w", phrase.State(cutoffsState), row.Key, err), remedy.Restore)
		}
		cutoffs[name.Str()] = cutoff
	}
	return cutoffs, nil
}

// cutoffsIn returns the cutoffs that apply to a batch. before holds what the previous batch left. Its cutoffs say only
// how far that batch may have trimmed, so an edit can still make a state delayed.
func (p *Program) cutoffsIn(before *watermark.Times) plan.Cutoffs {
	if len(p.Trimmed) == 0 {
		return before.Cutoffs
	}
	cutoffs := maps.Clone(before.Cutoffs)
	for _, st := range p.Trimmed {
		if _, stored := cutoffs[st.Schema.Name]; stored && st.AsOf != nil && !st.delayed {
			cutoffs[st.Schema.Name] = cutoffs.Next(st.Schema.Name, st.AsOf, before.Marks)
		}
	}
	return cutoffs
}

// withoutTrimmed returns a copy of the cutoffs that only a migration changes.
func (p *Program) withoutTrimmed(all plan.Cutoffs) plan.Cutoffs {
	rest := plan.Cutoffs{}
	maps.Copy(rest, all)
	for _, st := range p.Trimmed {
		delete(rest, st.Schema.Name)
	}
	return rest
}

// cutoffsOf returns the cutoff of a state during a batch, and the one that the batch leaves.
func (p *Program) cutoffsOf(st *plan.State, before *watermark.Times) (during, after int64) {
	if st.Withholds {
		if cutoff, isCut := before.Cutoffs[st.Schema.Name]; isCut {
			return cutoff, cutoff
		}
	}
	if st.AsOf == nil {
		return txstate.NoTime, txstate.NoTime
	}
	cutoffs := p.cutoffsIn(before)
	during = cutoffs.Of(st.Schema.Name, st.AsOf, before.Marks)
	return during, cutoffs.Next(st.Schema.Name, st.AsOf, before.Marks)
}

// withCutoffs returns the times that a batch leaves, completed with its cutoffs.
func (p *Program) withCutoffs(before, after *watermark.Times) *watermark.Times {
	if len(p.Trimmed) == 0 {
		return after
	}
	complete := *after
	complete.Cutoffs = p.withoutTrimmed(before.Cutoffs)
	for _, st := range p.Trimmed {
		switch {
		case st.AsOf != nil:
			complete.Cutoffs[st.Schema.Name] = before.Cutoffs.Next(st.Schema.Name, st.AsOf, before.Marks)
		case st.Lag > 0: // without a lag the clock is the watermark, so nothing is stored
			complete.Cutoffs[st.Schema.Name] = before.Clock(st.State)
		}
	}
	return &complete
}

// assembleCutoffs writes the cutoffs that the batch has changed.
func (p *Program) assembleCutoffs(res *Result, before *watermark.Times) {
	var rows rowLog
	for _, st := range p.Trimmed {
		was, had := before.Cutoffs[st.Schema.Name]
		now, has := res.Carry.Times.Cutoffs[st.Schema.Name]
		if had == has && was == now {
			continue
		}
		key, row := CutoffRow(st.Schema.Name, now)
		if !has {
			row = nil
		}
		rows.put(p.Shards, key, row)
	}
	if rows != nil {
		res.add(writeSetOf(cutoffsState, rows.lastWrites()))
	}
}
