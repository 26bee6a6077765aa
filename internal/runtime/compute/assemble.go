package compute

import (
	"bytes"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Span describes how one exchange or persist ran in a batch: its duration, and the range of its tasks in Result.Tasks.
type Span struct {
	Stage        int // an index in Plan.Exchanges, followed by Plan.Persists
	First, Tasks int
	Took         time.Duration
	Helped       time.Duration // the total working time of additional goroutines
	// Reads counts the keys that the stage and the steps after it have looked up, and the scans of an index that they
	// have begun. It does not matter whether a cache or the store has answered.
	Reads int64
}

// Result is a processed batch: everything that its commit writes and delivers.
type Result struct {
	Job     *Job
	Tasks   []Task // in task order
	Spans   []Span // one for each stage that has run, in the order in which they ran
	Writes         // with the write sets sorted by state
	Counts  txstate.Counts
	Outputs []*sink.Output // indexed like Plan.Sinks; nil if the batch has no output for the sink
	Changes []*sink.Output // one for each delivered external state; without epoch and chain
	Carry   Carry
	// Schemas are those of the states that the batch writes although SchemasOf does not list them.
	Schemas []state.Schema
	// Late is the set of the partitions of which a record has been rejected as late. No result depends on it.
	Late map[batch.Partition]bool

	adoptedChains []string // the sinks whose recorded chain has replaced another one; see adoptSinkChain
}

// noteIfLate updates Late for a row that the task of a partition has rejected.
func (r *Result) noteIfLate(row *plan.Rejected, task batch.Partition) {
	if row.Kind != plan.RejectLate {
		return
	}
	if r.Late == nil {
		r.Late = map[batch.Partition]bool{}
	}
	if row.From != nil {
		task = row.From.Partition
	}
	r.Late[task] = true
}

// assemble combines the output of all stages with the previous batch's carry. It reads only what has spilled.
func (p *Program) assemble(j *Job, before Carry, after *watermark.Times, out *stateOutput) (*Result, error) {
	res := &Result{Job: j, Tasks: out.tasks, Spans: out.spans, Writes: out.Writes, Carry: before}
	res.Carry.Times, res.Carry.Wakes = after, out.wakes.Finished()
	res.Carry.hasTotals = true
	for _, t := range res.Tasks {
		res.Counts.Read += t.Input.Records
		res.Counts.Filtered += t.Filtered
		for _, r := range t.AllRejected {
			p.countRejected(&res.Counts, r, t.Policy)
			res.noteIfLate(r, t.Partition)
		}
	}
	p.assembleRejected(res, out.expiredRejected)
	if err := p.assembleTally(res, before.tally); err != nil {
		return nil, err
	}
	if err := p.assembleSinks(res, before.Given); err != nil {
		return nil, err
	}
	if len(p.Windowed) > 0 {
		if err := p.assembleWindows(res, before); err != nil {
			return nil, err
		}
	}
	p.assembleCutoffs(res, before.Times)
	p.assembleSuspended(res)
	res.addReadable(out.timerSet(p.Shards))
	slices.SortFunc(res.Sets, byState)
	if invariant.Enabled {
		p.assertSorted(res.Sets)
	}
	return res, j.Space.Err()
}

func (p *Program) countRejected(c *txstate.Counts, r *plan.Rejected, policy plan.OnBad) {
	if p.IsDeadLetter(r, policy) {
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
func (p *Program) assertSorted(sets []*state.WriteSet) {
	for n, set := range sets {
		invariant.Check(n == 0 || sets[n-1].State < set.State, "state %s has two write sets", set.State)
		for shard, writes := range set.Shards {
			for i, w := range writes {
				if state.ShardOf(w.Key, p.Shards) != shard || i > 0 && bytes.Compare(writes[i-1].Key, w.Key) >= 0 {
					invariant.Check(false, "state %s: key %x is out of place in shard %d", set.State, w.Key, shard)
				}
			}
		}
	}
}

// SourceTasks returns the tasks of the source stage, one for each of the batch's ranges and in the same order.
func (r *Result) SourceTasks() []Task { return r.Tasks[:len(r.Job.Ranges)] }

// EntryOf returns the ledger entry of a result, without its chain, build, plan hash, commit time and durations.
func (p *Program) EntryOf(res *Result) *txstate.Entry {
	j, times := res.Job, res.Carry.Times
	entry := &txstate.Entry{
		Txid: j.Txid, Attempt: j.Attempt, Attempts: j.Attempt.N, Time: j.Time, Seed: j.Seed, Semantics: txstate.CurrentSemantics,
		Idle: j.Idle, Active: j.Active, Joined: j.Joined, Drain: j.Drain, Deleted: j.Deleted, Counts: res.Counts, States: p.stateDigests(res),
		Watermarks: times.Watermarks(p.plan), Refusals: j.Refusals(), HeldSinks: j.HeldSinks,
		Suspensions: j.Suspended.Causes(), Calls: j.Answers.Digests(), Skipped: j.Skipped, Uncombined: j.Uncombined, Advanced: j.Advanced, HeldClocks: j.HeldClocks,
		HeldWatermarks: j.HeldWatermarks,
		ReadThrough:    j.ReadThrough,
	}
	if j.Record != nil {
		entry.ResetSinks = j.Record.ResetSinks
		entry.Corrected = j.Record.Corrected
	}
	for i, r := range j.Ranges {
		entry.Ranges = append(entry.Ranges, txstate.RangeEntry{
			Range: r, Input: res.Tasks[i].Input, EventTime: times.PartTime(r.Partition),
			UnknownSchemas: res.Tasks[i].UnknownSchemas,
		})
	}
	for i, out := range res.Outputs {
		if adopted, ok := j.adoptedSink(p.plan.Sinks[i].Name); ok {
			entry.Sinks = append(entry.Sinks, adopted)
		} else if out != nil {
			entry.Sinks = append(entry.Sinks, txstate.SinkDigest{Sink: p.plan.Sinks[i].Name, Records: out.Count, Chain: out.Chain})
		}
	}
	for _, c := range j.Contents {
		entry.Statics = append(entry.Statics,
			txstate.StaticVersion{Name: c.Table.Name, Rows: RowsOf(&c.Table), Digest: c.Table.Digest})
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

// MemoryOf is about how many bytes a processed batch keeps in memory.
func (p *Program) MemoryOf(res *Result) (n int64) {
	const perWrite = 56                                                                        // a state.Write
	rows := len(res.Tasks) > len(res.Job.Ranges) || len(p.plan.Sinks)+len(p.plan.Persists) > 0 // they keep rows uncombined
	for _, t := range res.SourceTasks() {
		if rows {
			n += t.Input.Bytes
		}
		for _, deltas := range t.Deltas {
			n += deltas.Bytes()
		}
	}
	for _, c := range res.Job.Answers.Digests() {
		n += c.Bytes
	}
	for _, s := range res.Sets {
		for _, writes := range s.Shards {
			n += int64(cap(writes)) * perWrite
			for i := range writes {
				n += int64(len(writes[i].Value))
			}
		}
	}
	return n
}
