package run

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

func TestFailedViewsAreReadAgainUnlessOnlyCleanBatchesHaveCommitted(t *testing.T) {
	t.Parallel()
	p := new(plan.Plan)
	at := func(txid batch.Txid) storeVersion { return storeVersion{plan: p, layout: 1, txid: txid} }
	var c cleanBatches
	roles := plan.Roles{plan.RoleFailures.Of("view"): {Role: plan.RoleFailures, Owner: "view"}}
	commit := func(txid batch.Txid, written string) { c.note(txid, []*state.WriteSet{{State: written}}, roles) }
	expect := func(what string, was, is storeVersion, want bool) {
		t.Helper()
		if got := c.cover(was, is); got != want {
			t.Errorf("%s: covered is %t, want %t", what, got, want)
		}
	}
	for txid := range batch.Txid(3) {
		commit(txid+1, "view")
	}
	expect("clean batches", at(1), at(3), true)
	expect("the first load", at(0), at(3), false)
	expect("a batch that has not been noted yet", at(1), at(4), false)
	expect("other states", at(1), storeVersion{plan: p, layout: 2, txid: 3}, false)
	expect("another plan", at(1), storeVersion{plan: new(plan.Plan), layout: 1, txid: 3}, false)
	commit(4, plan.RoleFailures.Of("view"))
	commit(5, "view")
	expect("a failing row", at(3), at(5), false)
	expect("after a failing row", at(4), at(5), true)
	commit(7, "view")
	expect("a commit from elsewhere", at(5), at(7), false)
	expect("after a commit from elsewhere", at(6), at(7), true)
}
