package compute

import (
	"slices"
	"strconv"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

// expectingTask records its calls.
type expectingTask struct {
	plan.StageTask
	expected, rows []string
	isEarly        bool // keys were announced before the previous ones had arrived
}

func (e *expectingTask) Expect(keys [][]byte) {
	e.isEarly = e.isEarly || len(e.expected) != len(e.rows)
	for _, key := range keys {
		e.expected = append(e.expected, string(key))
	}
}

func (e *expectingTask) Row(key, _ []byte) error {
	e.rows = append(e.rows, string(key))
	return nil
}

func TestALookupTaskLearnsItsNextKeys(t *testing.T) {
	var in plan.Deltas
	in.Reset(4)
	var keys []string
	for n := range 3*expectedKeys - 1 {
		keys = append(keys, strconv.Itoa(n))
		if err := in.Add([]byte(keys[n]), nil); err != nil {
			t.Fatal(err)
		}
	}
	in.Finish()
	var task expectingTask
	if err := HandInOrder(nil, &task, &in); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(task.rows, keys) || !slices.Equal(task.expected, keys[:2*expectedKeys]) || task.isEarly {
		t.Errorf("got %+v", task)
	}
}
