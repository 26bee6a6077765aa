package pebblestate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/pebblestate/internal/cache"
	"github.com/tridentd/tridentd/state"
)

// Placement says which states have their rows in the slots of a cluster. The zero value describes a whole store.
type Placement struct {
	// Generation identifies one distribution of the rows to the slots.
	Generation uint64   `json:"generation"`
	Slots      int      `json:"slots"`
	States     []string `json:"states"`
	// Seeded means that all slots have copied their rows, and that the store no longer has them.
	Seeded bool `json:"seeded"`
	// Delivered is a txid up to which the slots are known to have delivered their output.
	Delivered batch.Txid `json:"delivered,omitempty"`
}

// remote reports whether only the slots have a state's rows. States must be sorted.
func (p *Placement) remote(name string) bool {
	if !p.Seeded {
		return false
	}
	_, found := slices.BinarySearch(p.States, name)
	return found
}

// Point names the content of the slots after one batch.
type Point struct {
	Generation uint64
	Txid       batch.Txid
}

// AllShards makes Remote.Scan read all shards.
const AllShards = -1

// Remote reads the rows that the slots of a cluster hold, exactly as of a point. Its methods correspond to those of
// Snapshot, and are safe for concurrent use.
type Remote interface {
	Get(ctx context.Context, at Point, name string, key []byte) (value []byte, ok bool, err error)
	Scan(ctx context.Context, at Point, name string, shard int, from, to []byte) iter.Seq2[Row, error]
	// ReadRanges reads many ranges with one request to each slot, until yield returns false.
	ReadRanges(ctx context.Context, at Point, read SlotRead, yield func(Row) bool) error
	LastKey(ctx context.Context, at Point, name string) ([]byte, error)
	Size(ctx context.Context, at Point, name string) (Size, error)
	// Copy passes the rows of all states to put, in any order and one call at a time.
	Copy(ctx context.Context, at Point, put PutRows) error
}

// PutRows receives some rows of a state. It does not keep them.
type PutRows func(name string, rows []Row) error

// remedyWhole tells the user how to get a store that has all its rows again.
const remedyWhole = "create a savepoint with the pipeline file that the cluster last ran, and restore it with this one"

// Placement returns the store's placement, with its states sorted. It is zero once the database is closed.
func (db *DB) Placement() Placement {
	if v := db.current.Load(); v != nil {
		return (&Snapshot{v: v}).Placement()
	}
	return Placement{}
}

// Placement returns the store's placement as of the snapshot.
func (s *Snapshot) Placement() Placement {
	p := s.v.placement
	p.States = slices.Clone(p.States)
	return p
}

// Place changes the placement in one write. Setting Seeded deletes the store's rows of the listed states. After that,
// only states without rows can be added, and states that p omits remain in the slots. Unplace reverses this.
func (db *DB) Place(ctx context.Context, p Placement) error {
	db.writing.Lock()
	defer db.writing.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	v := db.current.Load()
	if v == nil {
		return ErrClosed
	}
	was := v.placement
	p.States = slices.Clone(p.States)
	if was.Seeded {
		if !p.Seeded || p.Generation != was.Generation || p.Slots != was.Slots {
			return was.refuse("place", "it cannot be distributed again")
		}
		p.States = append(p.States, was.States...)
	}
	slices.Sort(p.States)
	p.States = slices.Compact(p.States)
	w := newWriter(db, v.txid, 0)
	for _, name := range p.States {
		switch t := v.states[name]; {
		case t == nil || !p.Seeded || was.remote(name):
		case !was.Seeded:
			if err := deleteRows(w.b, t); err != nil {
				return err
			}
		default:
			if last, err := (&Snapshot{db: db, v: v}).LastKey(ctx, name); err != nil {
				return err
			} else if last != nil {
				return was.refuse("place", "state "+name+", which has rows from before, cannot be added to them")
			}
		}
	}
	return w.place(p, v.states)
}

// refuse returns the error for an operation that is impossible while the slots hold the rows.
func (p *Placement) refuse(op, consequence string) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, op,
		&InSlotsError{Slots: p.Slots, Consequence: consequence}, remedyWhole)
}

func deleteRows(b *pebble.Batch, t *table) error {
	return b.DeleteRange(t.prefix, enc.PrefixEnd(t.prefix), nil)
}

// place completes a write with a placement, syncs it and publishes it. REQUIRES: db.writing is held.
func (w *writer) place(p Placement, states map[string]*table) (err error) {
	db := w.db
	if p.Generation == 0 {
		p, err = Placement{}, w.delete(keyPlacement)
	} else {
		err = w.putPlacement(p)
	}
	if err != nil {
		return err
	}
	if err := syncBatch(db, w.b, w.txid); err != nil {
		return err
	}
	states = maps.Clone(states)
	for name, t := range states { // order: each state by itself
		if p.remote(name) != db.rec.placement.remote(name) {
			moved := *t
			moved.cache = cache.New(db.rec.budget, w.shards)
			states[name] = &moved
		}
	}
	db.rec.placement = p
	return db.publish(w.txid, states)
}

func (w *writer) putPlacement(p Placement) error {
	b, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return w.set(keyPlacement, b)
}

func decodePlacement(b []byte) (p Placement, err error) {
	if err = json.Unmarshal(b, &p); err == nil && (p.Generation == 0 || p.Slots < 1 || !slices.IsSorted(p.States)) {
		err = fmt.Errorf("the placement is %s", b)
	}
	return p, err
}

