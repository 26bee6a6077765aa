package deliver

import (
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// This file compares a batch that an earlier release has recorded with the output that sinks may have from that release.

// CheckCorrected fails if a sink may have other output of the batch than res. That includes a sink that upserts: the
// record does not list the keys that it got, so writing the new rows could leave an old one under another key.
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
		cause := fmt.Errorf("the target may already have txid %d from an earlier release (semantics version %d), and "+
			"this release computes different output for it: %d records were recorded, and it now has %d",
			record.Txid, record.Semantics, sent.Records, recordsFor(res, i))
		return t.blame(phrase.NewError(batch.Permanent, batch.CodeSinkDiffers, "", cause, remedy))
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

func recordsFor(res *compute.Result, sink int) int64 {
	if res.Outputs[sink] == nil {
		return 0
	}
	return res.Outputs[sink].Count
}
