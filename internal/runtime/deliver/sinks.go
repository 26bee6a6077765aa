package deliver

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/outbox"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// target is an open sink and its last known progress. After any error it counts as unclaimed, and the next claim
// resolves a commit of unknown outcome.
type target struct {
	sink.Sink
	name     string
	progress sink.Progress // as the target holds it; valid if claimed
	claimed  bool          // no failure since the last Claim
	// inDoubt is set from a commit that has failed until the next claim. Only then can progress be out of date.
	inDoubt bool
	// interrupted is the last batch whose commit has failed. An at-least-once target may have received a part of it.
	interrupted batch.Txid
	// unchecked is set while the destination may have been replaced unnoticed. See checkResumed.
	unchecked bool
	// suspected is set by Suspect, until the destination has been checked.
	suspected bool
	// external is set for the table of an external state. Its name is compute.OutsideName.
	external bool
	// divisible is set if slots can deliver its output.
	divisible bool
	// inherited is the output that the sink wrote to its previous destination. It is set only if the sink has had no
	// output since it moved.
	inherited compute.Given
	siblings  []*target // see siblings.go
	// releaser is set if the output waits in the store. It then makes all calls of the sink apart from Close, and progress
	// remains what the destination had at the start of the run.
	releaser *releaser
}

// inherit lets a destination that a migration has just given to the sink continue from the sink's output so far.
func (t *target) inherit(g compute.Given, h plan.SinkHistory) {
	if g.Txid < h.MovedAt {
		t.inherited = g
	}
}

// found notes the progress that the destination reports.
func (t *target) found(p sink.Progress) {
	if p.Txid < t.inherited.Txid {
		p = t.inherited.Progress(p.Epoch)
	}
	t.progress = p
}

// openSinks opens the sinks and returns the highest epoch that one of them holds.
func (c *Targets) openSinks(ctx context.Context) (batch.Epoch, error) {
	var highest batch.Epoch
	for _, s := range c.cfg.Plan.Sinks {
		if slices.Contains(c.cfg.Without, s.Name) {
			c.sinks = append(c.sinks, leftOut(s.Name))
			continue
		}
		out, err := s.Open(plan.Env{Logger: c.cfg.Logger.With("sink", s.Name), Divided: s.BySlots && c.cfg.Plan.Cluster != nil})
		if err != nil {
			return 0, sinkError(s.Name, err)
		}
		t := &target{Sink: out, name: s.Name, divisible: s.Division != nil}
		c.sinks = append(c.sinks, t)
		if t.repeats() && !s.AtLeastOnce {
			return 0, sinkError(s.Name, batch.NewError(batch.Permanent, batch.CodeConfiguration, "",
				errors.New("it is at least once, but its target does not declare that"), "give the target a method AtLeastOnce() bool that returns true"))
		}
		c.allowSkipping(t)
		if spiller, ok := sinkport.As[sinkport.Spiller](out); ok {
			spiller.SpillTo(c.newSpillFile)
		}
		p, err := out.Progress(ctx)
		if err != nil {
			return 0, sinkError(s.Name, err)
		}
		t.progress = p
		highest = max(highest, p.Epoch)
	}
	return highest, nil
}

// newSpillFile creates a temporary file for a sink, which may use it concurrently with batches.
func (c *Targets) newSpillFile() (spill.File, error) {
	file, err := pebblestate.NewFillFile(c.cfg.DB())
	if err != nil {
		return nil, err
	}
	return file, nil
}

// ordered is a sink whose destination can have constraints that involve the destinations of other sinks.
type ordered interface {
	CommitsBetween(earlier, later []sink.Sink)
}

// announceOrder passes the order of commits to the sinks and tables that need it. Dead letters are left out.
func (c *Targets) announceOrder() {
	var all []sink.Sink
	for _, t := range c.sinks {
		if t.name != plan.DeadLettersSink {
			all = append(all, t.Sink)
		}
	}
	for _, t := range c.outside {
		all = append(all, t.Sink)
	}
	for i, s := range all {
		if o, ok := s.(ordered); ok {
			o.CommitsBetween(all[:i:i], all[i+1:])
		}
	}
}

