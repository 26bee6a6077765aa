package exec

import (
	"maps"

	"github.com/tridentd/tridentd/internal/base/hotkey"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// countKeys adds the sampled keys of a committed batch to the tally.
func (x *Executor) countKeys(res *compute.Result) {
	for i := range res.Tasks {
		if samples := res.Tasks[i].Keys; len(samples) > 0 {
			x.keys.Add(x.cfg.Now(), samples)
		}
	}
	if len(res.Job.Deleted) > 0 { // any operator may have a key that is derived from an erased one
		x.keys.ForgetKeys()
	}
}

// HotKeys returns the keys that have a large fraction of the recent rows, by index in Plan.Exchanges. They are the user's
// data, and must reach no log and no metric.
func (x *Executor) HotKeys() map[int]hotkey.Finding {
	all := x.keys.Findings(x.cfg.Now())
	maps.DeleteFunc(all, func(exchange int, f hotkey.Finding) bool {
		// An aggregate with a constant key is a global one, and its tasks merge its rows.
		return f.Alone && x.plan.Exchanges[exchange].Merger() != nil
	})
	return all
}
