package scripted

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/cluster/remote"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/pebblestate"
)

// OnSlots runs the batches as a cluster does, with all slots in this process. It returns the first difference from
// want, the store that a single process has left, or "".
func (in *Input) OnSlots(
	ctx context.Context, pl *plan.Plan, want *pebblestate.DB, slots int, c Circumstances,
) (_ string, err error) {
	distributed := *pl
	distributed.Cluster = &plan.Cluster{Slots: slots}
	var stores []*pebblestate.DB // the master's, then those of the slots
	defer func() {
		for _, db := range stores {
			err = errors.Join(err, db.Close())
		}
	}()
	for range 1 + slots {
		db, err := pebblestate.Open(ctx, pebblestate.Options{
			Dir: "data", FS: vfs.NewMem(), Pipeline: pl.Name, Shards: want.Shards(), CreateIfMissing: true,
		})
		if err != nil {
			return "", err
		}
		stores = append(stores, db)
	}
	cfg := in.config(&distributed, stores[0], c)
	cluster := &localCluster{stores: stores[1:], onCall: c.OnCall, prepared: map[batch.Txid]protocol.Run{}}
	cluster.changed.L = &cluster.mu
	var x *exec.Executor
	worker := exec.NewWorker(exec.WorkerConfig{
		Config:       cfg,
		AskTable:     func(_ context.Context, request []byte) ([]byte, error) { return x.ServeTable(request) },
		NewSpillFile: func() (spill.File, error) { return stores[0].NewSpillFile() },
	})
	cluster.memory = worker.Memory()
	for slot, db := range cluster.stores {
		cluster.slots = append(cluster.slots, worker.Slot(slot, db))
	}
	cfg.Cluster = cluster
	x = exec.New(cfg)
	if err := errors.Join(in.drive(ctx, x, c), worker.Close(ctx), cluster.failed); err != nil {
		return "", err
	}
	if c.Spill > 0 && cluster.memory.Held() != 0 {
		return fmt.Sprintf("%d bytes of the budget are held after the last batch", cluster.memory.Held()), nil
	}
	if diff, err := ledgerDiff(ctx, want, stores[0]); diff != "" || err != nil {
		return diff, err
	}
	return placementDiff(ctx, pl, want, stores)
}

func ledgerDiff(ctx context.Context, want, got ledgerReader) (string, error) {
	wanted, err := Entries(ctx, want)
	if err != nil {
		return "", err
	}
	entries, err := Entries(ctx, got)
	if err != nil || len(entries) != len(wanted) {
		return fmt.Sprintf("%d batches have committed, not %d", len(entries), len(wanted)), err
	}
	for i := range wanted {
		if w, g := &wanted[i], &entries[i]; w.Chain != g.Chain || w.Counts != g.Counts {
			return fmt.Sprintf("txid %d differs in %s", w.Txid, entryDiff(w, g)), nil
		}
	}
	return "", nil
}

// placementDiff checks that each row of want is where a cluster would put it, and that there are no others.
func placementDiff(ctx context.Context, pl *plan.Plan, want *pebblestate.DB, stores []*pebblestate.DB) (string, error) {
	homes := compute.Homes(pl, want.Shards())
	for _, schema := range compute.SchemasOf(pl) {
		all, err := rowsOf(ctx, want, schema.Name)
		if err != nil {
			return "", err
		}
		expected := make([][]pebblestate.Row, len(stores))
		for _, row := range all {
			at := 0
			if home := homes[schema.Name]; home != nil {
				at = 1 + home(row.Key)%(len(stores)-1)
			}
			expected[at] = append(expected[at], row)
			if at > 0 && pl.Ledger.Changes { // the master gets all rows, and keeps them because its store is not placed here
				expected[0] = append(expected[0], row)
			}
		}
		for i, db := range stores {
			rows, err := rowsOf(ctx, db, schema.Name)
			same := func(a, b pebblestate.Row) bool { return slices.Equal(a.Key, b.Key) && slices.Equal(a.Value, b.Value) }
			if err != nil || !slices.EqualFunc(rows, expected[i], same) {
				return fmt.Sprintf("state %s: store %d holds %x, not %x", schema.Name, i, rows, expected[i]), err
			}
		}
	}
	return "", nil
}

