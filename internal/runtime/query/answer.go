package query

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Answers answers the queries of a plan. An answer depends only on the arguments and on the txid of the snapshot that
// it reads. It is safe for concurrent use.
type Answers struct {
	gate *ReadGate
	// These are the fields of a definition.Version. plan is never nil.
	plan       *plan.Plan
	stored     *plan.Definition
	mismatches map[string]plandiff.Mismatch

	outline    *plan.Outline          // see ReadGate.outlineOf
	visible    func() map[string]bool // see Hides
	incomplete []string               // see plan.Definition.IncompleteViews
	replicas   []*replicated          // the replicated tables of both plan and stored
	feeders    sync.Map               // the results of feedersOf, by state
	loaded     atomic.Pointer[completeSince]
	states     func() map[string]bool // the names of the states of plan
	totals     func() map[string][]*total
	findGuards sync.Once
	guards     []*plan.LookupGuard // see lookupGuards

	mu     sync.Mutex
	tables map[string]builtTable // the most recently requested version of each static table
}

type builtTable struct {
	digest uint64
	built  any
}

// NewAnswers returns the Answers of p without comparing p with a store. Use it only if you read no rows, or rows that p
// itself has computed. Otherwise use a ReadGate.
func NewAnswers(p *plan.Plan) *Answers { return NewReadGate(p, ReadGateOptions{}).Own() }

// Plan returns the plan that the answers come from. It is empty if the reader has none.
func (a *Answers) Plan() *plan.Plan { return a.plan }

// Named returns the query of p with the given name. If there is none, the error lists the queries that exist.
func Named(p *plan.Plan, name string) (*plan.Query, error) {
	var have []string
	for _, q := range p.Queries {
		if q.Name == name {
			return q, nil
		}
		have = append(have, q.Name)
	}
	msg := fmt.Sprintf("no query %q; there is %s", name, strings.Join(have, ", "))
	if len(have) == 0 {
		msg = fmt.Sprintf("no query %q: the pipeline declares none", name)
	}
	if near, ok := names.Nearest(name, have); ok {
		msg += fmt.Sprintf("; did you mean %s?", near)
	}
	return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "query", errors.New(msg), "")
}

// Answer is the result of a query at a txid.
type Answer struct {
	Txid  batch.Txid
	Query *plan.Query
	// Parts holds the outputs of the query's last tasks, in task order.
	Parts []any
	// Notices are messages for the reader. See Rewound.Notices.
	Notices []string
}

// Rows passes the rows of the answer to emit. The row may be used until emit returns.
func (a *Answer) Rows(emit func(row []value.Value) error) error {
	for _, p := range a.Parts {
		if err := a.Query.Rows(p, emit); err != nil {
			return err
		}
	}
	return nil
}

// Ask runs a query over a snapshot. clock is the Time of the snapshot's last batch.
func (a *Answers) Ask(ctx context.Context, q *plan.Query, args any, snap *pebblestate.Snapshot, clock time.Time) (_ *Answer, err error) {
	if err := a.checkVersion(plandiff.OneSided, q.States); err != nil {
		return nil, err
	}
	rewound := a.Rewind(snap, q.States...)
	snap = rewound.Snapshot
	if err := cmp.Or(a.CheckReadable(ctx, snap, q.States...), staleness.CheckAtLeast(ctx, snap.Txid())); err != nil {
		return nil, err
	}
	r := &answering{
		ctx: ctx, q: q, answer: &Answer{Txid: snap.Txid(), Query: q, Notices: rewound.Notices},
		b:       &batch.Batch{Txid: snap.Txid(), Time: clock},
		readers: map[string]state.Reader{}, snap: snap, memory: quota.Open(ctx),
	}
	if r.tables, err = a.tablesOf(ctx, q.Tables, snap); err != nil {
		return nil, err
	}
	for range q.Exchanges {
		d := new(plan.Deltas)
		d.Reset(plan.DefaultShards)
		r.out = append(r.out, d)
	}
	if err := r.run(args); err != nil {
		return nil, fmt.Errorf("query %s: %w", q.Name, err)
	}
	return r.answer, nil
}

