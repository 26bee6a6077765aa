package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/cluster/remote"
	"github.com/tridentd/tridentd/internal/cluster/share"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// To the protocol, a change of the pipeline is a run whose only call is a Prepare (ADR 0071). In that call each slot
// fetches its edits from the master, and makes its write sets from them.

// changeCall is the body of that call, and of its reply. No call of a batch begins with this byte.
var changeCall = []byte{0xff}

// Change is one attempt at a change of the pipeline. It implements migrate.Slots, and is for one goroutine.
type Change struct {
	master *Master
	run    remote.Run

	serving sync.RWMutex // held for reading while a page is served, and for writing by Close
	edits   *share.Edits // immutable once Prepare has published them; nil after Close
}

// BeginChange starts the master under an epoch that no batch will have, and waits for all slots. The master's store
// must be seeded, and can then be read. The caller closes the change, and the master also after an error.
func (m *Master) BeginChange(ctx context.Context, db *pebblestate.DB, epoch batch.Epoch) (*Change, error) {
	// The new version could not be relied on to deliver what the previous one has left.
	if err := deliver.CheckSettled(ctx, m.cfg.Plan, m.worker.log); err != nil {
		return nil, err
	}
	if err := m.Start(ctx, epoch); err != nil {
		return nil, err
	}
	if err := m.AwaitSlots(ctx, db); err != nil {
		return nil, err
	}
	return &Change{master: m, edits: share.NewEdits(db, m.worker.slots)}, nil
}

// Close removes the temporary file with the new rows.
func (c *Change) Close() {
	c.serving.Lock()
	defer c.serving.Unlock()
	c.edits.Close()
	c.edits = nil
}

// Attempt implements migrate.Slots.
func (c *Change) Attempt() batch.Attempt { return batch.Attempt{Epoch: c.master.epoch, N: 1} }

// Write implements migrate.Slots.
func (c *Change) Write(home int, name string, w state.Write) {
	slots := c.master.worker.slots
	if home >= 0 {
		c.edits.Add(home%slots, name, w)
		return
	}
	for slot := range slots {
		c.edits.Add(slot, name, w)
	}
}

// Prepare implements migrate.Slots. The run is never ended, because the outcome of its commit may be unknown. The next
// master tells the slots what the ledger has.
func (c *Change) Prepare(ctx context.Context, txid batch.Txid, cleared []string) error {
	m := c.master
	if err := c.edits.Finish(cleared); err != nil {
		return fmt.Errorf("writing the new rows to a temporary file: %w", err)
	}
	m.change.Store(c)
	c.run = m.Begin(protocol.Ref{Txid: txid, Attempt: c.Attempt()})
	replies, err := c.run.Call(ctx, protocol.Prepare, slices.Repeat([][]byte{changeCall}, m.worker.slots))
	if err != nil {
		return err
	}
	for _, r := range replies {
		if !r.Failed {
			continue
		}
		cause, err := r.Body.Bytes()
		if err != nil {
			return err
		}
		return remote.DecodeError(cause)
	}
	m.worker.log.Info("the slots have prepared the change", "txid", uint64(txid))
	return nil
}

// Commit implements migrate.Slots.
func (c *Change) Commit() { c.run.Commit() }

// serveChange answers a request of tenure.editsOf.
func (m *Master) serveChange(request []byte) ([]byte, error) {
	in := enc.NewReader(request)
	epoch := batch.Epoch(in.Uvarint())
	slot := in.Uvarint()
	page := in.Uvarint()
	if err := in.Done(); err != nil {
		return nil, err
	}
	c := m.change.Load()
	if c == nil || c.Attempt().Epoch != epoch { // the request is for another master
		return nil, errNotYet
	}
	c.serving.RLock()
	defer c.serving.RUnlock()
	if c.edits == nil {
		return nil, errNotYet
	}
	return c.edits.Page(slot, page)
}

// editsOf returns the source of the slot's part of the change that the master of an epoch prepares.
func (t *tenure) editsOf(master batch.Epoch) share.FetchPage {
	return func(ctx context.Context, page uint64) ([]byte, error) {
		request := enc.AppendUvarint(nil, uint64(master))
		request = enc.AppendUvarint(request, uint64(t.slot))
		request = enc.AppendUvarint(request, page)
		return t.worker.askMaster(askChange)(ctx, request)
	}
}

// The remaining methods stand in for those of remote.Slot, which knows only the runs of batches.

func (t *tenure) step(x protocol.Execute) remote.StepFunc {
	if !slices.Equal(x.Call.Body, changeCall) {
		return t.exec.Step(x)
	}
	c := t.share.Load().NewChange()
	t.changes[x.Call.Run] = c
	return func(ctx context.Context) (*spill.Blocks, []*spill.Blocks, error) {
		return spill.BlocksOf(changeCall), nil, c.Build(ctx, x.Call.Ref.Txid, t.editsOf(x.Call.Run.Master))
	}
}

// spilled reports whether later runs must wait until a run is applied.
func (t *tenure) spilled(run protocol.Run) bool { return t.changes[run] != nil || t.exec.Spilled(run) }

func (t *tenure) prepared(run protocol.Run) (sets []*state.WriteSet, output *spill.Blocks) {
	if c := t.changes[run]; c != nil {
		return c.Sets(), nil
	}
	return t.exec.Sets(run), t.exec.Output(run)
}

func (t *tenure) applied(run protocol.Run) {
	if t.changes[run] != nil {
		run = protocol.Run{} // to the executor, these are like write sets from the journal
	}
	t.exec.Applied(run)
}

func (t *tenure) release(run protocol.Run) {
	if c := t.changes[run]; c != nil {
		c.Close()
		delete(t.changes, run)
	}
	t.exec.Release(run)
}
