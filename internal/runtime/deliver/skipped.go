package deliver

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// An HTTP service refuses rows while it receives the batch. The batch is then amended, which changes its chain, and with
// that the idempotency keys. So the amended batch must never be sent. It need not be, because of this invariant:
//
// The refusals of a sinkport.Skipper are recorded only after its destination has accepted all other rows of the batch.

// allowSkipping lets a sinkport.Skipper continue after a refused row, if the pipeline can reject rows.
func (c *Targets) allowSkipping(t *target) {
	if skipper, ok := sinkport.As[sinkport.Skipper](t.Sink); ok && tolerant(c.cfg.Plan) && t.screens() {
		skipper.SkipRefused()
	}
}

func (t *target) skips() bool {
	_, ok := sinkport.As[sinkport.Skipper](t.Sink)
	return ok
}

// hasAcceptedRest reports whether the record of a batch shows that the target has all rows of out.
func (t *target) hasAcceptedRest(j *compute.Job, out *sink.Output) bool {
	if !t.skips() || !slices.ContainsFunc(j.Refusals(), func(r txstate.Refusal) bool { return r.Sink == t.name }) {
		return false
	}
	// The job of an amendment still has the digests from before it. Any other job may have computed other rows.
	recorded, _ := digestOf(&j.Record.Entry, t.name)
	return j.Amending || recorded.Chain == out.Chain
}

// raiseLimitRemedy is the remedy for too many dead letters in a batch that a sinkport.Skipper has received.
func raiseLimitRemedy(name string) phrase.Phrase {
	return phrase.Of("raise %s to accept the loss, and start again; the service of sink %s has the batch's other rows, "+
		"and gets them again under new idempotency keys if you abandon the batch or make the service accept all rows",
		phrase.Global("dead_letters.limit").InGo("engine.DeadLimit"), name)
}