// Unplace moves the rows from the slots back into the store, and removes the placement. If the store is seeded, fill
// must provide the rows of all slots as of the store's txid, and must not use db. The store remains placed until the
// last write, so the call can be repeated after a crash.
func Unplace(ctx context.Context, db *DB, fill func(PutRows) error) error {
	db.writing.Lock()
	defer db.writing.Unlock()
	v := db.current.Load()
	if v == nil {
		return ErrClosed
	}
	if v.placement.Generation == 0 {
		return nil
	}
	l := &loader{ctx: ctx, w: newWriter(db, v.txid, 0), states: v.states}
	if v.placement.Seeded {
		if err := deleteRemote(v, l.w.b); err != nil {
			return err
		}
		if err := fill(l.put); err != nil {
			return err
		}
	}
	return l.w.place(Placement{}, l.states)
}

// deleteRemote deletes what an interrupted Unplace may have left.
func deleteRemote(v *version, b *pebble.Batch) error {
	for _, name := range v.placement.States {
		if t := v.states[name]; t != nil && v.placement.Seeded {
			if err := deleteRows(b, t); err != nil {
				return err
			}
		}
	}
	return nil
}

// withoutRemoteRows returns the commits with empty write sets for the states that the slots hold.
func (v *version) withoutRemoteRows(commits []Commit, shards int) []Commit {
	if !v.placement.Seeded {
		return commits
	}
	commits, none := slices.Clone(commits), make([][]state.Write, shards)
	for i := range commits {
		c := &commits[i]
		c.allSets, c.Sets = c.Sets, slices.Clone(c.Sets)
		for k, set := range c.Sets {
			if v.placement.remote(set.State) {
				c.Sets[k] = &state.WriteSet{State: set.State, Shards: none}
			}
		}
	}
	return commits
}

// remote returns the reader of a state that the slots hold, or nil for any other state.
func (s *Snapshot) remote(name string) (Remote, Point) {
	if !s.v.placement.remote(name) || s.v.states[name] == nil {
		return nil, Point{}
	}
	return s.slots()
}

// checkLocal returns an error if the slots hold a state. It guards the readers that cannot ask them, to which the state
// would otherwise look empty.
func (s *Snapshot) checkLocal(name string) error {
	if r, _ := s.remote(name); r == nil {
		return nil
	}
	return s.v.placement.refuse("read", "those of "+name+" cannot be read from "+s.db.opts.Dir)
}

func (s *Snapshot) slots() (Remote, Point) {
	at := Point{s.v.placement.Generation, s.v.txid}
	if r := s.db.opts.Remote; r != nil {
		s.holdSlots(r, at)
		return r, at
	}
	return noRemote{s.v.placement.refuse("read", "they cannot be read from "+s.db.opts.Dir)}, at
}

// noRemote fails every read.
type noRemote struct{ err error }

func (r noRemote) Get(context.Context, Point, string, []byte) ([]byte, bool, error) {
	return nil, false, r.err
}

func (r noRemote) Scan(context.Context, Point, string, int, []byte, []byte) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) { yield(Row{}, r.err) }
}

func (r noRemote) ReadRanges(context.Context, Point, SlotRead, func(Row) bool) error { return r.err }

func (r noRemote) LastKey(context.Context, Point, string) ([]byte, error) { return nil, r.err }
func (r noRemote) Size(context.Context, Point, string) (Size, error)      { return Size{}, r.err }
func (r noRemote) Copy(context.Context, Point, PutRows) error             { return r.err }

// completeCopy turns dir, a Pebble checkpoint of the snapshot, into a standalone store. It adds the rows of the slots,
// and removes the placement and the journal's mark.
func (s *Snapshot) completeCopy(ctx context.Context, dir string) error {
	return writeCopy(ctx, &s.db.opts, dir, func(ctx context.Context, p *pebble.DB) error {
		return addRemoteRows(ctx, s, p)
	})
}

// addRemoteRows does the work of completeCopy in the open checkpoint p.
func addRemoteRows(ctx context.Context, s *Snapshot, p *pebble.DB) error {
	o := &s.db.opts
	b := p.NewBatch()
	if err := errors.Join(deleteRemote(s.v, b), b.Delete(keyPlacement, nil), b.Delete(keyMark, nil)); err != nil {
		return err
	}
	put := func(name string, rows []Row) error {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		t := s.v.states[name] // an earlier release may have run it without placing it
		if t == nil {
			return batch.NewError(batch.Permanent, batch.CodeInternal, "checkpoint",
				phrase.Errorf("a slot has rows of %s, which the store does not have", phrase.State(name)), "")
		}
		if err := errors.Join(setRows(b, t, s.db.format.Shards, rows), checkFree(o, int64(b.Len()))); err != nil {
			return err
		}
		defer b.Reset()
		return b.Commit(pebble.NoSync)
	}
	if s.v.placement.Seeded {
		r, at := s.slots()
		if slots, ok := r.(holder); ok { // s is the store's own snapshot, which holds nothing itself
			defer slots.Hold(at)()
		}
		var total int64 // a copy that filled the disk would stop the commits too
		for _, name := range s.v.placement.States {
			size, err := r.Size(ctx, at, name)
			if err != nil {
				return err
			}
			total += size.Bytes
		}
		if err := checkFree(o, total); err != nil {
			return fmt.Errorf("there is no room for a copy of the slots' rows: %w", err)
		}
		if err := r.Copy(ctx, at, put); err != nil {
			return err
		}
	}
	if err := b.Commit(pebble.Sync); err != nil {
		return err
	}
	return flushCopy(ctx, p)
}

// InSlotsError is the cause with which a store refuses what it could do if it had the rows of a cluster's slots.
type InSlotsError struct {
	Slots       int
	Consequence string
}

func (e *InSlotsError) Error() string {
	return fmt.Sprintf("the store's rows are in the %d slots of a cluster, so %s", e.Slots, e.Consequence)
}