// tablesOf builds the named static tables as the snapshot's last batch used them, by index in Plan.Statics.
func (a *Answers) tablesOf(ctx context.Context, wanted []string, snap *pebblestate.Snapshot) ([]any, error) {
	all := make([]any, len(a.plan.Statics))
	for i, s := range a.plan.Statics {
		if !slices.Contains(wanted, s.Name) {
			continue
		}
		a.mu.Lock()
		have, known := a.tables[s.Name]
		a.mu.Unlock()
		var digest *uint64
		if known {
			digest = &have.digest
		}
		t, ok, err := snap.Static(ctx, s.Name, digest)
		switch {
		case err != nil:
			return nil, err
		case !ok:
			return nil, batch.NewError(batch.Transient, batch.CodeUnavailable, "query",
				fmt.Errorf("static table %s isn't in the store: no batch has committed yet", s.Name), "retry after the first commit")
		}
		if !known || t.Digest != have.digest {
			have.digest = t.Digest
			if have.built, err = s.Build(compute.PartsOf(&t)); err != nil {
				return nil, err
			}
			a.mu.Lock()
			a.tables[s.Name] = have
			a.mu.Unlock()
		}
		all[i] = have.built
	}
	return all, nil
}

// answering is one call of a query. Its tasks run one after the other, and share one Deltas for each exchange.
type answering struct {
	ctx     context.Context
	q       *plan.Query
	b       *batch.Batch
	snap    *pebblestate.Snapshot
	tables  []any
	out     []*plan.Deltas // by exchange
	readers map[string]state.Reader
	answer  *Answer
	memory  quota.Account // held until the request ends
	read    int           // the bytes of stored rows
}

// snapshotReader reads one state for a call, and waits for the memory that the rows are likely to take.
type snapshotReader struct {
	call *answering
	name string
}

func (r *snapshotReader) Get(ctx context.Context, key []byte) ([]byte, bool, error) {
	c := r.call
	row, found, err := c.snap.Get(ctx, r.name, key)
	if err != nil {
		return nil, false, err
	}
	c.read += len(key) + len(row)
	return row, found, c.memory.Expect(c.ctx, quota.DecodedCopies*c.read)
}

// fetchedRows is a state.Reader of the rows that one lookup needs.
type fetchedRows map[string][]byte

func (f fetchedRows) Get(_ context.Context, key []byte) ([]byte, bool, error) {
	row, found := f[string(key)]
	return row, found, nil
}

// fetch reads the rows for all keys of a lookup together.
func (r *answering) fetch(name string, in *plan.Deltas) (fetchedRows, error) {
	keys := make([][]byte, 0, in.Len())
	for _, d := range in.InOrder() {
		keys = append(keys, in.Key(&d))
	}
	slices.SortFunc(keys, bytes.Compare)
	keys = slices.CompactFunc(keys, bytes.Equal)
	rows := fetchedRows{}
	for row, err := range GetMany(r.ctx, r.snap, name, keys) {
		if err != nil {
			return nil, err
		}
		rows[string(row.Key)] = nonNil(row.Value)
		r.read += len(row.Key) + len(row.Value)
		if err := r.memory.Expect(r.ctx, quota.DecodedCopies*r.read); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

func (r *answering) state(name string) state.Reader {
	if r.readers[name] == nil {
		r.readers[name] = &snapshotReader{r, name}
	}
	return r.readers[name]
}

func (r *answering) context(shard int) *plan.TaskContext {
	return &plan.TaskContext{
		Batch: r.b, Partition: batch.Partition{Source: r.q.Name}, Shard: shard, OnBad: plan.Stop, Careful: true,
		Statics: r.tables, EventTime: txstate.NoTime, Out: r.out, Persist: make([]any, 1), State: r.state,
	}
}

func (r *answering) run(args any) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = batch.NewError(batch.Permanent, batch.CodeUserError, "query", &compute.PanicError{Value: v, Stack: debug.Stack()}, "fix the function")
		}
	}()
	if err := r.runTask(r.q.NewTask(args)); err != nil {
		return err
	}
	for i, e := range r.q.Exchanges {
		r.out[i].Finish()
		if err := r.exchange(e, r.out[i]); err != nil {
			return err
		}
	}
	return context.Cause(r.ctx)
}