// claimSinks takes all sinks over and validates their progress against the store.
func (c *Targets) claimSinks(ctx context.Context, head compute.Head, snap *txstate.Snapshot) error {
	if len(c.sinks) == 0 {
		return nil
	}
	stored, err := definition.Recorded(ctx, c.store())
	if err != nil {
		return err
	}
	for i, t := range c.sinks {
		if err := c.claimSink(ctx, t, head.Given[i], stored.SinkHistories[t.name], snap); err != nil {
			return err
		}
	}
	return nil
}

// claimSink is claimSinks for one sink, for which the store has committed the output given.
func (c *Targets) claimSink(
	ctx context.Context, t *target, given compute.Given, history plan.SinkHistory, snap *txstate.Snapshot,
) error {
	marks, err := outbox.MarksUpTo(ctx, c.store(), t.name, given)
	if err != nil {
		return err
	}
	t.inherit(marks.Oldest(), history)
	if history.Rekey(t.Sink, given.Txid) {
		c.rekeys = true
	}
	t.recall(given, c.epoch)
	if err := c.restoreNote(ctx, t, t.hasOutput(given, history)); err != nil {
		return err
	}
	if expecter, ok := sinkport.As[sinkport.Expecter](t.Sink); ok && t.hasOutput(marks.Oldest(), history) {
		expecter.ExpectDestination()
	}
	// checkResumed reports the faults of such a sink in the first batch, which then holds back the sink's output.
	canWait := c.canHold(t) && snap.Txid > 0 && t.progress.Epoch > 0
	if canWait { // any other sink needs this claim, however long it takes
		c.limitLockWaits(t)
	}
	if err := t.claim(ctx, c.epoch); err != nil {
		if !canWait || !isUnwritable(err) {
			return err
		}
		c.cfg.Logger.Warn("starting without a sink whose destination needs repair or is locked",
			"sink", t.name, "error", err)
		t.found(t.progress)
	}
	c.limitLockWaits(t)
	if canWait && t.progress.Txid == 0 {
		return nil
	}
	if c.startsOver(snap) && t.progress.Txid != 0 {
		c.cfg.Logger.Warn("starting over: the sink's target holds output of another run of the pipeline, which is left unchanged", "sink", t.name, "txid", uint64(t.progress.Txid))
		t.claimed = false
		if err := t.Forget(ctx); err != nil {
			return t.blame(err)
		}
		t.claimed, t.progress = true, sink.Progress{Epoch: c.epoch}
	}
	expected := marks.Expected(t.progress)
	if c.cfg.Abandons && t.hasLostBatches(expected) {
		return nil
	}
	return t.agrees(expected, snap, generationOf(c.store()))
}

// hasLostBatches reports whether the destination has gone back to an earlier batch, as after a failover of its server.
func (t *target) hasLostBatches(g compute.Given) bool {
	return !isDivided(t.progress) && 0 < t.progress.Txid && t.progress.Txid < g.Txid
}

// recall gives an at-least-once sink, which stores no progress, the progress that the store has for it.
func (t *target) recall(g compute.Given, epoch batch.Epoch) {
	if r, ok := t.Sink.(*sink.Repeating); ok {
		r.Recall(g.Progress(epoch))
	}
}

// repeats reports whether the target is at least once: after a crash it may receive a batch again.
func (t *target) repeats() bool {
	_, ok := t.Sink.(*sink.Repeating)
	return ok
}

func (t *target) claim(ctx context.Context, epoch batch.Epoch) error {
	p, err := t.Claim(ctx, epoch)
	if err != nil {
		return t.blame(err)
	}
	t.found(p)
	t.claimed = true
	t.inDoubt = false
	return nil
}

