package exec

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/txstate"
)

// A batch that an earlier release has recorded and not committed is computed under today's rules. Its input must be the
// recorded one, but its states may differ. It is refused, before its record or any target changes, if it now stops or
// has other output for a sink that may have it already.

// todaysRules is the name by which txstate.Entry.Corrected says that this release has accepted such a batch.
var todaysRules = fmt.Sprintf("semantics-%d", txstate.CurrentSemantics)

// adoptEarlier prepares the record of a batch that an earlier release has recorded.
func adoptEarlier(r *compute.Record) {
	r.Incomparable = !upgrade.HasComparableDigests(r.Semantics)
	r.HasUnorderedColumns = upgrade.IgnoredColumnsOfFiles(r.Semantics)
	// Once the batch has been accepted, the sinks that hold it may have the new output.
	r.Earlier = !slices.Contains(r.Corrected, todaysRules)
	if r.Earlier {
		r.Corrected = append(slices.Clip(r.Corrected), todaysRules)
	}
}

// isEarlier reports whether a job is that of an earlier release's batch which this release has yet to accept.
func isEarlier(j *compute.Job) bool { return j.Record != nil && j.Record.Earlier }

// acceptEarlier fails if an earlier release's batch cannot be finished with a result.
func (c *recordCheck) acceptEarlier(res *compute.Result) error {
	r := res.Job.Record
	if err := c.targets.CheckCorrected(res, c.earlierRemedy(r.Txid)); err != nil {
		return err
	}
	c.log.Info("finishing a batch that an earlier release has recorded, under this release's rules",
		"txid", uint64(r.Txid), "semantics", uint32(r.Semantics), "held_by", strings.Join(r.DeliveredTo, ", "))
	return nil
}

// explainStop gives the error with which today's rules stop an earlier release's batch a remedy that fits. It returns
// other errors, such as those about changed input, as they are.
func (c *recordCheck) explainStop(j *compute.Job, failure error) error {
	e, ok := errors.AsType[*batch.Error](failure)
	if !ok || !isEarlier(j) || compute.KeepsOutput(&j.Record.Entry) {
		return failure
	}
	ofRules := []batch.Code{batch.CodeColumnMissing, batch.CodeBatchTooLarge, batch.CodeConfiguration}
	if !failsOnRows(e) && (e.Kind != batch.Permanent || !slices.Contains(ofRules, e.Code)) {
		return failure
	}
	return phrase.Advise(e, phrase.Of("an earlier release has recorded the batch under semantics version %d, and it "+
		"stops under this release's rules: %s", j.Record.Semantics, c.earlierRemedy(j.Txid)))
}

// earlierRemedy is the way forward for an earlier release's batch that this one refuses.
func (c *recordCheck) earlierRemedy(txid batch.Txid) phrase.Phrase {
	keep := phrase.Of("stop all processes of the pipeline and %s, which keeps what the sinks have and names the "+
		"offsets to reconcile", cmdline.KeepOutput.Run())
	if uint64(txid) != c.afterEarlier.Load() { // the previous release cannot continue a batch of this one
		return keep
	}
	return phrase.Of("finish the batch with the previous release, and stop that gracefully before you upgrade; or %s", keep)
}
