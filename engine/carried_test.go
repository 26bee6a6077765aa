package engine

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

func TestACarriedRowKeepsNothingOfThePreviousOne(t *testing.T) {
	type pair struct{ A, B *int64 }
	wire, err := value.WireOf[pair]()
	if err != nil {
		t.Fatal(err)
	}
	stage := batch.Partition{Source: "a stage", Number: 7}
	c := &carrier[pair]{wire: wire, keepsTimestamps: true}
	var task rowsTask
	for _, sent := range []struct {
		from  origin
		value pair
	}{
		{origin{batch.Partition{Source: "s", Topic: "one", Number: 1}, 10, true, 99}, pair{A: new(int64(1))}},
		{origin{batch.Partition{Source: "s", Topic: "two", Number: 2}, 11, true, 0}, pair{B: new(int64(2))}},
		{origin{part: stage, offset: 3}, pair{}},
	} {
		b, err := c.append(&rec{tc: &plan.TaskContext{Partition: stage}, offset: 3, from: &sent.from}, nil, sent.value)
		if err != nil {
			t.Fatal(err)
		}
		v, r, err := readCarried(&task, wire, b)
		if err != nil {
			t.Fatal(err)
		}
		if *r.from != sent.from || (v.A == nil) != (sent.value.A == nil) || (v.B == nil) != (sent.value.B == nil) {
			t.Errorf("got %+v from %+v, want %+v", v, *r.from, sent)
		}
	}
}
