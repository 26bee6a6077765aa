package replay

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/scratch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Input calls yield with the records that batch o.To read, in partition and offset order. If a partition's records
// differ from what the batch read, none of them is passed, and the error names the partition and range, with
// batch.CodeUnreplayable or a more specific code. Records are valid until yield returns.
func Input(ctx context.Context, p *plan.Plan, o Options, yield func(p batch.Partition, r *batch.Record) error) (err error) {
	r, e, err := oneBatch(ctx, p, o)
	if err != nil || e.Reset {
		return err
	}
	closing := func(close func(context.Context) error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		err = errors.Join(err, close(ctx))
	}
	for i := 0; i < len(e.Ranges); {
		id := e.Ranges[i].Source
		j := i
		for j < len(e.Ranges) && e.Ranges[j].Source == id {
			j++
		}
		if !slices.Contains(r.sources(), id) {
			return batch.NewError(batch.Permanent, batch.CodeUnreplayable, "read", fmt.Errorf("txid %d read source %s, which the pipeline doesn't have", e.Txid, id),
				"use the pipeline definition of that time")
		}
		em, err := r.open(id)
		if err != nil {
			return err
		}
		defer closing(em.Close)
		if _, err := em.Open(ctx, nil, false); err != nil {
			return err
		}
		for ; i < j; i++ {
			var recs []batch.Record
			err := compute.Reread(ctx, em, e.Txid, &e.Ranges[i], func(c *batch.Chunk) error {
				for k := range c.Records {
					recs = append(recs, copyRecord(&c.Records[k]))
				}
				return nil
			})
			if err != nil {
				return adviseLostInput(err, phrase.Plain(restoreInput))
			}
			for k := range recs {
				if err := yield(e.Ranges[i].Partition, &recs[k]); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (r *run) sources() (ids []string) {
	for _, s := range r.plan.Sources {
		ids = append(ids, s.ID)
	}
	return ids
}

func copyRecord(r *batch.Record) batch.Record {
	c := *r
	c.Key, c.Value = slices.Clone(r.Key), slices.Clone(r.Value)
	c.Headers = nil
	for _, h := range r.Headers {
		c.Headers = append(c.Headers, batch.Header{Key: strings.Clone(h.Key), Value: slices.Clone(h.Value)})
	}
	return c
}

// oneBatch finds the ledger entry of batch o.To.
func oneBatch(ctx context.Context, p *plan.Plan, o Options) (*run, *txstate.Entry, error) {
	r := newRun(p, o)
	if err := r.followStore(ctx); err != nil {
		return nil, nil, err
	}
	if err := r.chooseRange(ctx); err != nil {
		return nil, nil, err
	}
	for e, err := range o.Store.Store().Entries(ctx, r.o.To, r.o.To) {
		return r, &e, err
	}
	return nil, nil, usage("the ledger doesn't hold txid %d any more: it has been trimmed", r.o.To)
}

// Write is what a batch did to one key of a state.
type Write struct {
	Schema state.Schema
	Key    []value.Value // the columns that could be decoded; for a dropped window, its start
	// Op is "set", "add" (Change is merged into what is there), "delete", or "drop window" (all rows whose key begins with Key).
	Op     string
	Change []value.Value // what is added
	// Old and New are the values before and after the batch, or nil if there is no row. KnownOld and KnownNew report
	// whether each of them is known.
	Old, New           []value.Value
	KnownOld, KnownNew bool
}

// Written reports how the writes were obtained.
type Written struct {
	// Kept reports that the writes come from the kept changes, which lack values before the batch and sums after it.
	// Otherwise the batch was rerun.
	Kept bool
	// Different is the first batch, up to the requested one, that differs from the recording, if any. The writes are
	// then those of the rerun.
	Different *Different
}

// Writes calls yield with the writes of batch o.To, ordered by state and key. It reads the kept changes, or else reruns
// the batches up to o.To as Verify does. It does nothing for an entry that is not a batch (see NoBatch).
func Writes(ctx context.Context, p *plan.Plan, o Options, yield func(Write) error) (from Written, err error) {
	r, e, err := oneBatch(ctx, p, o)
	if err != nil {
		return from, err
	}
	if NoBatch(e) != "" {
		return from, nil
	}
	sets, ok, err := o.Store.Changes(ctx, e.Txid)
	if err != nil {
		return from, err
	}
	if ok {
		from.Kept = true
		snap, err := o.Store.Snapshot()
		if err != nil {
			return from, err
		}
		defer snap.Close() //nolint:errcheck // nothing was written
		schemas, err := r.keptSchemas(ctx, snap, e.Plan)
		if err != nil {
			return from, err
		}
		return from, r.passWrites(ctx, sets, schemas, nil, nil, yield)
	}
	if r.o.Dir == "" {
		dir, remove, err := scratch.Make("", "tridentd-replay-")
		if err != nil {
			return from, err
		}
		defer remove() //nolint:errcheck // nothing in it is of use; the next replay removes it
		r.o.Dir = filepath.Join(dir, "store")
	}
	if err := r.beginBefore(ctx); err != nil {
		return from, err
	}
	db, err := r.openStore(ctx)
	if err != nil {
		return from, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	if err := r.begin(ctx, db); err != nil {
		return from, err
	}
	if r.base >= r.o.To {
		panic("replay: a base snapshot is at the requested batch")
	}
	// Run all the batches, even if their results differ from the recording.
	drive := func(first, last batch.Txid) (*pebblestate.Snapshot, error) {
		d, err := r.drive(ctx, db, first, last, r.o.To+1)
		if err != nil {
			return nil, adviseLostInput(err, remedyLostHistory)
		}
		if d != nil && from.Different == nil {
			from.Different = r.describe(ctx, d)
		}
		return db.Snapshot()
	}
	r.plan.Ledger.Changes = false
	was, err := drive(r.base+1, r.o.To-1)
	if err != nil {
		return from, err
	}
	defer was.Close() //nolint:errcheck // nothing was written
	r.plan.Ledger.Changes = true
	is, err := drive(r.o.To, r.o.To)
	if err != nil {
		return from, err
	}
	defer is.Close() //nolint:errcheck // nothing was written
	if sets, _, err = db.Changes(ctx, e.Txid); err != nil {
		return from, err
	}
	schemas, err := schemasOf(is)
	if err != nil {
		return from, err
	}
	return from, r.passWrites(ctx, sets, schemas, is, was, yield)
}

// NoBatch returns the command that created an entry without reads or writes, such as "migrate (rename a=b)". It returns
// "" for a batch, and for an import, which writes rows as a batch does.
func NoBatch(e *txstate.Entry) string {
	switch {
	case !e.Reset || e.Imported != "":
		return ""
	case len(e.Migrated) > 0:
		return "migrate (" + strings.Join(plandiff.WithoutInternals(e.Migrated), "; ") + ")"
	}
	return "reset"
}

// keptSchemas returns the schemas of the states that a batch of a plan wrote, under their names at that time. They may
// since have been renamed, dropped or redefined.
func (r *run) keptSchemas(ctx context.Context, snap *pebblestate.Snapshot, sum uint64) (map[string]state.Schema, error) {
	schemas, err := schemasOf(snap)
	if err != nil {
		return nil, err
	}
	if was, ok := r.definition(ctx, sum); ok {
		for i := range was.States {
			schemas[was.States[i].Schema.Name] = was.States[i].Schema
		}
	}
	return schemas, nil
}

// rawSchema returns a schema that shows the keys and values of an unknown state as bytes.
func rawSchema(name string) state.Schema {
	return state.Schema{Name: name, Key: []state.Column{{Name: "key", Type: "bytes"}}, Values: []state.Column{{Name: "value", Type: "bytes"}}}
}

// passWrites decodes writes and passes them to yield. was and is are snapshots from before and after the batch. Both
// are nil if those are not available.
func (r *run) passWrites(ctx context.Context, sets []*state.WriteSet, schemas map[string]state.Schema, is, was *pebblestate.Snapshot, yield func(Write) error) error {
	for _, set := range sets {
		s, known := schemas[set.State]
		if !known {
			s = rawSchema(set.State)
		}
		for _, start := range set.DropWindows {
			key, err := []value.Value{value.BytesOf(start)}, error(nil)
			if known {
				key, err = query.Key(s, start)
			}
			if err != nil {
				return err
			}
			if err := yield(Write{Schema: s, Key: key, Op: "drop window"}); err != nil {
				return err
			}
		}
		var writes []*state.Write
		for _, shard := range set.Shards {
			for i := range shard {
				writes = append(writes, &shard[i])
			}
		}
		slices.SortFunc(writes, func(a, b *state.Write) int { return strings.Compare(string(a.Key), string(b.Key)) })
		for _, w := range writes {
			d, err := decodeWrite(ctx, s, known, w, is, was)
			if err != nil {
				return err
			}
			if err := yield(d); err != nil {
				return err
			}
		}
	}
	return nil
}

// decodeWrite decodes one write. If the state's schema is not known, it returns the key and the values as bytes.
func decodeWrite(ctx context.Context, s state.Schema, known bool, w *state.Write, is, was *pebblestate.Snapshot) (d Write, err error) {
	if known && s.Kind == "opaque" { // an operator's index has keys of its own
		if key, err := query.Key(s, w.Key); err != nil || len(key) < len(s.Key) {
			s, known = rawSchema(s.Name), false
		}
	}
	d = Write{Schema: s, Key: []value.Value{value.BytesOf(w.Key)}}
	if known {
		if d.Key, err = query.Key(s, w.Key); err != nil {
			return d, err
		}
	}
	values := func(val []byte) ([]value.Value, error) {
		if !known {
			return []value.Value{value.BytesOf(val)}, nil
		}
		row, err := query.Decode(nil, s, w.Key, val)
		if err != nil {
			return nil, err
		}
		return row[len(s.Key):], nil
	}
	switch w.Op {
	case state.Set:
		d.Op, d.KnownNew = "set", true
		d.New, err = values(w.Value)
	case state.Merge:
		d.Op = "add"
		var change []byte
		if change, err = aggcell.Folded(w.Value); err == nil {
			d.Change, err = values(change)
		}
	case state.Delete:
		d.Op, d.KnownNew = "delete", true
	}
	if err != nil || was == nil {
		return d, err
	}
	for _, side := range []struct {
		snap  *pebblestate.Snapshot
		to    *[]value.Value
		known *bool
	}{{was, &d.Old, &d.KnownOld}, {is, &d.New, &d.KnownNew}} {
		val, ok, err := side.snap.Get(ctx, s.Name, w.Key)
		if err != nil {
			return d, err
		}
		*side.known, *side.to = true, nil
		if ok {
			if *side.to, err = values(val); err != nil {
				return d, err
			}
		}
	}
	return d, nil
}
