package agg_test

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/agg"
)

// An allowance of zero is read as 100, and a capped amount as at most 100.
type (
	loneAllowance int64
	allowance     int64
	capped        int64
)

func (a *loneAllowance) UnmarshalJSON(b []byte) error {
	err := json.Unmarshal(b, (*int64)(a))
	if *a == 0 {
		*a = 100
	}
	return err
}

func (a allowance) MarshalJSON() ([]byte, error)  { return json.Marshal(int64(a)) }
func (a *allowance) UnmarshalJSON(b []byte) error { return (*loneAllowance)(a).UnmarshalJSON(b) }
func (c capped) MarshalJSON() ([]byte, error)     { return json.Marshal(int64(c)) }

func (c *capped) UnmarshalJSON(b []byte) error {
	err := json.Unmarshal(b, (*int64)(c))
	*c = min(*c, 100)
	return err
}

type budget[N any] struct {
	Left struct{ N N }
	Note string
}

// inBatches returns the stored accumulator after batches of the given size. In each, a task has all values or one.
func inBatches[T any](t *testing.T, a agg.Aggregation[T], values []T, size int, isOneTask bool) (stored []byte) {
	t.Helper()
	for ; len(values) > 0; values = values[min(size, len(values)):] {
		table := a.NewTable()
		var slots []int
		for _, v := range values[:min(size, len(values))] {
			if slots == nil || !isOneTask {
				slots = append(slots, table.New())
			}
			if err := table.Add(slots[len(slots)-1], v); err != nil {
				t.Fatal(err)
			}
		}
		var deltas [][]byte
		for _, slot := range slots {
			deltas = append(deltas, table.Append(nil, slot))
		}
		var err error
		stored, err = a.(interface {
			UpdateAll(dst, old []byte, deltas [][]byte) ([]byte, error)
		}).UpdateAll(nil, stored, deltas)
		if err != nil {
			t.Fatal(err)
		}
	}
	return stored
}

func expectBacklogLikeLive[N ~int64](t *testing.T, note string, amounts []int64, want string) {
	t.Helper()
	var values []budget[N]
	for _, amount := range amounts {
		v := budget[N]{Note: note}
		v.Left.N = N(amount)
		values = append(values, v)
	}
	add := func(a, b budget[N]) budget[N] {
		b.Left.N += a.Left.N
		return b
	}
	for name, a := range map[string]agg.Aggregation[budget[N]]{
		"Fold":    agg.Fold("v", func() (b budget[N]) { return b }, add),
		"Reduce":  agg.Reduce("v", add),
		"Combine": agg.Combine("v", func(b budget[N]) budget[N] { return b }, add),
	} {
		for how, got := range map[string][]byte{
			"live":          inBatches(t, a, values, 1, true),
			"one task":      inBatches(t, a, values, len(values), true),
			"several tasks": inBatches(t, a, values, len(values), false),
		} {
			if !bytes.Contains(got, []byte(want)) {
				t.Errorf("%s of %T, %s: %.40q, want %s", name, N(0), how, got, want)
			}
		}
	}
}

func TestUnmarshalerChangesABacklogLikeLiveInput(t *testing.T) {
	throughZero := []int64{5, -5, -7}
	for _, note := range []string{"", strings.Repeat("large ", 1000)} {
		expectBacklogLikeLive[allowance](t, note, throughZero, `{"N":93}`)
		expectBacklogLikeLive[loneAllowance](t, note, throughZero, `{"N":-7}`)
	}
	expectBacklogLikeLive[allowance](t, "", []int64{0, 0, 1}, `{"N":201}`)
	expectBacklogLikeLive[capped](t, "", []int64{90, 90, -30}, `{"N":70}`)
}

func TestAnUnmarshalerMayNotChangeALargeAccumulator(t *testing.T) {
	add := func(a, b budget[capped]) budget[capped] {
		b.Left.N += a.Left.N
		return b
	}
	v := budget[capped]{Note: strings.Repeat("large ", 1000)}
	v.Left.N = 90
	for name, a := range map[string]agg.Aggregation[budget[capped]]{
		"Reduce":  agg.Reduce("v", add),
		"Combine": agg.Combine("v", func(b budget[capped]) budget[capped] { return b }, add),
	} {
		stored := inBatches(t, a, []budget[capped]{v}, 1, true)
		table := a.NewTable()
		slot := table.New()
		if err := table.Add(slot, v); err != nil {
			t.Fatal(err)
		}
		_, err := a.Update(nil, stored, table.Append(nil, slot))
		if err == nil || !strings.Contains(err.Error(), "make that change in the aggregate's function") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
