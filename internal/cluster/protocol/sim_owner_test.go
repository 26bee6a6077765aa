package protocol_test

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
)

// owner performs the actions of a Slot, and checks that they keep their documented promises.
type owner struct {
	term
	slot    *protocol.Slot // nil until the claim has succeeded
	epoch   batch.Epoch
	journal *journal

	store    store
	restored map[protocol.Ref]rows
	runs     map[protocol.Run]*computation
	executed map[step]bool

	appending, applying, seeding, finished bool

	journaled                    map[protocol.Ref]rows // the output in the journal
	marker                       marker                // of the outlet; valid if claimed
	claimed, offered, delivering bool
}

type step struct {
	run protocol.Run
	n   uint32
}

// computation is what a slot holds for a run.
type computation struct {
	space                     *spill.Space // of the bodies that it sends
	writes                    rows
	busy, cancelled, appended bool
	output, spilled           bool
}

func newOwner(t term) *owner {
	o := &owner{
		term: t, journal: &t.journals[t.role],
		restored: map[protocol.Ref]rows{}, runs: map[protocol.Run]*computation{}, executed: map[step]bool{},
		journaled: map[protocol.Ref]rows{},
	}
	o.claim(o.in, &o.journal.fence, func(epoch batch.Epoch) {
		o.epoch, o.slot = epoch, protocol.NewSlot(o.role, epoch, o.name)
		o.openMail(epoch, o.slot.NeedsRun, func(r protocol.Run, _ error) {
			o.slot.Fail(r, nil)
			o.soon(o.in, o.act)
		})
		o.listen(o.role, o.in, func(e protocol.Envelope) {
			o.mail.receive(e, o.slot.Receive)
			o.act()
		})
		o.act()
		o.restore()
	})
	return o
}

func (o *owner) broken() { o.resign() }

func (o *owner) restore() {
	var pending protocol.Pending[rows]
	o.request(o.in, func() {
		o.store, pending = o.journal.restore(o.disks[o.role])
		for _, r := range o.journal.records {
			if r.output {
				o.journaled[r.Ref] = r.writes
			}
		}
	}, func() {
		o.checkStore(o.role, o.store)
		var refs []protocol.Ref
		for _, p := range pending {
			refs, o.restored[p.Ref] = append(refs, p.Ref), p.Value
		}
		o.slot.Restored(o.store.generation, o.store.txid, refs)
		o.act()
	})
}

// idle reports whether the slot has released everything but the write sets that it would replace with the next batch.
func (o *owner) idle() bool {
	n := 0
	for _, c := range o.runs {
		n++
		if !c.appended {
			return false
		}
	}
	return n <= mostPending && o.mail.holdsOnly(n)
}

func (o *owner) act() {
	for _, a := range o.slot.Take() {
		if !o.proceed() {
			return
		}
		if _, isSend := a.(protocol.Send); !isSend && o.trace != nil {
			o.trace("%v slot %d, epoch %d: %T%+v", o.now, o.role, o.epoch, a, a)
		}
		switch a := a.(type) {
		case protocol.Send:
			o.mail.send(a.Envelope)
		case protocol.Execute:
			o.execute(a)
		case protocol.Cancel:
			o.note("cancelled step")
			require(o.runs[a.Run].busy, "%v is cancelled but not executing", a.Run)
			o.runs[a.Run].cancelled = true
		case protocol.Release:
			require(o.runs[a.Run] == nil || !o.runs[a.Run].busy, "%v is released while it is executing", a.Run)
			o.mail.release(a.Run)
			if c := o.runs[a.Run]; c != nil {
				c.space.Close()
			}
			delete(o.runs, a.Run)
		case protocol.Append:
			o.append(a)
		case protocol.Deliver:
			o.deliver(a)
		case protocol.Withdraw:
			o.withdraw()
		case protocol.Apply:
			o.apply(a)
		case protocol.Seed:
			o.seed(a)
		case protocol.Resign:
			o.note("resignation")
			require(o.journal.epoch != o.epoch, "the latest owner of slot %d resigns", o.role)
			o.resign()
		case protocol.Stop:
			o.confirm(&o.journal.fence, o.epoch, a.Err)
		case protocol.Finish:
			o.finished = true
		}
	}
}

func (o *owner) held(r protocol.Run) *computation {
	require(o.runs[r] != nil, "slot %d needs %v, which it does not hold", o.role, r)
	return o.runs[r]
}

