// Package scripted runs batches that are given with their records, for the test kits and the command test. It can run
// them repeatedly under different conditions, and compare the results byte for byte: it varies the number of procs and
// of batches in flight, and simulates a crash at any sync of the store.
//
// A mismatch is reported as a difference. An error means that the batches could not be run.
package scripted

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/calls"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/internal/runtime/memsource"
	"github.com/tridentd/tridentd/internal/runtime/paging"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Clock is the time reported wherever a time is only informational.
var Clock = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// Input describes a sequence of batches. Sources has the records of each source, by ID. Batches has the ranges, the
// timestamp and the seed of each txid from 1 on, and may be taken from a ledger. If an entry has a Chain, Verify checks
// that the batch reproduces it.
type Input struct {
	Sources map[string]*memsource.Source
	Batches []txstate.Entry
	// Answers has what services have answered in any run so far. Later runs reuse that.
	Answers calls.Memo
}

// Circumstances are the settings of a run that must not affect its results.
type Circumstances struct {
	Procs, Pending int
	// Check has every batch computed twice.
	Check bool
	// Wire passes the output of every task through its wire format, as between two machines.
	Wire bool
	// Spill, if not 0, is how many bytes the batches in flight may hold before they spill to disk.
	Spill int64
	// Ceiling is spill.Limits.Ceiling.
	Ceiling int64
	// Pages configures the pages of operators. Unlike the other fields, it changes the bytes of their private rows.
	Pages paging.Config
	// Notices may be nil.
	Notices compute.Notices
	// OnCommit is called with each batch once it has committed. May be nil.
	OnCommit func(*txstate.Entry)
	// OnWrites is called with what each batch wrote, before OnCommit. It must not retain the sets. May be nil.
	OnWrites func(batch.Txid, []*state.WriteSet)
	// OnOutput is called with each batch's output for a sink, before OnCommit. It must not retain the output. May be
	// nil.
	OnOutput func(name string, out *sink.Output)
	// OnCall is called by OnSlots with each call after a batch's source stage: the number of slots that get it, and the bytes
	// of their frames. May be nil.
	OnCall func(txid batch.Txid, slots, frameBytes int)
	// Observer, if not nil, gets the calls of the functions of a pipeline in Go.
	Observer probe.Observer
	// Open, if not nil, supplies the emitters instead of Input.Sources. They must serve the same records.
	Open func(id string) (emitter.Emitter, error)

	last int // the last txid to run; 0 for all
}

func (c Circumstances) String() string {
	s := fmt.Sprintf("with %d procs and %d batches in flight", c.Procs, c.Pending)
	if c.Wire {
		s += ", through an encoded exchange"
	}
	if c.Spill > 0 {
		s += fmt.Sprintf(", spilling beyond %d bytes", c.Spill)
	}
	return s
}

// Run runs the batches that the store in db doesn't hold yet.
func (in *Input) Run(ctx context.Context, pl *plan.Plan, db *pebblestate.DB, c Circumstances) error {
	if c.Observer != nil {
		defer pl.Probes.Observe(c.Observer)()
	}
	return in.drive(ctx, exec.New(in.config(pl, db, c)), c)
}

func (in *Input) config(pl *plan.Plan, db *pebblestate.DB, c Circumstances) exec.Config {
	cfg := exec.Config{
		Plan: pl, DB: db, Shards: db.Shards(), Procs: c.Procs, PlanSum: pl.Sum(), Build: "rerun", Notices: c.Notices,
		// A fixed clock keeps even the informational times equal between two runs.
		Now:    func() time.Time { return Clock },
		Hooks:  exec.Hooks{OnCommit: c.OnCommit, OnOutput: c.OnOutput, OnWrites: c.OnWrites},
		Limits: exec.Limits{Spill: spill.Limits{Budget: c.Spill, Ceiling: c.Ceiling}, Pages: c.Pages},
	}
	cfg.Hooks.ReadsSpilled = c.OnWrites != nil
	cfg.Overrides.Memo = &in.Answers
	cfg.Overrides.Sources = c.Open
	if c.Open == nil {
		cfg.Overrides.Sources = func(id string) (emitter.Emitter, error) {
			s := in.Sources[id]
			if s == nil {
				return nil, fmt.Errorf("there is no input for source %q", id)
			}
			return s.Open(), nil
		}
	}
	if c.Check {
		cfg.Check = 1
	}
	if c.Wire {
		cfg.Exchange = &exchange.Wire{Shards: db.Shards()}
	}
	return cfg
}

