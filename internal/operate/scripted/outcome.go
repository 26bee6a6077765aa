package scripted

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/internal/runtime/verify/purity"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// outcome holds the store that a run has produced, with its ledger and its digest.
type outcome struct {
	pl          *plan.Plan
	fs          vfs.FS
	entries     []txstate.Entry
	digest      uint64
	sent        sent
	fingerprint uint64 // see fingerprintOf; 0 unless the run is serial
	// resumedAfter is the last txid that the store held before the run.
	resumedAfter batch.Txid
}

// diff describes the first difference between got and o, or returns "" if there is none.
func (o *outcome) diff(ctx context.Context, got *outcome) string {
	if len(o.entries) != len(got.entries) {
		return fmt.Sprintf("%d batches committed, not %d", len(got.entries), len(o.entries))
	}
	for i := range o.entries {
		w, g := &o.entries[i], &got.entries[i]
		if w.Chain != g.Chain {
			details := o.sent.diff(got.sent, o.pl, w.Txid) + o.rows(ctx, got)
			return fmt.Sprintf("txid %d is the first that differs: %s%s", w.Txid, entryDiff(w, g), details)
		}
	}
	if o.digest != got.digest {
		return fmt.Sprintf("the final state differs: digest %016x, not %016x%s", got.digest, o.digest, o.rows(ctx, got))
	}
	return ""
}

// fingerprintOf returns a digest of the results in a store. Unlike the ledger's chain, it leaves out the paths of
// static tables, which a test may create in a temporary directory.
func fingerprintOf(ctx context.Context, pl *plan.Plan, db *pebblestate.DB, entries []txstate.Entry) (uint64, error) {
	var all []byte
	add := func(b []byte) { all = binary.BigEndian.AppendUint64(all, xxhash.Sum64(b)) }
	for i := range entries {
		add(fmt.Append(nil, entries[i].States, entries[i].Sinks, entries[i].Counts))
	}
	for _, schema := range compute.SchemasOf(pl) {
		rows, err := rowsOf(ctx, db, schema.Name)
		if err != nil {
			return 0, err
		}
		for _, row := range rows {
			add(row.Key)
			add(row.Value)
		}
	}
	return xxhash.Sum64(all), nil
}

func entryDiff(w, g *txstate.Entry) string {
	for j := range min(len(w.Ranges), len(g.Ranges)) {
		if w.Ranges[j].Input != g.Ranges[j].Input {
			return fmt.Sprintf("what was read of %s", w.Ranges[j].Range)
		}
	}
	for _, s := range slices.Concat(w.States, g.States) {
		inBoth := slices.Contains(w.States, s) && slices.Contains(g.States, s)
		if !inBoth && s.State != compute.SinksState {
			return "state " + s.State
		}
	}
	for _, s := range slices.Concat(w.Sinks, g.Sinks) {
		if !slices.Contains(w.Sinks, s) || !slices.Contains(g.Sinks, s) {
			return "sink " + s.Sink
		}
	}
	return fmt.Sprintf("what it changed: %v, not %v", g.States, w.States)
}

// rows describes the first few rows that differ between the final states of o and got.
func (o *outcome) rows(ctx context.Context, got *outcome) string {
	const shown = 3
	private := compute.PrivateStates(o.pl)
	var b strings.Builder
	err := o.compare(ctx, got, func(name string, c *replay.Change) bool {
		cols, n := query.Columns(c.Schema), len(c.Schema.Key)
		key := text(cols[:n], c.Key)
		fmt.Fprintf(&b, "\n  state %s, key %s: ", name, purity.Excerpt(key, key))
		if private[name] && c.Now != nil && c.Was != nil {
			b.WriteString("the operator keeps different values")
		} else {
			now, was := text(cols[n:], c.Now), text(cols[n:], c.Was)
			fmt.Fprintf(&b, "%s, not %s", purity.Excerpt(now, was), purity.Excerpt(was, now))
		}
		return strings.Count(b.String(), "\n") < shown
	})
	if err != nil {
		fmt.Fprintf(&b, "\n  (its rows can't be compared: %v)", err)
	}
	return b.String()
}

func text(cols []state.Column, row []value.Value) string {
	if row == nil {
		return "no row"
	}
	var all []string
	for i, v := range row {
		all = append(all, cols[i].Name+"="+string(value.AppendText(nil, v)))
	}
	return strings.Join(all, " ")
}

// compare passes the rows that differ to each until it returns false.
func (o *outcome) compare(ctx context.Context, got *outcome, each func(name string, c *replay.Change) bool) (err error) {
	var snaps [2]*pebblestate.Snapshot
	for i, side := range []*outcome{o, got} {
		db, oerr := OpenStore(ctx, side.pl, side.fs)
		if oerr != nil {
			return oerr
		}
		defer db.Close() //nolint:errcheck // nothing was written
		if snaps[i], err = db.Snapshot(); err != nil {
			return err
		}
		defer snaps[i].Close() //nolint:errcheck // nothing was written
	}
	schemas, err := snaps[0].Schemas()
	if err != nil {
		return err
	}
	more, err := snaps[1].Schemas()
	if err != nil {
		return err
	}
	seen := map[string]bool{compute.SinksState: true} // its rows are only digests of the output
	for _, s := range append(schemas, more...) {
		if seen[s.Name] {
			continue
		}
		seen[s.Name] = true
		for c, err := range replay.Changes(ctx, snaps[0], snaps[1], s.Name) {
			if err != nil {
				return err
			}
			if !each(s.Name, &c) {
				return nil
			}
		}
	}
	return nil
}

// crashPoint is what a crash just before a sync would have left on disk.
type crashPoint struct {
	sync int // its number, from 1
	fs   vfs.FS
	sent sent // by the whole run, also after this point
}

// crash runs the batches, and returns copies of the file system as a crash just before a sync would have left it. It
// takes a copy at each sync that the options select. lost is the percentage of unsynced data that each copy loses. It
// also returns the number of syncs.
func (in *Input) crash(ctx context.Context, build Build, lost int, o Options) (points []crashPoint, syncs int, err error) {
	stride := 1
	if limit := o.Crashes; limit > 0 { // count the syncs first, so that only the needed copies take memory
		n, err := in.syncs(ctx, build, vfs.NewMem(), sent{}, func(int) {})
		if err != nil {
			return nil, 0, err
		}
		stride = max(1, (n+limit-1)/limit)
	}
	mem := vfs.NewCrashableMem()
	rng := rand.New(rand.NewPCG(1, 2)) // picks the blocks that are lost
	output := sent{}
	syncs, err = in.syncs(ctx, build, mem, output, func(n int) {
		skipped := o.SkipCrash != nil && o.SkipCrash(n)
		if n%stride == 0 && !skipped {
			left := mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100 - lost, RNG: rng})
			points = append(points, crashPoint{n, left, output})
		}
	})
	return points, syncs, err
}

// syncs runs the batches and returns the number of syncs. Before every sync, it calls the function each with that
// sync's number.
func (in *Input) syncs(ctx context.Context, build Build, mem vfs.FS, output sent, each func(n int)) (int, error) {
	var mu sync.Mutex
	n := 0
	fs := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch op.Kind {
		case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
			mu.Lock()
			defer mu.Unlock()
			n++
			each(n)
		}
		return nil
	}))
	_, err := in.once(ctx, build, fs, output, Circumstances{Procs: 2, Pending: 2})
	mu.Lock()
	defer mu.Unlock()
	return n, err
}
