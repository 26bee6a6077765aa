package cluster

import (
	"context"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/runtime/cluster/protocol"
	"github.com/tridentd/tridentd/internal/runtime/cluster/share"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/remote"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// To the protocol, a change of the pipeline is a run whose only call is a Prepare (ADR 0071). In that call each slot
// fetches its edits from the master, and makes its write sets from them.

// changeCall is the body of that call, and of its reply. No call of a batch begins with this byte.
var changeCall = []byte{0xff}

// changePageBytes is the size of a page of edits. A shorter page is the last.
const changePageBytes = 512 << 10

// Change is one attempt at a change of the pipeline. It implements migrate.Slots, and is for one goroutine.
type Change struct {
	master *Master
	edits  [][]byte // by slot; immutable once Prepare has published them
	run    remote.Run
}

// BeginChange starts the master under an epoch that no batch will have, and waits for all slots. The master's store
// must be seeded, and can then be read. The caller closes the master, also after an error.
func (m *Master) BeginChange(ctx context.Context, db *pebblestate.DB, epoch batch.Epoch) (*Change, error) {
	// The new version could not be relied on to deliver what the previous one has left.
	if err := deliver.CheckSettled(ctx, m.cfg.Plan, m.worker.log); err != nil {
		return nil, err
	}
	if err := m.Start(ctx, epoch); err != nil {
		return nil, err
	}
	return &Change{master: m, edits: make([][]byte, m.worker.slots)}, m.AwaitSlots(ctx, db)
}

// Attempt implements migrate.Slots.
func (c *Change) Attempt() batch.Attempt { return batch.Attempt{Epoch: c.master.epoch, N: 1} }

// Write implements migrate.Slots.
func (c *Change) Write(home int, name string, w state.Write) {
	if home >= 0 {
		slot := home % len(c.edits)
		c.edits[slot] = share.AppendEdit(c.edits[slot], name, w)
		return
	}
	for slot := range c.edits {
		c.edits[slot] = share.AppendEdit(c.edits[slot], name, w)
	}
}

// Prepare implements migrate.Slots. The run is never ended, because the outcome of its commit may be unknown. The next
// master tells the slots what the ledger has.
func (c *Change) Prepare(ctx context.Context, txid batch.Txid, cleared []string) error {
	m := c.master
	for slot, writes := range c.edits {
		c.edits[slot] = append(share.AppendCleared(nil, cleared), writes...)
	}
	m.change.Store(c)
	c.run = m.Begin(protocol.Ref{Txid: txid, Attempt: c.Attempt()})
	replies, err := c.run.Call(ctx, protocol.Prepare, slices.Repeat([][]byte{changeCall}, len(c.edits)))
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

// serveChange answers a request of tenure.fetchEdits.
func (m *Master) serveChange(request []byte) ([]byte, error) {
	in := enc.NewReader(request)
	epoch := batch.Epoch(in.Uvarint())
	slot := in.Uvarint()
	offset := in.Uvarint()
	if err := in.Done(); err != nil {
		return nil, err
	}
	c := m.change.Load()
	if c == nil || c.Attempt().Epoch != epoch { // the request is for another master
		return nil, errNotYet
	}
	if slot >= uint64(len(c.edits)) || offset > uint64(len(c.edits[slot])) {
		return nil, errors.New("a slot has asked for rows that the change does not have")
	}
	rest := c.edits[slot][offset:]
	return rest[:min(len(rest), changePageBytes)], nil
}

// fetchEdits returns the slot's part of the change that the master of an epoch prepares.
func (t *tenure) fetchEdits(ctx context.Context, master batch.Epoch) (edits []byte, _ error) {
	for {
		request := enc.AppendUvarint(nil, uint64(master))
		request = enc.AppendUvarint(request, uint64(t.slot))
		request = enc.AppendUvarint(request, uint64(len(edits)))
		page, err := t.worker.askMaster(askChange)(ctx, request)
		if err != nil {
			return nil, err
		}
		edits = append(edits, page...)
		if len(page) < changePageBytes {
			return edits, nil
		}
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
		edits, err := t.fetchEdits(ctx, x.Call.Run.Master)
		if err != nil {
			return nil, nil, err
		}
		return spill.BlocksOf(changeCall), nil, c.Build(ctx, x.Call.Ref.Txid, edits)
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
