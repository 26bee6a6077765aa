package exec

import (
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/align"
	"github.com/tridentd/tridentd/txstate"
)

// Aligner connects the planner to the groups that end batches at the commits of a source database: see package align.
type Aligner struct{ *planner }

func (p *planner) aligner() Aligner { return Aligner{p} }

// transactionBatches limits the size of one source transaction, as a multiple of the limit on bytes in flight.
const transactionBatches = 8

// tableMark is the position whose Identity names the nth database table that a source has had events of. For a
// source of commits, it names a server.
func tableMark(source string, n int) batch.Partition {
	return batch.Partition{Source: source, Number: int32(-1 - n)}
}

// beginAligning creates the groups.
func (p Aligner) beginAligning(saved []txstate.SavedPosition) {
	tables := map[string][]string{}
	for _, at := range saved {
		if isMarker(at.Partition) && at.Number < 0 {
			tables[at.Source] = append(tables[at.Source], at.Identity)
		}
	}
	for _, t := range p.plan.Transactions {
		p.groups = append(p.groups, align.NewGroup(align.Config{
			Transactions: t, Emitters: p.sources.emitters, Cursor: p.cursorOf, Tables: tables, Logger: p.log,
			MaxBytes: transactionBatches * p.maxBytes(), Speller: p.plan.Speller(),
			Learn: func(ctx context.Context, source string, n int, table string) error {
				mark := batch.Position{Partition: tableMark(source, n), Identity: table, LeaderEpoch: batch.NoEpoch}
				if _, saved := p.line.position(mark.Partition); saved { // by a write that has reported failure
					return nil
				}
				return p.db().Store().Admit(ctx, []batch.Position{mark})
			},
		}))
	}
}

// cursorOf returns where the next range of a partition starts. It returns batch.NoOffset for an archived one, which makes
// a group that still has that partition stale.
func (p *planner) cursorOf(part batch.Partition) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.cursors[part]; c != nil {
		return c.next
	}
	return batch.NoOffset
}

func (p Aligner) isAligned(source string) bool {
	return slices.ContainsFunc(p.groups, func(g *align.Group) bool { return g.Has(source) })
}

// resetGroups resets the groups that are stale, and reports whether it could. That needs the commits of all earlier
// batches, so it waits for those in flight.
func (p Aligner) resetGroups(ctx context.Context) (bool, error) {
	for i, g := range p.groups {
		g.LeaveOut(p.holds.now().IsPaused)
		if !g.Stale() {
			continue
		}
		if _, flying := p.line.state(); flying > 0 {
			return false, nil
		}
		if err := g.Reset(p.appliedCommits(ctx, p.plan.Transactions[i].Commits)); err != nil {
			return false, err
		}
	}
	return true, nil
}

func (p Aligner) appliedCommits(ctx context.Context, source string) iter.Seq2[cdc.AppliedCommit, error] {
	return func(yield func(cdc.AppliedCommit, error) bool) {
		snap, err := p.db().Snapshot()
		if err != nil {
			yield(cdc.AppliedCommit{}, err)
			return
		}
		defer snap.Close() //nolint:errcheck // it only reads
		prefix := cdc.CommitsOf(source)
		for row, err := range snap.Scan(ctx, plan.TransactionsState, prefix, enc.PrefixEnd(prefix)) {
			var c cdc.AppliedCommit
			if err == nil {
				c, err = cdc.ReadAppliedCommit(row.Key, row.Value)
			}
			if !yield(c, err) {
				return
			}
		}
	}
}

// chooseAligned adds the ranges of the groups to a batch.
func (p Aligner) chooseAligned(ctx context.Context, b *batch.Batch, limit emitter.Limit) error {
	for _, g := range p.groups {
		if !slices.ContainsFunc(p.plan.Sources, func(s *plan.Source) bool { return g.Has(s.ID) && !p.waitsForLoading(s.ID) }) {
			continue
		}
		ranges, err := g.Choose(ctx, limit, b.Time)
		if err != nil {
			return err
		}
		if g.FoundServer() {
			p.sources.signal()
		}
		for _, r := range ranges {
			p.active[p.program.SourceAt[r.Source]]++
		}
		b.Ranges = append(b.Ranges, ranges...)
		if len(ranges) == 0 && p.cfg.Hooks.OnWaiting != nil {
			p.cfg.Hooks.OnWaiting()
		}
	}
	return nil
}

// reachable returns the offsets at which a bounded run stops. It does not wait for the rest of a source transaction.
func (p Aligner) reachable(ends map[batch.Partition]int64) map[batch.Partition]int64 {
	for _, g := range p.groups {
		ends = g.Reachable(ends)
	}
	return ends
}

// timeoutDue returns the earliest of at and the due times of the groups. The zero time means that nothing is due.
func (p Aligner) timeoutDue(at time.Time) time.Time {
	for _, g := range p.groups {
		if t := g.Due(); !t.IsZero() && (at.IsZero() || t.Before(at)) {
			at = t.Add(time.Millisecond - 1).Truncate(time.Millisecond)
		}
	}
	return at
}

// usualWait is for how long a source transaction may be incomplete before the status reports it.
const usualWait = time.Second

// WhyWaiting returns why a partition's records have not been planned for some time, or nil.
func (p Aligner) WhyWaiting(part batch.Partition) error {
	for _, g := range p.groups {
		if reason, since := g.Waits(); reason != "" && g.Holds(part) && p.cfg.Now().Sub(since) >= usualWait {
			return errors.New(reason)
		}
	}
	return nil
}

// WarnOfIncomplete logs the source transactions that a bounded run leaves for a later one.
func (p Aligner) WarnOfIncomplete() {
	for _, g := range p.groups {
		if reason, _ := g.Waits(); reason != "" {
			p.log.Warn("some records are left for the next run, which " + reason)
		}
	}
}
