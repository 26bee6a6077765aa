package engine

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
)

// addPersistInput returns the step of a persist that gets the values of the given tasks.
func (o *ordering) addPersistInput(at []*int) *roworder.Step {
	step := &roworder.Step{Inputs: o.stepsAt(at), Needs: roworder.PartitionOrder}
	o.persistInputs = append(o.persistInputs, step)
	return step
}

// addPersistResults returns the flow.at of the values that a persist emits.
func (o *ordering) addPersistResults() []*int {
	tasks := new(int) // they run one at a time, so nothing reads this limit
	o.persistResults = append(o.persistResults, o.stepAt(tasks))
	return []*int{tasks}
}

// unsortedValues is what a task leaves for a persist at which the branches of a partition meet.
type unsortedValues[T any] struct {
	values []T
	keys   [][]byte // the order key of each
}

// valuePlace locates one of the unsortedValues of a batch.
type valuePlace struct {
	key         []byte
	task, index int
}

// regroupValues implements plan.Persist.Regroup. It sorts unsortedValues, and makes one call for each source partition.
// The values of a single task stay together, because the user may have gathered them on purpose.
func regroupValues[T any](b *batch.Batch, tasks []plan.PersistInput) (calls []plan.PersistInput) {
	var places []valuePlace
	for task, in := range tasks {
		rows, isUnsorted := in.Rows.(unsortedValues[T])
		if !isUnsorted {
			return tasks
		}
		for index, key := range rows.keys {
			places = append(places, valuePlace{key, task, index})
		}
	}
	slices.SortStableFunc(places, func(a, b valuePlace) int { return bytes.Compare(a.key, b.key) })
	divides := len(tasks) > 1
	for len(places) > 0 {
		partition := tasks[places[0].task].Partition
		rangeIndex := roworder.RangeIn(places[0].key)
		if divides && rangeIndex >= 0 {
			partition = b.Ranges[rangeIndex].Partition
		}
		var values []T
		for _, at := range places {
			if divides && roworder.RangeIn(at.key) != rangeIndex {
				break
			}
			values = append(values, tasks[at.task].Rows.(unsortedValues[T]).values[at.index])
		}
		places = places[len(values):]
		calls = append(calls, plan.PersistInput{Partition: partition, Rows: values})
	}
	return calls
}
