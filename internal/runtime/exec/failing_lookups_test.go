package exec

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
)

func TestBatchRunsWithoutInputAgainOnlyAfterProgress(t *testing.T) {
	g := &lookupGuards{all: []guardedLookup{{exchange: 3}}}
	retries := func(txid batch.Txid) bool {
		return g.retryWithoutInput(&batch.Batch{Txid: txid, Ranges: make([]batch.Range, 1)})
	}
	finish := func(txid batch.Txid, sent ...plan.SentRows) {
		res := &compute.Result{Job: &compute.Job{Batch: &batch.Batch{Txid: txid}}, Tasks: make([]compute.Task, 1)}
		res.Tasks[0].TaskOutput = new(exchange.TaskOutput)
		res.Tasks[0].Rows.Sent = sent
		g.noteProgress(res)
	}
	if !retries(1) {
		t.Fatal("the first failure is not retried")
	}
	finish(1, plan.SentRows{To: 3, Rows: 1})
	if !retries(2) {
		t.Fatal("no retry after a batch that has looked up a row")
	}
	finish(2)
	if retries(3) {
		t.Error("a retry after a batch that has looked nothing up")
	}
}
