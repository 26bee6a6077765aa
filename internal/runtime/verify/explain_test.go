package verify

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
)

func TestRejectedRowsAreComparedByShardWhenARunHasSharedTasks(t *testing.T) {
	task := func(stage string, shard int32, rejected ...plan.Rejected) compute.Task {
		at := batch.Partition{Source: stage, Number: shard}
		return compute.Task{TaskOutput: &exchange.TaskOutput{Partition: at, Rejected: rejected}}
	}
	result := func(tasks ...compute.Task) *compute.Result {
		return &compute.Result{Job: &compute.Job{Batch: new(batch.Batch)}, Tasks: tasks}
	}
	bad := plan.Rejected{Kind: plan.RejectBad, Step: "filter"}
	c := comparison{
		plan:   new(plan.Plan),
		first:  result(task("shared", 1), task("later", 4, bad)),
		second: result(task("shared", 0), task("shared", 1), task("later", 4, bad)),
	}
	if d := c.find(); d.what != "counts" {
		t.Errorf("with the same rejected rows, the difference is in the %s of %v", d.what, d.part)
	}
	c.second.Tasks = append(c.second.Tasks, task("later", 5, bad))
	if d := c.find(); d.what != "rejected rows" || d.part != (batch.Partition{Source: "later", Number: 5}) {
		t.Errorf("with a further rejected row, the difference is in the %s of %v", d.what, d.part)
	}
}
