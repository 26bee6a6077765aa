package deliver

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/logging"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// This file compares the retry of a batch with what the targets have received from an earlier attempt.

// KeepRemedy is the way forward for a recorded batch whose result cannot be computed again.
var KeepRemedy = phrase.Of("if the batch's first result cannot be reproduced, stop all processes "+
	"of the pipeline and %s, which keeps what the sinks have and names the offsets to reconcile", cmdline.KeepOutput.Run())

var differsRemedy = phrase.Of("start the pipeline as it was when that output was written (file, program, and the "+
	"services that its functions call), until the batch has committed; %s", KeepRemedy)

// CheckRetry fails if a sink has other output of a recorded batch than res. It must be called before res replaces the
// record, which is the only evidence of what an at-least-once sink was sent. Other batches may be delivered meanwhile.
func (c *Targets) CheckRetry(res *compute.Result) error {
	if batch.Txid(c.offered.Load()) != res.Job.Txid {
		return nil
	}
	c.delivering.Lock()
	defer c.delivering.Unlock()
	for i, t := range c.sinks {
		if err := t.checkPublished(res.Job.Txid, res.Outputs[i]); err != nil {
			return err
		}
		if t.repeats() && !res.Job.IsCorrected() {
			if err := c.checkResent(t, &res.Job.Record.Entry, res.Outputs[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// holds reports whether the destination is known to have output of a batch as its last.
func (t *target) holds(txid batch.Txid) bool {
	return t.progress.Txid == txid && !isDivided(t.progress)
}

// checkPublished fails if the destination holds a batch with other output than out, which is nil for no output.
func (t *target) checkPublished(txid batch.Txid, out *sink.Output) error {
	if !t.holds(txid) || out != nil && out.Chain == t.progress.Chain {
		return nil
	}
	return t.differs("holds", txid, t.progress.Chain, out)
}

// checkResent warns if an at-least-once sink would not get the output that it may have received already. Its guarantee
// allows that, and a timestamp in the output is enough to cause it. It fails only if the sink upserts and now gets
// fewer records, because some key would then keep a row that no later batch corrects.
func (c *Targets) checkResent(t *target, record *txstate.Entry, out *sink.Output) error {
	sent, ok := digestOf(record, t.name)
	if !ok {
		return nil
	}
	// The recorded chain is out of date if an earlier batch has been amended since.
	mayBeRebased := c.MayAmend() && c.Amends(t.name)
	if out != nil && (out.Chain == sent.Chain || mayBeRebased && out.Count == sent.Records) {
		return nil
	}
	if c.upserts(t) && (out == nil || out.Count < sent.Records) {
		return t.differs("may have received", record.Txid, sent.Chain, out)
	}
	logging.Warn(c.cfg.Logger, logging.Warning{
		Subject: fmt.Sprintf("sink %s, txid %d", t.name, record.Txid),
		Text:    "the batch's retry has other output than an earlier attempt, which the sink may have received too",
		Remedy:  phrase.Of("if the difference matters, reconcile the output for %s", describeInput(record)),
	})
	return nil
}

// inputOf returns the ranges from which a batch has read records.
func inputOf(e *txstate.Entry) (all []batch.Range) {
	for _, r := range e.Ranges {
		if r.Start < r.End {
			all = append(all, r.Range)
		}
	}
	return all
}

func describeInput(e *txstate.Entry) string {
	var all []string
	for _, r := range inputOf(e) {
		all = append(all, fmt.Sprintf("%s, offsets %d to %d", r.Partition, r.Start, r.End-1))
	}
	if len(all) == 0 {
		return "the batch's windows and timers"
	}
	return strings.Join(all, "; ")
}

func (t *target) differs(verb string, txid batch.Txid, chain uint64, out *sink.Output) error {
	now := "no output for it"
	if out != nil {
		now = fmt.Sprintf("%016x", out.Chain)
	}
	cause := fmt.Errorf("the target %s txid %d with different output: digest %016x, this attempt has %s",
		verb, txid, chain, now)
	return t.blame(phrase.NewError(batch.Permanent, batch.CodeSinkDiffers, "", cause, differsRemedy))
}

// digestOf returns what an entry says about the output for a sink. ok is false if there was none.
func digestOf(e *txstate.Entry, sink string) (_ txstate.SinkDigest, ok bool) {
	for _, s := range e.Sinks {
		if s.Sink == sink {
			return s, true
		}
	}
	return txstate.SinkDigest{Sink: sink}, false
}

// mayHaveOtherRows reports whether a table can differ from an attempt although it holds that attempt's chain. Digests
// cover the input of an aggregate, from which a user's function may compute another row each time.
func (t *table) mayHaveOtherRows(attempt batch.Attempt) bool {
	byUser := func(c state.Column) bool { return slices.Contains([]string{"fold", "reduce", "combine"}, c.Agg) }
	return t.attempt != attempt && slices.ContainsFunc(t.of.Schema.Values, byUser)
}

// overwrites reports whether a table can get its last batch again, instead of being refilled.
func (t *table) overwrites() bool {
	_, ok := sinkport.As[sinkport.Overwriter](t.Sink)
	return ok
}
