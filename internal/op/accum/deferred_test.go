package accum

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
	"github.com/tridentd/tridentd/internal/base/value"
)

// measuredFile counts the bytes that are read.
type measuredFile struct {
	spilltest.File
	read int
}

func (f *measuredFile) ReadAt(b []byte, offset int64) (int, error) {
	f.read += len(b)
	return f.File.ReadAt(b, offset)
}

func modeEntry(n int) value.Value {
	v := value.IntOf(int64(n))
	return value.BytesOf(aggfunc.NewEntry(value.AppendKey(nil, v), v))
}

// changeLargeGroup inserts and retracts values in random order, checks the results, and returns the saved state.
func changeLargeGroup(t *testing.T, fn *aggfunc.Func, space *spill.Space) []byte {
	t.Helper()
	x := new(index.Index)
	x.Bind(space)
	a := NewRetracting(aggfunc.Call{Func: fn, Args: 1})
	err := a.Load(x, 0, nil)
	rng := rand.New(rand.NewPCG(1, 2))
	counts := make([]int, 10*maxUndeferred)
	for range 2 * len(counts) {
		n := rng.IntN(len(counts))
		retract := counts[n] > 0 && rng.IntN(2) == 0
		counts[n] += int(weightOf(retract))
		err = errors.Join(err, a.Add(modeEntry(n), value.Value{}, retract))
	}
	want := aggcell.AppendCollect(nil, []value.Value{modeEntry(slices.Index(counts, slices.Max(counts)))})
	if fn == aggfunc.CountDistinct {
		present := slices.DeleteFunc(counts, func(n int) bool { return n == 0 })
		want = aggcell.AppendCount(nil, int64(len(present)))
	}
	got, resultErr := a.Result(nil)
	if err := errors.Join(err, resultErr, x.Err(), space.Err()); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("the result is %x, want %x: %v", got, want, err)
	}
	return a.Save()
}

func TestALargeGroupReadsItsSpilledRowsInOrder(t *testing.T) {
	for _, fn := range []*aggfunc.Func{aggfunc.CountDistinct, aggfunc.Mode} {
		t.Run(fn.Name, func(t *testing.T) {
			file := new(measuredFile)
			pool := spill.NewPool(spill.Limits{Budget: 1 << 20}, 1, func() (spill.File, error) { return file, nil })
			defer pool.Close()
			if !bytes.Equal(changeLargeGroup(t, fn, pool.NewSpace()), changeLargeGroup(t, fn, nil)) {
				t.Error("the saved state depends on the memory limit")
			}
			if written := len(file.Data); written == 0 || file.read > 5*written {
				t.Errorf("%d bytes were spilled, and %d read", written, file.read)
			}
		})
	}
}

func TestADeferredRetractionOfAnAbsentValueFails(t *testing.T) {
	const values = 2 * maxUndeferred
	x := new(index.Index)
	a := NewRetracting(aggfunc.Call{Func: aggfunc.CountDistinct, Args: 1})
	err := a.Load(x, 0, nil)
	for n := range values + 1 {
		err = errors.Join(err, a.Add(modeEntry(n), value.Value{}, n == values))
	}
	a.Save()
	if err != nil || !errors.Is(x.Err(), index.ErrNotInserted) {
		t.Errorf("Add returns %v, and the index has the error %v", err, x.Err())
	}
}
