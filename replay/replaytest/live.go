package replaytest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/retest"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/memsource"
	"github.com/tridentd/tridentd/txstate"
)

// Live is the current content of the pipeline's sources, from their configured start positions. It is read into memory
// once, in batches of the pipeline's size, and reread for one of the comparisons. Batch timestamps are from the real
// clock.
type Live struct {
	// Records is the approximate total to read; the last batch is read completely. Default: 100,000.
	Records int64
	// BatchRecords limits a batch's records per partition, unless the pipeline sets a limit. Default: 1,000.
	BatchRecords int64
	// Timeout bounds the reading. Default: a minute.
	Timeout time.Duration
}

// Defaults of Live.
const (
	DefaultRecords      = 100_000
	DefaultBatchRecords = 1_000
	DefaultTimeout      = time.Minute
)

// retryAfter is the pause after a transient failure of a source.
const retryAfter = 100 * time.Millisecond

func (l Live) withDefaults() Live {
	if l.Records <= 0 {
		l.Records = DefaultRecords
	}
	if l.BatchRecords <= 0 {
		l.BatchRecords = DefaultBatchRecords
	}
	if l.Timeout <= 0 {
		l.Timeout = DefaultTimeout
	}
	return l
}

// Record saves in dir the records that Live reads, for use with Recorded. It replaces an earlier recording.
func Record(t testing.TB, build func() *engine.Pipeline, dir string, l Live) {
	t.Helper()
	pl, err := build().Plan()
	if err != nil {
		t.Fatal(err)
	}
	rec, err := l.record(t.Context(), pl)
	if err == nil {
		err = write(dir, rec.in)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func (l Live) verify(t testing.TB, build func() *engine.Pipeline, check *retest.Check) (string, error) {
	t.Helper()
	ctx := t.Context()
	pl, err := build().Plan()
	if err != nil {
		return "", err
	}
	rec, err := l.record(ctx, pl)
	if err != nil {
		return "", err
	}
	difference, err := verify(check, rec.in, scripted.Circumstances{Procs: 2, Pending: 4, Open: rec.reopen})
	if err != nil || difference != "" {
		return difference, err
	}
	return "", checkInput(t, build, rec.in, remedyRealClock)
}

// recording holds the records and batches that were read from live sources.
type recording struct {
	plan  *plan.Plan
	in    *scripted.Input
	saved []txstate.SavedPosition // where the reading ended
}

// record runs the pipeline over its sources, one batch after the other.
func (l Live) record(ctx context.Context, pl *plan.Plan) (_ *recording, err error) {
	l = l.withDefaults()
	if pl.Batch.MaxRecords == 0 {
		small := *pl
		small.Batch.MaxRecords = l.BatchRecords
		pl = &small
	}
	ctx, cancel := context.WithTimeoutCause(ctx, l.Timeout, batch.NewError(batch.Transient, batch.CodeTimeout, "record",
		fmt.Errorf("the sources weren't read within %s", l.Timeout), "ask for fewer Records, or raise Live.Timeout"))
	defer cancel()
	db, err := scripted.OpenStore(ctx, pl, vfs.NewMem())
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	rec := &recording{plan: pl, in: &scripted.Input{Sources: map[string]*memsource.Source{}}}
	cfg := exec.Config{
		Plan: pl, DB: db, Shards: db.Shards(), PlanSum: pl.Sum(), Build: "replaytest", Now: func() time.Time { return scripted.Clock },
		Overrides: exec.Overrides{Sources: rec.tee, Memo: &rec.in.Answers},
	}
	x := exec.New(cfg)
	defer func() {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		err = errors.Join(err, x.Close(closing))
	}()
	if _, err := x.Open(ctx); err != nil {
		return nil, err
	}
	if err := l.run(ctx, x); err != nil {
		return nil, err
	}
	if rec.in.Batches, err = scripted.Entries(ctx, db); err != nil {
		return nil, err
	}
	if len(rec.in.Batches) == 0 {
		return nil, errNoInput("the sources of pipeline " + pl.Name + " hold no records")
	}
	rec.saved = x.Point().Positions
	return rec, nil
}

const closeTimeout = 10 * time.Second

// run runs batches until it has read l.Records records, or has reached the end offsets that the sources had at its
// start.
func (l Live) run(ctx context.Context, x *exec.Executor) error {
	var ends map[batch.Partition]int64
	err := retry(ctx, func() (err error) {
		ends, err = x.Ends(ctx)
		return err
	})
	if err != nil {
		return err
	}
	var clock time.Time
	var read int64
	for txid := batch.Txid(1); read < l.Records && !x.Reached(ends); txid++ {
		if now := time.Now().UTC().Truncate(time.Millisecond); now.After(clock) {
			clock = now
		}
		b := &batch.Batch{Txid: txid, Attempt: batch.Attempt{Epoch: x.Epoch()}, Time: clock, Seed: xxhash.Sum64String("replaytest" + strconv.FormatUint(uint64(txid), 10))}
		err := retry(ctx, func() error {
			next := *b
			next.Attempt.N++
			b = &next
			b.Ranges = nil
			b.Idle = nil
			b.Active = nil
			b.Joined = nil
			if err := planBatch(ctx, x, b); err != nil {
				return err
			}
			err := x.Process(ctx, b)
			if err != nil {
				x.Abort([]*batch.Batch{b})
			}
			return err
		})
		if err != nil {
			return err
		}
		if err := x.Commit(ctx, []*batch.Batch{b}); err != nil {
			return err
		}
		x.Success(b)
		for _, r := range b.Ranges {
			read += r.End - r.Start
		}
	}
	return nil
}

// planBatch plans the ranges of b, and waits for input if there is none yet.
func planBatch(ctx context.Context, x *exec.Executor, b *batch.Batch) error {
	for {
		ok, err := x.Plan(ctx, b, false)
		if err != nil || ok {
			return err
		}
		select {
		case <-x.Ready():
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// retry calls f until it succeeds or fails permanently.
func retry(ctx context.Context, f func() error) error {
	for {
		err := f()
		if err == nil || batch.KindOf(err) == batch.Permanent {
			return err
		}
		select {
		case <-time.After(retryAfter):
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// open opens a source of the pipeline.
func (r *recording) open(id string) (emitter.Emitter, error) {
	i := slices.IndexFunc(r.plan.Sources, func(s *plan.Source) bool { return s.ID == id })
	if i < 0 {
		panic("replaytest: no source " + id + " in the plan")
	}
	return r.plan.Sources[i].Open(plan.Env{})
}

// tee opens a source, and adds the records that are read from it to the recording.
func (r *recording) tee(id string) (emitter.Emitter, error) {
	em, err := r.open(id)
	if err != nil {
		return nil, err
	}
	s := memsource.New(id)
	r.in.Sources[id] = s
	return &tee{Emitter: em, s: s}, nil
}

// reopen opens a source to reread the recorded ranges.
func (r *recording) reopen(id string) (emitter.Emitter, error) {
	em, err := r.open(id)
	if err != nil {
		return nil, err
	}
	s := &reread{Emitter: em}
	for _, p := range r.saved {
		if p.Source == id {
			s.saved = append(s.saved, p.Position)
		}
	}
	src := r.in.Sources[id]
	for _, p := range src.Partitions() {
		s.starts = append(s.starts, src.Parts[p].Start)
	}
	return s, nil
}

// tee is an emitter that keeps a copy of the records that it reads.
type tee struct {
	emitter.Emitter
	mu sync.Mutex
	s  *memsource.Source
}

func (e *tee) Open(ctx context.Context, saved []batch.Position, first bool) ([]batch.Position, error) {
	starts, err := e.Emitter.Open(ctx, saved, first)
	e.begin(starts)
	return starts, err
}

func (e *tee) Discovered() []batch.Position {
	starts := e.Emitter.Discovered()
	e.begin(starts)
	return starts
}

func (e *tee) begin(starts []batch.Position) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, p := range starts {
		e.s.Part(p.Partition).Start = p
	}
}

func (e *tee) Read(ctx context.Context, r batch.Range, yield func(*batch.Chunk) error) error {
	return e.Emitter.Read(ctx, r, func(c *batch.Chunk) error {
		e.keep(r.Partition, c)
		return yield(c)
	})
}

// keep stores the records of a chunk. It skips those that it already has, because a retry rereads a range.
func (e *tee) keep(p batch.Partition, c *batch.Chunk) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if c.Fields != nil {
		e.s.Fields = slices.Clone(c.Fields)
	}
	part := e.s.Part(p)
	for _, rec := range memsource.Clone(c.Records) {
		if rec.Offset >= part.End() {
			part.Records = append(part.Records, rec)
		}
	}
}

// reread reads the ranges of batches that another run has planned.
type reread struct {
	emitter.Emitter
	saved, starts []batch.Position
}

// Open validates the source against the positions at which the recording ended. It returns the recorded start positions
// of the partitions that are not in have.
func (s *reread) Open(ctx context.Context, have []batch.Position, _ bool) ([]batch.Position, error) {
	if _, err := s.Emitter.Open(ctx, s.saved, false); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(s.starts), func(p batch.Position) bool {
		return slices.ContainsFunc(have, func(q batch.Position) bool { return q.Partition == p.Partition })
	}), nil
}

func (s *reread) Discovered() []batch.Position { return nil }
func (s *reread) Admit([]batch.Position)       {}