func rowsOf(ctx context.Context, db *pebblestate.DB, name string) (rows []pebblestate.Row, _ error) {
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	for row, err := range snap.Scan(ctx, name, nil, nil) {
		if err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// localCluster is an remote.Cluster without failures. It calls its slots directly.
type localCluster struct {
	stores []*pebblestate.DB
	memory *spill.Pool
	onCall func(txid batch.Txid, slots, frameBytes int) // may be nil; called with mu held

	mu        sync.Mutex
	changed   sync.Cond // after a run has been prepared, and when a call's context ends
	slots     []*remote.Slot
	begun     uint64
	prepared  map[batch.Txid]protocol.Run // after committed
	committed batch.Txid
	failed    error // of a commit
}

func (c *localCluster) Owners() []string { return make([]string, len(c.stores)) }

func (c *localCluster) Memory() *spill.Pool { return c.memory }

func (c *localCluster) Begin(ref protocol.Ref) remote.Run {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.begun++
	r := &localRun{localCluster: c, id: protocol.Run{Master: 1, Seq: c.begun}, txid: ref.Txid}
	r.inboxes = make([]protocol.Execute, len(c.stores))
	return r
}

type localRun struct {
	*localCluster
	id      protocol.Run
	txid    batch.Txid
	inboxes []protocol.Execute // by slot: the frames for its next call
}

func (r *localRun) Call(ctx context.Context, kind protocol.Kind, requests [][]byte) ([]protocol.Reply, error) {
	steps, err := r.steps(ctx, kind, requests)
	if err != nil {
		return nil, err
	}
	var replies []protocol.Reply
	for slot, step := range steps {
		if step == nil {
			continue
		}
		body, frames, err := step(ctx)
		if err != nil {
			body = spill.BlocksOf(remote.AppendError(nil, err))
		}
		replies = append(replies, protocol.Reply{Slot: slot, Body: body, Failed: err != nil})
		for to, frame := range frames {
			if frame != nil {
				in := &r.inboxes[to]
				in.Frames = append(in.Frames, frame)
				in.Call.Needs = append(in.Call.Needs, protocol.FrameID{From: slot})
			}
		}
	}
	if kind == protocol.Prepare {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.prepared[r.txid] = r.id
		r.changed.Broadcast()
	}
	return replies, nil
}

// steps waits until a call may execute, and returns the function of each slot that takes part.
func (r *localRun) steps(ctx context.Context, kind protocol.Kind, requests [][]byte) ([]remote.StepFunc, error) {
	defer context.AfterFunc(ctx, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.changed.Broadcast()
	})()
	r.mu.Lock()
	defer r.mu.Unlock()
	var over []protocol.Run
	if kind != protocol.Read {
		for r.txid-1 > r.committed && r.prepared[r.txid-1].Seq == 0 {
			if ctx.Err() != nil {
				return nil, context.Cause(ctx)
			}
			r.changed.Wait()
		}
		for txid := r.committed + 1; txid < r.txid; txid++ {
			over = append(over, r.prepared[txid])
		}
	}
	steps := make([]remote.StepFunc, len(requests))
	called, frameBytes := 0, 0
	for slot, body := range requests {
		if body != nil {
			x := r.inboxes[slot]
			x.Call.Run = r.id
			x.Call.Kind = kind
			x.Call.Body = body
			x.Over = over
			steps[slot], r.inboxes[slot] = r.slots[slot].Step(x), protocol.Execute{}
			called++
			for _, frame := range x.Frames {
				frameBytes += int(frame.Size())
			}
		}
	}
	if r.onCall != nil && kind != protocol.Read {
		r.onCall(r.txid, called, frameBytes)
	}
	return steps, nil
}

func (r *localRun) Commit() {
	r.mu.Lock()
	for slot, s := range r.slots {
		commit := []pebblestate.Commit{pebblestate.PartCommit(r.txid, s.Sets(r.id), nil).OfSlot(slot, len(r.slots))}
		r.failed = errors.Join(r.failed, r.stores[slot].Commit(context.Background(), commit))
		s.Applied(r.id)
	}
	r.committed = r.txid
	delete(r.prepared, r.txid)
	r.mu.Unlock()
	r.End()
}

func (r *localRun) End() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.slots {
		s.Release(r.id)
	}
}