// runTask runs a task that needs no input.
func (r *answering) runTask(task plan.Task) error {
	tc := r.context(0)
	if err := task.Begin(tc); err != nil {
		return err
	}
	if err := task.End(); err != nil {
		return err
	}
	r.take(tc)
	return nil
}

// withoutRows passes on the result that an exchange has without input, if any.
func (r *answering) withoutRows(e *plan.Exchange) error {
	if e.WithoutRows == nil {
		return nil
	}
	task, err := e.WithoutRows()
	if task == nil || err != nil {
		return err
	}
	return r.runTask(task)
}

// take adds a task's output, if it has any, to the answer.
func (r *answering) take(tc *plan.TaskContext) {
	if left := tc.Persist[0]; left != nil {
		r.answer.Parts = append(r.answer.Parts, left)
	}
}

// exchange merges the deltas of each key and passes them to the next stage, shard by shard, as a batch does.
func (r *answering) exchange(e *plan.Exchange, in *plan.Deltas) error {
	if in.Len() == 0 {
		return r.withoutRows(e)
	}
	task := e.Next()
	if lookup, ok := e.Kind.(*plan.Lookup); ok {
		if pebblestate.InSlots(r.snap, lookup.State) {
			rows, err := r.fetch(lookup.State, in)
			if err != nil {
				return err
			}
			r.readers[lookup.State] = rows
			defer delete(r.readers, lookup.State)
		}
		return r.inOrder(task, in)
	}
	var acc, tmp []byte
	merge := e.Merger()
	for shard := range plan.DefaultShards {
		entries := slices.Clone(in.Shard(shard))
		if len(entries) == 0 {
			continue
		}
		if err := context.Cause(r.ctx); err != nil {
			return err
		}
		slices.SortStableFunc(entries, func(a, b plan.Delta) int { return bytes.Compare(in.Key(&a), in.Key(&b)) })
		tc := r.context(shard)
		if err := task.Begin(tc); err != nil {
			return err
		}
		for i := 0; i < len(entries); {
			key := in.Key(&entries[i])
			acc = append(acc[:0], in.Value(&entries[i])...)
			for i++; i < len(entries) && bytes.Equal(in.Key(&entries[i]), key); i++ {
				delta := in.Value(&entries[i])
				if merge == nil {
					acc = append(acc, delta...)
					continue
				}
				merged, err := merge(tmp[:0], acc, delta)
				if err != nil {
					return batch.NewError(batch.Permanent, compute.CodeOf(err), "merge", fmt.Errorf("%s, key %s: %w", e.Name, value.KeyText(key), err), "")
				}
				acc, tmp = merged, acc
			}
			if err := task.Row(key, acc); err != nil {
				return err
			}
		}
		if err := task.End(); err != nil {
			return err
		}
		r.take(tc)
	}
	return nil
}

// inOrder passes all deltas to one task, in the order in which they were emitted.
func (r *answering) inOrder(task plan.StageTask, in *plan.Deltas) error {
	if err := context.Cause(r.ctx); err != nil {
		return err
	}
	tc := r.context(0)
	if err := task.Begin(tc); err != nil {
		return err
	}
	if err := compute.HandInOrder(nil, task, in); err != nil {
		return err
	}
	if err := task.End(); err != nil {
		return err
	}
	r.take(tc)
	return nil
}
