package protocol_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
)

// This file models a sink that the slots deliver. A slot's output is its write set.

// outlet is one slot's part of the sink's destination.
type outlet struct {
	epoch uint64
	marker
	prepared  *output
	published map[protocol.Ref]bool
}

// marker is the progress that is stored with the output.
type marker struct {
	generation uint64
	txid       batch.Txid
}

type output struct {
	protocol.Ref
	rows rows
}

// hasOutput reports whether a batch has output for the sink.
func (w *world) hasOutput(e entry) bool { return e.Txid > 0 && e.salt%4 < w.outputQuarters }

// publish makes a slot's prepared output visible. It must be the slot's next part of a committed batch.
func (w *world) publish(slot int, generation uint64) {
	o, entries := &w.outlets[slot], w.ledger.generations[generation].entries
	out := o.prepared
	require(int(out.Txid) < len(entries) && entries[out.Txid].Ref == out.Ref,
		"slot %d delivers %v, which has not committed", slot, out.Ref)
	require(!o.published[out.Ref], "slot %d delivers %v twice", slot, out.Ref)
	require(w.firstUndelivered(slot, entries) == out.Txid, "slot %d delivers %v out of order", slot, out.Ref)
	want := w.job.share(w.job.sequential(entries[out.Txid-1].state, entries[out.Txid].span), slot)
	require(maps.Equal(out.rows, want), "slot %d delivers wrong rows for %v", slot, out.Ref)
	if o.published == nil {
		o.published = map[protocol.Ref]bool{}
	}
	o.published[out.Ref], o.marker, o.prepared = true, marker{generation, out.Txid}, nil
	w.note("delivery")
}

// firstUndelivered returns the first batch whose output a slot has not delivered, or the txid after the entries.
func (w *world) firstUndelivered(slot int, entries []entry) batch.Txid {
	i := slices.IndexFunc(entries, func(e entry) bool { return w.hasOutput(e) && !w.outlets[slot].published[e.Ref] })
	if i < 0 {
		i = len(entries)
	}
	return batch.Txid(i)
}

// delivered reports whether the destination has all output of the entries.
func (w *world) delivered(entries []entry) bool {
	for slot := range w.outlets {
		if int(w.firstUndelivered(slot, entries)) < len(entries) {
			return false
		}
	}
	return true
}

// checkKept requires that a store, behind which the journal may be trimmed, has passed no undelivered output.
func (w *world) checkKept(slot int, s store) {
	if s.generation == 0 {
		return
	}
	first := w.firstUndelivered(slot, w.ledger.generations[s.generation].entries)
	require(s.txid < first, "slot %d is at txid %d, and has lost the output of txid %d", slot, s.txid, first)
}

// checkReported requires that the master does not take output for delivered too early.
func (l *leader) checkReported() {
	if txid := l.committed.Txid; l.placement.Seeded && l.protocol.Delivered(txid) {
		entries := l.ledger.generations[l.placement.Generation].entries
		require(l.delivered(entries[:txid+1]), "the master takes txid %d for delivered", txid)
	}
}

// atOutlet changes the slot's outlet, unless the owner is fenced there. A claim fences earlier owners first.
func (o *owner) atOutlet(op string, change func(*outlet) error, answer func(error)) {
	at, epoch := &o.outlets[o.role], o.store.generation<<32|uint64(o.epoch)
	claims := op == "claim"
	var err error
	o.request(o.in, func() {
		if claims {
			at.epoch = max(at.epoch, epoch)
		}
		switch {
		case at.epoch != epoch && o.planted != noFencing:
			err = errFenced
			o.note("late " + op + " by a zombie")
		case !o.chance(o.faults.ambiguous):
			err = change(at)
		case o.chance(0.5):
			_, err = change(at), errUnknown
		default:
			err = errUnknown
		}
	}, func() {
		o.claimed = err == nil && (claims || o.claimed)
		answer(err)
	})
}

// claimOutlet makes o.marker valid.
func (o *owner) claimOutlet(answer func(error)) {
	if o.claimed {
		answer(nil)
		return
	}
	o.atOutlet("claim", func(at *outlet) error {
		o.marker, at.prepared = at.marker, nil
		return nil
	}, answer)
}

func (o *owner) prepare(out output, answer func(error)) {
	o.claimOutlet(func(err error) {
		if err != nil {
			answer(err)
			return
		}
		o.atOutlet("prepare", func(at *outlet) error {
			at.prepared = &out
			return nil
		}, answer)
	})
}