func resetRemedy(name string) phrase.Phrase {
	return phrase.Of("%s, which fills a sink that upserts, and shows what any other would repeat or miss",
		cmdline.ResetSink(name).Run())
}

func aheadRemedy(name string) phrase.Phrase {
	return phrase.Of("pass the directory in which the pipeline last ran with %s, or restore a savepoint up to that "+
		"txid (%s); to continue from this store, %s; to write all output again, move the data directory away and %s",
		cmdline.Data, cmdline.ByCaller(phrase.Of("savepoint restore %s", cmdline.ToTxid), cmdline.ToTxid),
		resetRemedy(name), cmdline.Run.With(cmdline.Fresh).Run())
}

func behindRemedy(name string) phrase.Phrase {
	return phrase.Of("if the target was moved or renamed, restore it; if it was emptied or replaced, or its progress has expired, %s; "+
		"to write all output again, %s",
		resetRemedy(name), remedy.StartOver)
}

func lostRemedy(name string) phrase.Phrase {
	return phrase.Of("if a failover or a restore has lost its last batches, %s; to write all output again, first discard "+
		"the pending batch %s, then %s", resetRemedy(name), cmdline.Abandon.By(), remedy.StartOver)
}

// agrees validates a sink's progress against the output that the store has committed for it, and against the batches
// that are recorded but not committed. generation is that of the store's slots.
func (t *target) agrees(g compute.Given, snap *txstate.Snapshot, generation uint64) error {
	if handled, err := t.agreesDivided(g, snap, generation); handled {
		return err
	}
	fail := func(code batch.Code, advice phrase.Phrase, format string, args ...any) error {
		return t.blame(phrase.NewError(batch.Permanent, code, "", fmt.Errorf(format, args...), advice))
	}
	p := t.progress
	switch {
	case p.Txid == g.Txid && p.Chain == g.Chain:
		return nil
	case p.Txid == g.Txid:
		return fail(batch.CodeSinkDiffers, aheadRemedy(t.name), "the target holds txid %d of another history: digest %016x, the store's is %016x", p.Txid, p.Chain, g.Chain)
	case p.Txid < g.Txid && p.Txid == 0:
		return fail(batch.CodeSinkBehind, behindRemedy(t.name), "it was sent the output up to txid %d, but its target has no record of that", g.Txid)
	case p.Txid < g.Txid:
		advice := behindRemedy(t.name)
		if len(snap.Recorded) > 0 {
			advice = lostRemedy(t.name)
		}
		return fail(batch.CodeSinkBehind, advice, "it was sent the output up to txid %d, but its target only holds it up to txid %d", g.Txid, p.Txid)
	case slices.ContainsFunc(snap.Recorded, func(e txstate.Entry) bool { return e.Txid == p.Txid }):
		return nil // the output is compared when the batch is retried
	case p.Txid > snap.Txid:
		return fail(batch.CodeSinkAhead, aheadRemedy(t.name), "the target holds txid %d, the store ends at txid %d", p.Txid, snap.Txid)
	}
	return fail(batch.CodeSinkDiffers, aheadRemedy(t.name), "the target holds txid %d of another history: according to the store, that batch had no output for it", p.Txid)
}

// delivery is the output of a batch that one target does not hold yet.
type delivery struct {
	*target
	out   *sink.Output
	table *table // nil for a sink
	// correction is set if out is not the output that the batch has computed.
	correction *correction
}

// rank orders the deliveries of a batch.
//
// At-least-once targets come first, because they find out only by sending whether the output is accepted. A batch that
// one of them rejects is then in no other target and can be abandoned. Dead letters come last, because any other target
// can add to them until it has committed. Only the markers of sinks that slots deliver follow them.
func (c *Targets) rank(d delivery) int {
	switch {
	case d.repeats() && slices.Contains(c.first, d.name):
		return -2
	case d.repeats() && d.name != plan.DeadLettersSink:
		return -1
	case d.repeats():
		return 0
	case d.name == plan.DeadLettersSink:
		return 2
	case isDivided(sink.Progress{Chain: d.out.Chain}):
		return 3
	}
	return 1
}

