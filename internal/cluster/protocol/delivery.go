package protocol

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
)

// This file holds the part of the protocol in which slots deliver output to the targets of sinks.

// delivery is what a slot knows about its targets. They work on one batch at a time, the one after the last batch in
// the slot's store.
type delivery struct {
	holder *work      // the run whose output the targets are checking or have prepared
	busy   bool       // Deliver or Withdraw is in progress
	done   batch.Txid // the last batch that this owner has delivered
}

// Delivered answers Deliver.
func (s *Slot) Delivered() {
	s.delivery = delivery{done: s.self.Applied + 1}
	s.advance()
}

// SetReceipts sets the receipts that the slot reports to the master. Call it before the call of Restored, Seeded or
// Applied that the receipts belong to.
func (s *Slot) SetReceipts(receipts string) { s.self.Receipts = receipts }

// Withdrawn answers Withdraw.
func (s *Slot) Withdrawn() {
	s.delivery.busy = false
	s.advance()
}

// acquireTargets reserves the targets for a run's Offer, and reports whether it could.
func (s *Slot) acquireTargets(w *work) bool {
	d := &s.delivery
	if d.holder != nil || d.busy || w.ref.Txid != s.self.Applied+1 {
		return false
	}
	d.holder, w.offers = w, true
	return true
}

// withdrawDead requests a Withdraw if the targets are reserved for a run that has ended and will not be delivered.
func (s *Slot) withdrawDead() {
	d, w := &s.delivery, s.delivery.holder
	if w == nil || !w.dead || w.busy || d.busy {
		return
	}
	if committed := s.committed > s.self.Applied && s.pending[0].Value == w; !committed || s.seed != nil {
		d.holder = nil
		d.busy = true
		s.out = append(s.out, Withdraw{})
	}
}

// undelivered reports whether a write set may have output that the targets lack. For a write set that was restored from
// the journal, it assumes so unless the master has announced its delivery.
func (s *Slot) undelivered(p Prepared[*work]) bool {
	return p.Txid > s.delivery.done && (p.Value == nil && p.Txid > s.decision.Delivered || p.Value != nil && p.Value.offers)
}

// applicable returns the highest txid that a restore may apply without delivering anything.
func (s *Slot) applicable() batch.Txid {
	if i := slices.IndexFunc(s.pending, s.undelivered); i >= 0 {
		return min(s.committed, s.pending[i].Txid-1)
	}
	return s.committed
}

// Delivered reports whether all slots have reported to this master that they have delivered their output up to a txid.
func (m *Master) Delivered(txid batch.Txid) bool {
	return !slices.ContainsFunc(m.furthest, func(r Report) bool { return r.Applied < txid })
}

// Receipts returns the receipts from a slot's report with the highest applied txid, which Delivered also uses.
func (m *Master) Receipts(slot int) string { return m.furthest[slot].Receipts }