// offer has the destination check and prepare the output of a call.
func (o *owner) offer(call protocol.Call, writes rows, answer func(error)) {
	require(!o.offered && !o.delivering, "slot %d offers %v while its target is in use", o.role, call.Ref)
	require(call.Ref.Txid == o.store.txid+1, "slot %d offers %v at txid %d", o.role, call.Ref, o.store.txid)
	o.offered = true
	o.prepare(output{call.Ref, writes}, func(err error) {
		if errors.Is(err, errFenced) { // the owner would not find out otherwise, because it appends nothing
			o.resign()
			return
		}
		answer(err)
	})
}

func (o *owner) withdraw() {
	require(o.offered && !o.delivering, "slot %d has nothing to withdraw", o.role)
	o.note("withdrawn output")
	o.delivering = true
	o.atOutlet("abort", func(at *outlet) error {
		if o.planted == publishOnAbort && at.prepared != nil {
			o.publish(o.role, o.store.generation)
		}
		at.prepared = nil
		return nil
	}, func(error) {
		o.delivering, o.offered = false, false
		o.slot.Withdrawn()
		o.act()
	})
}

func (o *owner) commitOutput(out output, answer func(error)) {
	if o.chance(o.faults.late) {
		o.wakes = o.now + o.upTo(8*sessionTimeout)
	}
	generation := o.store.generation
	o.atOutlet("commit", func(at *outlet) error {
		if o.planted == noFencing { // the destination keeps each client's transaction
			at.prepared = &out
		}
		if at.prepared == nil || o.chance(o.faults.fail) { // the transaction has timed out
			at.prepared = nil
			return errCall
		}
		o.publish(o.role, generation)
		return nil
	}, func(err error) {
		if err == nil {
			o.marker = marker{generation, out.Txid}
		}
		answer(err)
	})
}

// deliver commits what is prepared. Failing that, it sends the journal's output unless the marker shows that it is there.
func (o *owner) deliver(a protocol.Deliver) {
	require(!o.delivering && !o.seeding && a.Ref.Txid == o.store.txid+1, "slot %d cannot deliver %v", o.role, a.Ref)
	o.delivering = true
	done := func(err error) {
		if err != nil {
			o.resign()
			return
		}
		o.delivering, o.offered = false, false
		o.slot.Delivered()
		o.act()
	}
	out := output{a.Ref, o.journaled[a.Ref]}
	resend := func() {
		o.claimOutlet(func(err error) {
			switch holds := o.marker.generation == o.store.generation && o.marker.txid >= out.Txid; {
			case err != nil:
				done(err)
			case holds && o.planted != noMarker:
				o.note("delivery skipped")
				done(nil)
			default:
				o.note("delivery from the journal")
				o.prepare(out, func(err error) {
					if err != nil {
						done(err)
						return
					}
					o.commitOutput(out, done)
				})
			}
		})
	}
	switch {
	case out.rows == nil, !o.offered && o.planted == noFinishing:
		o.soon(o.in, func() { done(nil) })
	case !o.offered:
		resend()
	default:
		o.commitOutput(out, func(err error) {
			if err != nil {
				resend()
				return
			}
			done(nil)
		})
	}
}

// bug is a mistake that the simulated owners make.
type bug string

const (
	noFencing      bug = "the destination accepts a zombie's delivery"
	noMarker       bug = "a new owner delivers without looking at the marker"
	noFinishing    bug = "a new owner does not finish committed output"
	publishOnAbort bug = "the output of an aborted run is published"
	earlyRestore   bug = "a record lets a restore apply undelivered batches"
)

func TestSimulationFindsBugsInDelivery(t *testing.T) {
	for planted, want := range map[bug]string{
		noFencing: "twice", noMarker: "twice", noFinishing: "has lost the output", publishOnAbort: "has not committed",
		earlyRestore: "has lost the output",
	} {
		var failure any
		for seed := uint64(1); seed < 200 && failure == nil; seed++ {
			w := newWorld(seed, map[string]int{})
			w.planted = planted
			failure, _ = attempt(func() { w.run(w.finished) })
		}
		if text, _ := failure.(string); !strings.Contains(text, want) {
			t.Errorf("%s: the simulation reports %v", planted, failure)
		}
	}
}