// Deliver sends a recorded batch to all sinks and external states. It prepares all of them, then commits them one by
// one, and skips paced sinks and those that already hold the batch. chain is the ledger's chain including the batch.
// If a target refuses rows, it returns a *RefusedError.
func (c *Targets) Deliver(ctx context.Context, head compute.Head, res *compute.Result, chain uint64) error {
	c.delivering.Lock()
	defer c.delivering.Unlock()
	c.failed = ""
	c.offered.Store(uint64(res.Job.Txid))
	if err := c.checkResumed(ctx, head, res); err != nil {
		return err
	}
	all, err := c.outputs(ctx, head, res)
	if err != nil {
		return err
	}
	tables, err := c.offer(ctx, head, res, chain)
	if err != nil {
		return err
	}
	all = append(all, tables...)
	sorting.Stable(all, func(a, b delivery) int { return c.rank(a) - c.rank(b) })
	transactions := c.transactionsOf(all, res)
	if err := c.prepareAll(ctx, transactions, res); err != nil {
		return err
	}
	if err := c.saveNotes(ctx); err != nil {
		c.abort(ctx, transactions)
		return err
	}
	for i, tx := range transactions {
		if err := c.commit(ctx, tx, res); err != nil {
			c.failed = tx.deliveries[0].name
			c.abort(ctx, transactions[i+1:])
			if skipped, ok := errors.AsType[*sinkport.SkippedError](err); ok {
				return tx.deliveries[0].refusal(skipped.Refused, res.Job)
			}
			return err
		}
	}
	c.sizer.noteSpared(res)
	return c.saveNotes(ctx)
}

// outputs returns the deliveries for the sinks that the batch has output for and that do not hold it yet.
func (c *Targets) outputs(ctx context.Context, head compute.Head, res *compute.Result) ([]delivery, error) {
	var all []delivery
	for i, t := range c.sinks {
		out := res.Outputs[i]
		if !t.claimed && (out != nil || t.inDoubt) {
			if err := t.claim(ctx, c.epoch); err != nil {
				c.failed = t.name
				return nil, err
			}
		}
		if err := t.checkPublished(res.Job.Txid, out); err != nil {
			return nil, err
		}
		if out == nil || t.releaser != nil {
			continue
		}
		if err := t.loss(); errors.Is(err, sinkport.ErrRecreated) { // the progress has gone with the topic
			c.failed = t.name
			return nil, err
		}
		out.Epoch = c.epoch
		if t.hasAcceptedRest(res.Job, out) {
			t.recall(res.Carry.Given[i], c.epoch)
			t.progress = res.Carry.Given[i].Progress(c.epoch)
			continue
		}
		before := head.Given[i]
		switch p := t.progress; {
		case bySlots(out) && (p == before.Progress(p.Epoch) || isDivided(p) && p.Txid >= before.Txid):
			all = append(all, c.marker(t, out))
			continue
		case p.Txid == out.Txid && p.Chain == out.Chain && !bySlots(out):
			c.cfg.Logger.Info("the sink's target holds the batch already", "sink", t.name, "txid", uint64(out.Txid))
			continue
		case p.Txid != before.Txid || p.Chain != before.Chain:
			advice := phrase.Of("make sure that only one process runs the pipeline and that nothing else changes its progress, then start again")
			if t.hasLostBatches(before) {
				advice = lostRemedy(t.name)
			}
			return nil, t.blame(phrase.NewError(batch.Permanent, batch.CodeSinkDiffers, "",
				fmt.Errorf("the target holds txid %d with digest %016x, where it was left at txid %d with digest %016x", p.Txid, p.Chain, before.Txid, before.Chain),
				advice))
		}
		all = append(all, delivery{target: t, out: out})
	}
	return all, nil
}

