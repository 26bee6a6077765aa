package spill

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/state"
)

// sparseFile overwrites freed ranges with zeros, as a file system does.
type sparseFile struct {
	memoryFile
	freed int64
}

func (f *sparseFile) Free(offset, size int64) {
	clear(f.Bytes()[offset : offset+size])
	f.freed += size
}

func sparseSpace(t *testing.T) (*Space, *sparseFile) {
	f := new(sparseFile)
	pool := NewPool(Limits{Budget: 1 << 16, Ceiling: 1 << 20, Index: indexLimit}, 1, func() (File, error) { return f, nil })
	t.Cleanup(pool.Close)
	return pool.NewSpace(), f
}

func mustBeWhole(t *testing.T, r *Run) {
	t.Helper()
	var read int64
	c := r.Read(0)
	for c.Next() {
		read++
	}
	if want, _ := r.Size(); read != want || c.Err() != nil {
		t.Fatalf("read %d of %d entries: %v", read, want, c.Err())
	}
}

func numberedKey(n int) []byte { return fmt.Appendf(nil, "%05d", n) }

// numberedRun returns an indexed run of the keys from, from+step, ... that are less than to.
func numberedRun(s *Space, from, to, step int) *Run {
	w := s.NewIndexedWriter()
	for n := from; n < to; n += step {
		w.Add(0, WriteEntry(state.Write{Op: state.Set, Key: numberedKey(n), Value: make([]byte, n%200)}))
	}
	return w.Flush()
}

func TestFreeReturnsEachPageOnceNoRunUsesIt(t *testing.T) {
	space, file := sparseSpace(t)
	rng := rand.New(rand.NewPCG(1, 2))
	var live []*Run
	for step := 0; step < 300 || len(live) > 0; step++ {
		if step < 300 && rng.IntN(4) > 0 {
			live = append(live, numberedRun(space, 0, rng.IntN(1<<rng.IntN(9)), 1))
			continue
		}
		rng.Shuffle(len(live), func(i, j int) { live[i], live[j] = live[j], live[i] })
		n := min(1+rng.IntN(3), len(live))
		Free(live[:n]...)
		Free(live[:n]...) // has no further effect
		live = live[n:]
		for _, r := range live {
			mustBeWhole(t, r)
		}
	}
	if want := space.Written() / pageBytes * pageBytes; file.freed != want {
		t.Errorf("%d bytes were freed, want %d", file.freed, want)
	}
}

func TestFreeingTheRunOfARefusedTrialKeepsOthers(t *testing.T) {
	space, _ := sparseSpace(t)
	kept := numberedRun(space, 0, 1000, 1)
	trial := space.Trial()
	account := trial.Account()
	if account.Pin(1<<19, new(Content)) == nil {
		t.Fatal("the trial was not refused")
	}
	unwritten := numberedRun(trial, 0, 500, 1)
	trial.DiscardTrial()
	Free(unwritten)
	mustBeWhole(t, kept)
}

func TestAFreedRunDoesNotReadAsEmpty(t *testing.T) {
	space, _ := sparseSpace(t)
	run := numberedRun(space, 0, 10, 1)
	Free(run)
	defer func() {
		if recover() == nil {
			t.Error("the run was read")
		}
	}()
	run.Read(0)
}

func TestEachWriteYieldsRunsInKeyOrder(t *testing.T) {
	const keys = 4000
	space, _ := sparseSpace(t)
	low, high := numberedRun(space, 0, keys/2, 1), numberedRun(space, keys/2, keys, 1)
	even, odd := numberedRun(space, 0, keys, 2), numberedRun(space, 1, keys, 2)
	for name, runs := range map[string][]*Run{"ascending": {low, high}, "descending": {high, low}, "mixed": {even, odd}} {
		writes := NewWrites(1)
		for _, r := range runs {
			writes.Add(r)
		}
		n := 0
		err := EachWrite(&state.WriteSet{Spilled: writes}, 0, func(w state.Write) error {
			if !bytes.Equal(w.Key, numberedKey(n)) || len(w.Value) != n%200 {
				return fmt.Errorf("key %s has %d bytes", w.Key, len(w.Value))
			}
			n++
			return nil
		})
		if err != nil || n != keys {
			t.Errorf("%s: after %d writes: %v", name, n, err)
		}
	}
}

func TestAReusedSeekerFindsKeysAtAnyDistance(t *testing.T) {
	const keys = 600
	space, _ := sparseSpace(t)
	rng := rand.New(rand.NewPCG(1, 2))
	var s Seeker
	for _, step := range slices.Repeat([]int{2, 3, 5}, 10) {
		s.Reset(numberedRun(space, 0, keys+1, step), 0)
		for n := 0; n <= keys; n = max(n+rng.IntN(2<<rng.IntN(7))-4, 0) {
			want := numberedKey((n + step - 1) / step * step)
			if got := s.Seek(numberedKey(n)); got == nil || !bytes.Equal(got.Key, want) {
				t.Fatalf("seeking %d gives %v, want %s", n, got, want)
			}
		}
	}
}
