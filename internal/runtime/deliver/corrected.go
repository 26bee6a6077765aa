package deliver

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/logging"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// This file compares a batch that an earlier release has recorded with the output that sinks may have from that release.

// CheckCorrected fails if a sink may have other output of the batch than res, and sending res would not repair that.
// A sink that upserts gets the batch again, unless it now has fewer records: some key would then keep a row that no
// later batch corrects. If the batch holds the sink back, the batch that ends the hold writes the new rows.
func (c *Targets) CheckCorrected(res *compute.Result, remedy phrase.Phrase) error {
	record := &res.Job.Record.Entry
	if batch.Txid(c.offered.Load()) != record.Txid { // batches are delivered one at a time
		return nil
	}
	c.delivering.Lock()
	defer c.delivering.Unlock()
	for i, t := range c.sinks {
		sent, hadOutput := digestOf(record, t.name)
		mayHaveBatch := t.holds(record.Txid) || t.repeats() && hadOutput
		if !mayHaveBatch || !c.differsFromRecord(res, i) {
			continue
		}
		now := recordsFor(res, i)
		isHeld := slices.Contains(res.Job.HeldSinks, t.name)
		if !c.upserts(t) || now < sent.Records && !isHeld {
			cause := fmt.Errorf("the target may already have txid %d from an earlier release (semantics version %d), and "+
				"this release computes different output for it: %d records were recorded, and it now has %d",
				record.Txid, record.Semantics, sent.Records, now)
			return t.blame(phrase.NewError(batch.Permanent, batch.CodeSinkDiffers, "", cause, remedy))
		}
		logging.Warn(c.cfg.Logger, logging.Warning{
			Subject: fmt.Sprintf("sink %s, txid %d", t.name, record.Txid),
			Text:    "this release computes other rows for the batch than an earlier one has written, so they are written again",
			Remedy:  phrase.Of("if the keys may differ too, reconcile the output for %s", describeInput(record)),
		})
	}
	return nil
}

// differsFromRecord reports whether a corrected batch has other output for sink i than was recorded, as far as the
// record's count and digest can tell.
func (c *Targets) differsFromRecord(res *compute.Result, i int) bool {
	t := c.sinks[i]
	sent, _ := digestOf(&res.Job.Record.Entry, t.name)
	if sent.Kept {
		return false
	}
	// An at-least-once sink cannot show that it got the batch, so the record may predate the amendment of an earlier one.
	mayBeRebased := t.repeats() && c.MayAmend() && c.Amends(t.name)
	return recordsFor(res, i) != sent.Records || res.HasOtherDigest(t.name) && !mayBeRebased
}

// holdsOutdatedRows reports whether sink i upserts, and may hold rows of a corrected batch that res must overwrite.
func (c *Targets) holdsOutdatedRows(res *compute.Result, i int) bool {
	t := c.sinks[i]
	if !res.Job.IsCorrected() || slices.Contains(res.Job.HeldSinks, t.name) {
		return false
	}
	return t.holds(res.Job.Txid) && !t.repeats() && c.upserts(t) && c.differsFromRecord(res, i)
}

func recordsFor(res *compute.Result, sink int) int64 {
	if res.Outputs[sink] == nil {
		return 0
	}
	return res.Outputs[sink].Count
}