// drive opens an executor, runs the batches that its store doesn't hold yet, and closes it.
func (in *Input) drive(ctx context.Context, x *exec.Executor, c Circumstances) error {
	snap, err := x.Open(ctx)
	if err != nil {
		return errors.Join(err, x.Close(ctx))
	}
	var batches []txstate.Entry
	for _, e := range in.Batches[snap.Txid:cmp.Or(c.last, len(in.Batches))] {
		b := txstate.Entry{Txid: e.Txid, Attempt: batch.Attempt{Epoch: x.Epoch(), N: 1}, Time: e.Time, Seed: e.Seed, Idle: e.Idle, Joined: e.Joined}
		b.Drain = e.Drain
		b.Active = e.Active
		b.Advanced = e.Advanced
		b.HeldClocks = e.HeldClocks
		b.HeldWatermarks = e.HeldWatermarks
		b.ReadThrough = e.ReadThrough
		b.Skipped = e.Skipped
		b.Uncombined = e.Uncombined
		b.Deleted = e.Deleted
		b.Counts.Late = e.Counts.Late
		for _, r := range e.Ranges {
			b.Ranges = append(b.Ranges, txstate.RangeEntry{Range: r.Range})
		}
		batches = append(batches, b)
	}
	return errors.Join(x.Drive(ctx, batches, c.Pending), x.Close(ctx))
}

// OpenStore opens the store of a pipeline, or makes it.
func OpenStore(ctx context.Context, pl *plan.Plan, fs vfs.FS) (*pebblestate.DB, error) {
	return pebblestate.Open(ctx, pebblestate.Options{
		Dir: "data", FS: fs, Pipeline: pl.Name, Shards: plan.DefaultShards, CreateIfMissing: true,
	})
}

// OpenMemory makes an empty store of a pipeline in memory, whose results can be read.
func OpenMemory(ctx context.Context, pl *plan.Plan) (*pebblestate.DB, error) {
	db, err := OpenStore(ctx, pl, vfs.NewMem())
	if err != nil {
		return nil, err
	}
	if err := inbox.MarkSupplied(ctx, db, pl); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// Build creates a new pipeline, so that any state held by its functions is reset.
type Build func() (*plan.Plan, error)

// once runs the batches that the store in fs does not hold yet, and returns the resulting ledger and digest. It adds
// their records for sinks to output.
func (in *Input) once(ctx context.Context, build Build, fs vfs.FS, output sent, c Circumstances) (_ *outcome, err error) {
	pl, err := build()
	if err != nil {
		return nil, err
	}
	db, err := OpenStore(ctx, pl, fs)
	if err != nil {
		return nil, err
	}
	defer func() {
		cerr := db.Close()
		if err == nil {
			err = cerr
		}
	}()
	_, last := db.Ledger()
	output.forgetAfter(last)
	c.OnOutput = output.add
	if err := in.Run(ctx, pl, db, c); err != nil {
		return nil, err
	}
	o := &outcome{pl: pl, fs: fs, sent: output, resumedAfter: last}
	if o.entries, err = Entries(ctx, db); err != nil {
		return nil, err
	}
	if c.Procs == 1 && c.Pending == 1 {
		if o.fingerprint, err = fingerprintOf(ctx, pl, db, o.entries); err != nil {
			return nil, err
		}
	}
	o.digest, err = db.Digest(ctx)
	return o, err
}

// ledgerReader is the part of a pebblestate.DB that holds the ledger.
type ledgerReader interface {
	Store() txstate.Store
}

// Entries lists a store's ledger.
func Entries(ctx context.Context, db ledgerReader) ([]txstate.Entry, error) {
	var all []txstate.Entry
	for e, err := range db.Store().Entries(ctx, 1, 0) {
		if err != nil {
			return nil, err
		}
		all = append(all, e)
	}
	return all, nil
}
