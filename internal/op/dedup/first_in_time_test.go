package dedup

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/op/optest"
	"github.com/tridentd/tridentd/internal/plan"
)

const (
	minute = int64(time.Minute)
	hour   = int64(time.Hour)
	noon   = 1_800_000_000 * second
)

func withTTL(ttl int64) plan.Operator {
	return (&Operator{TTL: ttl, Clock: plan.ClockEvent}).ExpiringByRows()
}

// rowsAt returns a delta for each time. The row is that time too.
func rowsAt(times ...int64) (deltas [][]byte) {
	for _, at := range times {
		deltas = append(deltas, fmt.Append(AppendHeader(nil, at, false), at))
	}
	return deltas
}

func emitted(times ...int64) (out []string) {
	for _, at := range times {
		out = append(out, fmt.Sprint("emit ", at))
	}
	return out
}

// call gives an operator a key with a value that needs no index.
func call(t *testing.T, op plan.Operator, old []byte, now int64, times ...int64) (val []byte, passed int) {
	t.Helper()
	c := &plan.KeyContext{Now: now, Index: new(index.Index)}
	c.Emit = func([]byte) error {
		passed++
		return nil
	}
	val, _, err := op.Key(c, nil, old, rowsAt(times...))
	if err != nil {
		t.Fatal(err)
	}
	return slices.Clone(val), passed
}

func TestRowsPassAsInAListOfAllTimes(t *testing.T) {
	const ttl = 5 * second
	type remembered struct{ at, forgotten int64 }
	usedIndex := false
	for seed := range uint64(60) {
		rng := rand.New(rand.NewPCG(seed, 0))
		k := optest.NewKey(t, withTTL(ttl))
		spread := []int64{4, 20, 2000}[seed%3]
		now := noon
		var list []remembered
		for n := range 60 {
			list = slices.DeleteFunc(list, func(r remembered) bool { return r.forgotten <= now })
			var times, want []int64
			for range rng.Int64N(1 + min(spread/2, 80)) {
				at := now + (rng.Int64N(2*spread)-spread)*second // half of them are late
				times = append(times, at)
				if !slices.ContainsFunc(list, func(r remembered) bool { return max(at-r.at, r.at-at) < ttl }) {
					list = append(list, remembered{at, max(at, now) + ttl})
					want = append(want, at)
				}
			}
			if got := k.Run(now, rowsAt(times...)); !slices.Equal(got, emitted(want...)) {
				t.Fatalf("seed %d, batch %d: got %v, want %v", seed, n, got, want)
			}
			usedIndex = usedIndex || k.Indexed.Len() > 0
			now += rng.Int64N(2+spread/500) * rng.Int64N(5) * second
		}
		k.Run(now+hour, nil)
		if k.Indexed.Len() > 0 {
			t.Fatalf("seed %d: %d rows are left in the index", seed, k.Indexed.Len())
		}
	}
	if !usedIndex {
		t.Error("no key has used the index")
	}
}

func TestTheCostOfARowDoesNotGrowWithTheTimesOfItsKey(t *testing.T) {
	for name, step := range map[string]int64{"ascending": second, "descending": -second} {
		k := optest.NewKey(t, withTTL(second))
		var moved [4]int // in each quarter of the run
		for n := range int64(80) {
			var times []int64
			for i := range int64(100) {
				times = append(times, noon+(100*n+i)*step)
			}
			moved[n/20] += k.Cost(0, rowsAt(times...))
		}
		if moved[3] > moved[1]*3/2 {
			t.Errorf("%s: the quarters of the run moved %v bytes", name, moved)
		}
	}
}

// Late rows come first in time but are forgotten last. They must not keep the others from being removed.
func TestAKeyThatNeverExpiresStaysSmall(t *testing.T) {
	k := optest.NewKey(t, withTTL(2*second))
	for n := range int64(500) {
		now := noon + n*second
		k.Run(now, rowsAt(now, noon-hour-2*n*second))
	}
	if k.Indexed.Len() > 0 {
		t.Errorf("the index has %d rows", k.Indexed.Len())
	}
}

func TestOneTimeTakesLittleMoreSpaceThanAVarint(t *testing.T) {
	val, _ := call(t, withTTL(24*hour), nil, noon, noon+1, noon+2)
	if want := len(binary.AppendVarint(nil, noon)) + 3; len(val) > want {
		t.Errorf("the value has %d bytes, want %d", len(val), want)
	}
}

func TestValuesOfEarlierVersionsDropAllRowsBeforeTheirExpiry(t *testing.T) {
	for name, c := range map[string]struct {
		now    int64
		stored []byte // by version 8, after rows at noon and five hours before
	}{
		"on time": {noon - 9*hour, binary.AppendVarint(nil, noon+hour)},
		"late":    {noon + 2*hour, binary.AppendVarint(binary.AppendVarint(nil, noon+3*hour), noon+hour)},
	} {
		op := withTTL(hour)
		// The value no longer shows that the first of these has passed.
		retries := []int64{noon - 5*hour, noon, noon + hour - 1}
		val, passed := call(t, op, c.stored, c.now, append(retries, noon+5*hour, noon+hour)...)
		if passed != 2 {
			t.Errorf("%s: %d rows pass, want 2", name, passed)
		}
		if _, passed := call(t, op, val, c.now, append(retries, noon+hour)...); passed > 0 {
			t.Errorf("%s: %d retries pass in the next batch", name, passed)
		}
	}
}

// A stored row keeps its time and its expiry. An earlier record is measured with the new TTL.
func TestAnEditOfTheTTLKeepsTheTimeOfARow(t *testing.T) {
	const now = noon - 100*hour
	ttls := []int64{second / 2, 40 * minute, hour, hour + 1, 70 * minute, 24 * hour}
	for _, was := range ttls {
		stored, _ := call(t, withTTL(was), nil, now, noon)
		for _, is := range ttls {
			op := withTTL(is)
			savedAgain, _ := call(t, op, stored, now, noon)
			for at, want := range map[int64]int{noon - is: 1, noon - is + 1: 0, noon + was - 1: 0, noon + was: 1} {
				for _, old := range [][]byte{stored, savedAgain} {
					if _, passed := call(t, op, old, now, at); passed != want {
						t.Errorf("from %s to %s: %d rows pass at a distance of %s, want %d",
							time.Duration(was), time.Duration(is), passed, time.Duration(at-noon), want)
					}
				}
			}
		}
	}
}

func TestARetryIsDroppedAfterAnEditOfTheTTL(t *testing.T) {
	const now = noon - 100*hour
	for _, times := range [][]int64{{noon}, {noon, noon + 50*hour}} {
		old, _ := call(t, withTTL(24*hour), nil, now, times...)
		for ttl := hour; ttl < 100*hour; ttl += hour {
			op := withTTL(ttl)
			if _, passed := call(t, op, old, now, times...); passed > 0 {
				t.Errorf("with a TTL of %s, %d retries pass", time.Duration(ttl), passed)
			}
			if got, want := op.Wake(old), times[len(times)-1]+24*hour; got != want {
				t.Errorf("with a TTL of %s, the timer has moved from %d to %d", time.Duration(ttl), want, got)
			}
		}
	}
}
