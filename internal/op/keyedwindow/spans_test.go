package keyedwindow

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// sessionsOf joins the spans that are less than gap apart.
func sessionsOf(spans []timeSpan, gap int64) (all []timeSpan) {
	slices.SortFunc(spans, func(a, b timeSpan) int { return int(a.first - b.first) })
	for _, s := range spans {
		if n := len(all) - 1; n >= 0 && s.first-all[n].last < gap {
			all[n].last = max(all[n].last, s.last)
		} else {
			all = append(all, s)
		}
	}
	return all
}

func TestCombinedRowsMakeTheSameSessions(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	combined := 0
	for range 500 {
		p := Spans{Gap: 1 + rng.Int64N(6)}
		p.keys.Reset()
		var single, spans [2][]timeSpan
		var keys []int // by row of the list
		for range 20 {
			key, at := rng.IntN(2), rng.Int64N(40)-20
			single[key] = append(single[key], timeSpan{at, at})
			if row := int(p.Add([]byte{byte(key)}, at, int32(len(keys)))); row == len(keys) {
				keys = append(keys, key)
			} else {
				combined++
				if keys[row] != key {
					t.Fatal("rows of two keys are combined")
				}
			}
		}
		for row, key := range keys {
			spans[key] = append(spans[key], p.times[row])
		}
		for key := range spans {
			if got, want := sessionsOf(spans[key], p.Gap), sessionsOf(single[key], p.Gap); !slices.Equal(got, want) {
				t.Fatalf("gap %d: the sessions are %v, want %v", p.Gap, got, want)
			}
		}
	}
	if combined == 0 {
		t.Error("no rows were combined")
	}
	if s := (timeSpan{math.MinInt64, -1}); s.extend(1, math.MaxInt64) {
		t.Errorf("the length of %v overflows", s)
	}
}
