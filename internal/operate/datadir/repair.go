package datadir

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/pebblestate"
)

// Loss describes the commits that a store has lost.
type Loss struct {
	Intact    batch.Txid // the last txid that the store holds
	Committed batch.Txid // the last that had committed
	// AtLeastOnce names the sinks that may receive the output of the lost batches again.
	AtLeastOnce []string
	// Refusals are the errors of sinks and external states that would stop the next run.
	Refusals []error
}

// Repair lets a store that has lost its last commits continue from the last one that it holds. It first calls approve,
// with the store locked, and changes nothing if that fails. It returns false if the store needs no repair. timeout
// bounds the queries to the sinks.
func Repair(ctx context.Context, t *Target, timeout time.Duration, approve func(Loss) error) (repaired bool, err error) {
	o := pebblestate.Options{Dir: t.Dir, Pipeline: t.Plan.Name}
	repaired, err = pebblestate.Repair(ctx, o, func(db *pebblestate.DB, committed batch.Txid) error {
		loss := Loss{Committed: committed}
		_, loss.Intact = db.Ledger()
		for _, s := range t.Plan.Sinks {
			if s.AtLeastOnce {
				loss.AtLeastOnce = append(loss.AtLeastOnce, s.Name)
			}
		}
		asking, cancel := WithTimeout(ctx, timeout)
		defer cancel()
		asked, err := deliver.AskSinks(asking, t.Plan, db, hclog.NewNullLogger())
		if err != nil {
			return err
		}
		for i := range asked {
			if s := &asked[i]; s.Refused() {
				loss.Refusals = append(loss.Refusals, s.Err)
			} else if s.Err != nil {
				t.notef("%s could not be compared with the store: %v", s.Sink, s.Err)
			}
		}
		if t.Plan.TakesPosts() {
			t.notef("records that clients have posted since txid %d may be lost: they must send them again", loss.Intact)
		}
		return approve(loss)
	})
	return repaired, cmdline.UsageIfConfiguration(err)
}