func (o *owner) execute(x protocol.Execute) {
	call := x.Call
	require(!o.seeding && !o.executed[step{call.Run, call.Step}], "step %d of %v must not run", call.Step, call.Run)
	o.executed[step{call.Run, call.Step}] = true
	if o.runs[call.Run] == nil {
		o.runs[call.Run] = &computation{writes: rows{}, space: o.mail.sending.NewSpace()}
	}
	c := o.runs[call.Run]
	c.busy = true
	var over []rows
	for _, r := range slices.Backward(x.Over) {
		require(!o.held(r).spilled, "%v reads the write sets of %v, which are on disk", call.Run, r)
		over = append(over, o.held(r).writes)
	}
	if len(over) > 1 {
		o.note("step over several write sets")
	}
	// The step reads the store as late as it can, when other batches may have been applied.
	get := func(key uint64) uint64 {
		for _, writes := range over {
			if v, ok := writes[key]; ok {
				return v
			}
		}
		return o.store.rows[key]
	}
	o.soon(o.in, func() {
		if slices.ContainsFunc(x.Frames, unreadable) {
			c.busy = false
			o.slot.Executed(call.Run, nil, nil, true)
			o.act()
			return
		}
		out := o.job.fold(itemsOf(x.Frames), get, c.writes)
		for w := range slices.Chunk(words(call.Body), 2) {
			out = append(out, o.job.read(w[0], w[1]))
		}
		executed := func(err error) {
			c.busy = false
			if err != nil || c.cancelled || o.chance(o.faults.fail) {
				o.slot.Executed(call.Run, nil, nil, true)
			} else {
				if call.Kind.Prepares() && o.chance(o.large/5) {
					o.note("spilled write set")
					c.spilled = true
					o.slot.Spilled(call.Run)
				}
				var frames []*spill.Blocks
				for _, frame := range o.job.frames(out) {
					frames = append(frames, o.pack(c.space, frame))
				}
				o.slot.Executed(call.Run, o.pack(c.space, appendWords(nil, c.writes.digest())), frames, false)
			}
			o.act()
		}
		c.output = call.Kind == protocol.Offer
		if c.output {
			o.offer(call, c.writes, executed)
		} else {
			executed(nil)
		}
	})
}

// persist changes the journal, and gives the slot up unless it is certain of success.
func (o *owner) persist(change, then func()) {
	o.write(o.in, &o.journal.fence, o.epoch, func() {
		change()
		o.checkJournal(o.role)
	}, func(err error) {
		if err != nil {
			o.resign()
			return
		}
		then()
		o.act()
	})
}

func (o *owner) append(a protocol.Append) {
	require(!o.appending && !o.seeding, "slot %d appends while its journal is busy", o.role)
	c := o.held(a.Run)
	o.appending, c.appended = true, true
	if c.output {
		o.journaled[a.Ref] = c.writes
	}
	if o.planted == earlyRestore && o.delivering && o.offered && a.Ref.Txid > o.store.txid+1 && o.journal.epoch == o.epoch {
		a.Committed = min(a.Ref.Txid-1, o.ledger.last().Txid)
	}
	o.persist(func() { o.journal.records = append(o.journal.records, record{a.Ref, a.Committed, c.writes, c.output}) }, func() {
		o.appending = false
		o.slot.Appended()
	})
}

func (o *owner) apply(a protocol.Apply) {
	require(!o.applying && !o.seeding && a.Ref.Txid == o.store.txid+1, "slot %d cannot apply %v", o.role, a.Ref)
	for r, c := range o.runs {
		require(!c.busy || !c.cancelled, "slot %d changes its store under the cancelled %v", o.role, r)
	}
	writes := o.restored[a.Ref]
	if a.Run == (protocol.Run{}) {
		o.note("restored write set applied")
	} else {
		writes = o.held(a.Run).writes
	}
	o.applying = true
	o.soon(o.in, func() {
		o.applying = false
		o.keep(o.store.next(writes))
		image := o.store
		if o.chance(0.2) {
			o.persist(func() {
				if image.generation == o.journal.image.generation && image.txid > o.journal.image.txid {
					o.note("image")
					o.journal.replace(image)
				}
			}, func() {})
		}
		o.slot.Applied()
		o.act()
	})
}

// keep changes the store. The disk does not get every change, because the store is not synced.
func (o *owner) keep(s store) {
	o.checkStore(o.role, s)
	o.checkKept(o.role, s)
	o.store = s
	if o.chance(0.7) {
		o.disks[o.role] = &s
	}
}

// seed gets the rows from any process that believes to be the master of the generation.
func (o *owner) seed(a protocol.Seed) {
	require(!o.appending && !o.applying && !o.seeding && !o.offered, "slot %d seeds while it is busy", o.role)
	o.seeding = true
	if o.store.generation != 0 {
		o.note("second seed")
	}
	o.finished, o.claimed = false, false
	o.soon(o.in, func() {
		for _, k := range o.workers {
			l, ok := k.roles[o.master()].(*leader)
			if ok && l.placement == (protocol.Placement{Generation: a.Generation}) {
				s := store{a.Generation, a.Txid, o.job.share(l.committed.state, o.role)}
				o.persist(func() { o.journal.replace(s) }, func() {
					o.seeding = false
					o.keep(s)
					o.slot.Seeded()
				})
				return
			}
		}
		o.resign()
	})
}
