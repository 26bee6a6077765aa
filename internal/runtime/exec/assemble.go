package exec

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// result is a processed batch: everything that its commit writes and delivers.
type result struct {
	job     *job
	tasks   []task // in task order
	spans   []span // as Plan.Exchanges, then Plan.Persists
	writes         // with the write sets sorted by state
	counts  txstate.Counts
	outputs []*sink.Output // as Plan.Sinks; nil where the batch has nothing
	changes []*sink.Output // as Plan.Outside, if they are delivered; without epoch and chain
	carry   carry
	// reworded is set if a digest was taken from the batch's record because it covers text that has since changed.
	reworded bool
}

// assemble combines the output of all stages with the previous batch's carry. It does no I/O.
func (p *program) assemble(j *job, before carry, after *times, out *stateOutput) (*result, error) {
	res := &result{job: j, tasks: out.tasks, spans: out.spans, writes: out.writes, carry: before}
	res.carry.times, res.carry.wakes = after, out.wakes
	for _, t := range res.tasks {
		res.counts.Read += t.Input.Records
		res.counts.Filtered += t.Filtered
		for i := range t.Rejected {
			p.countRejected(&res.counts, &t.Rejected[i], t.policy)
		}
	}
	p.assembleRejected(res, out.expiredRejected)
	if err := p.assembleTally(res, before.tally); err != nil {
		return nil, err
	}
	if err := p.assembleSinks(res, before.given); err != nil {
		return nil, err
	}
	if len(p.windowed) > 0 {
		p.assembleWindows(res, before)
	}
	res.addReadable(out.timers.writeSet(TimersState, out.summed))
	slices.SortFunc(res.sets, byState)
	if invariant.Enabled {
		p.assertSorted(res.sets)
	}
	return res, nil
}

func (p *program) countRejected(c *txstate.Counts, r *plan.Rejected, policy plan.OnBad) {
	if p.isDeadLetter(r, policy) {
		c.Dead++
	}
	switch r.Kind {
	case plan.RejectLate:
		c.Late++
	case plan.RejectFuture:
		c.Future++
	default:
		c.Rejected++
	}
}

// assertSorted checks what state.WriteSet promises: one set for a state, and each key once, in its shard, in order.
func (p *program) assertSorted(sets []*state.WriteSet) {
	for n, set := range sets {
		invariant.Check(n == 0 || sets[n-1].State < set.State, "state %s has two write sets", set.State)
		for shard, writes := range set.Shards {
			for i, w := range writes {
				if state.ShardOf(w.Key, p.shards) != shard || i > 0 && bytes.Compare(writes[i-1].Key, w.Key) >= 0 {
					invariant.Check(false, "state %s: key %x is out of place in shard %d", set.State, w.Key, shard)
				}
			}
		}
	}
}

// sourceTasks returns the tasks of the source stage, as the batch's ranges.
func (r *result) sourceTasks() []task { return r.tasks[:len(r.job.Ranges)] }

func (r *result) stateDigests() (all []txstate.StateDigest) {
	for _, s := range r.sets {
		all = append(all, txstate.StateDigest{State: s.State, Writes: s.Writes, Digest: s.Digest})
	}
	return all
}

// entryOf returns the ledger entry of a result, without its chain, build, plan hash, commit time and durations.
func (p *program) entryOf(res *result) *txstate.Entry {
	j, times := res.job, res.carry.times
	entry := &txstate.Entry{
		Txid: j.Txid, Attempt: j.Attempt, Attempts: j.Attempt.N, Time: j.Time, Seed: j.Seed, Semantics: j.semantics,
		Idle: j.Idle, Joined: j.Joined, Drain: j.Drain, Counts: res.counts, States: res.stateDigests(),
		Watermarks: times.watermarks(p.plan), Refusals: j.refusals(),
	}
	for i, r := range j.Ranges {
		entry.Ranges = append(entry.Ranges,
			txstate.RangeEntry{Range: r, Input: res.tasks[i].Input, EventTime: times.partTime(r.Partition)})
	}
	for i, out := range res.outputs {
		if out != nil {
			entry.Sinks = append(entry.Sinks, txstate.SinkDigest{Sink: p.plan.Sinks[i].Name, Records: out.Count, Chain: out.Chain})
		}
	}
	for _, c := range j.contents {
		entry.Statics = append(entry.Statics,
			txstate.StaticVersion{Name: c.table.Name, Rows: rowsOf(&c.table), Digest: c.table.Digest})
	}
	return entry
}

// rowOf encodes the value columns of a state of kind "rows".
func rowOf(cols ...value.Value) []byte {
	var b []byte
	for _, c := range cols {
		b = value.AppendBinary(b, c)
	}
	return b
}

// heldBy is about how many bytes a processed batch keeps in memory.
func (p *program) heldBy(res *result) (n int64) {
	const perWrite = 56                                                                        // a state.Write
	rows := len(res.tasks) > len(res.job.Ranges) || len(p.plan.Sinks)+len(p.plan.Persists) > 0 // they keep rows uncombined
	for _, t := range res.sourceTasks() {
		if rows {
			n += t.Input.Bytes
		}
		for _, deltas := range t.Deltas {
			n += deltas.Bytes()
		}
	}
	for _, s := range res.sets {
		for _, writes := range s.Shards {
			n += int64(cap(writes)) * perWrite
			for i := range writes {
				n += int64(len(writes[i].Value))
			}
		}
	}
	return n
}