// blame adds the name of the target to an error.
func (t *target) blame(err error) error {
	if e, ok := errors.AsType[*batch.Error](err); ok && errors.Is(err, sinkport.ErrRecreated) {
		// The sink knows neither its siblings nor the name that commands take.
		err = phrase.Advise(e, sinkport.RecreatedRemedy(t.name, t.othersOfTopic()...))
	} else if ok && errors.Is(err, sinkport.ErrKeyEncoding) {
		err = phrase.Advise(e, sinkport.KeyEncodingRemedy(t.name))
	}
	return withOp(t.op(), err)
}

// op names the target in errors.
func (t *target) op() string {
	if t.external {
		return t.name
	}
	return sinkOp(t.name)
}

// sinkError adds the name of a sink to an error.
func sinkError(name string, err error) error { return withOp(sinkOp(name), err) }

func sinkOp(name string) string { return "sink " + name }

func withOp(op string, err error) error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok {
		e = batch.NewError(batch.Transient, batch.CodeOf(err), "", err, "")
	}
	c := *e
	c.Op = op
	return &c
}

// RollBack makes sure that no target is ahead of the last commit.
func (c *Targets) RollBack(ctx context.Context, to compute.Head) error {
	for _, t := range c.sinks {
		if t.progress.Txid > to.Txid && !isDivided(t.progress) {
			return c.cfg.Program.Located(t.blame(phrase.NewError(batch.Permanent, batch.CodeSinkAhead, "",
				errors.New("the target holds the batch, which can't be rolled back"),
				phrase.Of("run the pipeline as it is until the batch has committed; %s", KeepRemedy))), t.progress.Txid)
		}
	}
	return c.rollBackMarkersAndTables(ctx, to)
}

// rollBackMarkersAndTables takes the sinks that slots deliver, and the external states, back to the last commit.
func (c *Targets) rollBackMarkersAndTables(ctx context.Context, to compute.Head) error {
	for i, t := range c.sinks {
		// Slots prepare a batch only after they have delivered all earlier ones.
		if t.progress.Txid > to.Txid && isDivided(t.progress) {
			if err := t.mark(ctx, to.Given[i].Progress(c.epoch)); err != nil {
				return err
			}
		}
	}
	for _, t := range c.outside {
		if t.progress.Txid > to.Txid {
			if err := c.refill(ctx, t, to); err != nil {
				return err
			}
		}
	}
	return nil
}

// AdviseAbandon extends the remedy of a target's permanent refusal of a recorded batch. It names the command abandon
// only if that would succeed.
func (c *Targets) AdviseAbandon(err error, txid batch.Txid) error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Kind != batch.Permanent ||
		e.Code != batch.CodeBadRecord && e.Code != batch.CodeBatchTooLarge && e.Code != batch.CodeDeadLetters {
		return err
	}
	for _, t := range c.sinks {
		if e.Code == batch.CodeDeadLetters && t.skips() && (t.interrupted == txid || t.holds(txid)) {
			return phrase.Advise(e, raiseLimitRemedy(t.name))
		}
		if t.holds(txid) && !t.repeats() {
			return phrase.AdviseAlso(e, phrase.Of("sink %s already holds the batch, so the pipeline cannot change until it "+
				"has committed; if it never can, %s", t.name, abandonWithout([]string{t.name})))
		}
	}
	return phrase.AdviseAlso(e, phrase.Of("the batch is recorded and is retried unchanged, so before you change the "+
		"pipeline, drop it %s", cmdline.Abandon.By()))
}

// DeliveredTo names the sinks whose last batch is txid, as far as this run knows.
func (c *Targets) DeliveredTo(txid batch.Txid) (names []string) {
	for _, t := range c.sinks {
		if t.holds(txid) {
			names = append(names, t.name)
		}
	}
	return names
}

// PutFirst names the sinks that are the most likely to refuse the next batch. Those with at-least-once delivery receive
// the batch first.
func (c *Targets) PutFirst(sinks []string) { c.first = sinks }

// Failed names the target that has made the last call of Deliver fail, or returns "".
func (c *Targets) Failed() string { return c.failed }
