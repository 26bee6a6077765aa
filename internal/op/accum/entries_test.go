package accum

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/index/indextest"
	"github.com/tridentd/tridentd/internal/base/value"
)

// The key of a number is its integer part, so equal keys have different values. Each group grows beyond the head of its
// map, becomes empty, and grows again.
func TestFunctionsOfEntriesEqualARecomputation(t *testing.T) {
	for _, c := range []struct {
		fn    *aggfunc.Func
		param string
		want  func(sorted []float64) []float64
	}{
		{aggfunc.CollectDistinct, "", slices.Compact[[]float64]},
		{aggfunc.Mode, "", func(all []float64) []float64 {
			counts := map[int]int{}
			for _, x := range all {
				counts[int(x)]++
			}
			return []float64{slices.MaxFunc(all, func(a, b float64) int { return counts[int(a)] - counts[int(b)] })}
		}},
		{aggfunc.Percentiles, "disc 0, cont 0.5, disc 0.75, cont 1", func(all []float64) []float64 {
			n := len(all)
			return []float64{all[0], (all[(n-1)/2] + all[n/2]) / 2, all[(3*n+3)/4-1], all[n-1]}
		}},
	} {
		rng := rand.New(rand.NewPCG(1, 2))
		a := NewRetracting(aggfunc.Call{Func: c.fn, Param: c.param, Args: 1})
		var store indextest.Store
		var numbers []float64
		var saved []byte
		for n := range 250 {
			x := store.Index()
			x.Select(0, nil)
			err := errors.Join(a.Load(x, 0, saved), a.Add(value.NullValue(), value.Value{}, false))
			for range 1 + rng.IntN(30) {
				number := float64(rng.IntN(200)) / 2
				retract := n%50 >= 28 || rng.IntN(4) == 0
				switch {
				case !retract:
					numbers = append(numbers, number)
				case len(numbers) == 0:
					continue
				default:
					i := rng.IntN(len(numbers))
					number = numbers[i]
					numbers = slices.Delete(numbers, i, i+1)
				}
				entry := aggfunc.NewEntry(value.AppendKey(nil, value.FloatOf(math.Floor(number))), value.FloatOf(number))
				err = errors.Join(err, a.Add(value.BytesOf(entry), value.Value{}, retract))
			}
			got := listedNumbers(t, a)
			saved = slices.Clone(a.Save())
			if err := errors.Join(err, x.Err()); err != nil {
				t.Fatalf("%s: %v", c.fn.Name, err)
			}
			store.Commit(x.Writes())
			var want []float64
			if len(numbers) > 0 {
				want = c.want(slices.Sorted(slices.Values(numbers)))
			}
			if !slices.Equal(got, want) {
				t.Fatalf("%s, batch %d: got %v, want %v", c.fn.Name, n, got, want)
			}
		}
		if len(numbers) > 0 || store.Len() > 0 {
			t.Errorf("%s: %d numbers and %d rows of the index are left", c.fn.Name, len(numbers), store.Len())
		}
	}
}

// listedNumbers returns the values of the entries in an accumulator's result.
func listedNumbers(t *testing.T, a Retracting) (all []float64) {
	t.Helper()
	cell, errResult := a.Result(nil)
	results, errCell := aggcell.Results(nil, cell)
	if err := errors.Join(errResult, errCell); err != nil {
		t.Fatal(err)
	}
	for _, entry := range results[0].List() {
		v, err := aggfunc.Entry(entry.Bytes()).Value()
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, v.Float())
	}
	return all
}
