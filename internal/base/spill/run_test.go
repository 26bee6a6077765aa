package spill

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/state"
)

type memoryFile struct{ bytes.Buffer }

func (f *memoryFile) ReadAt(b []byte, offset int64) (int, error) {
	return copy(b, f.Bytes()[offset:]), nil
}
func (*memoryFile) Close() error { return nil }

// The keys of an index hold whole rows. Some of these are short, and so equal the bound between two blocks.
func TestTheIndexOfARunIsSmallAndFindsEveryKey(t *testing.T) {
	pool := NewPool(Limits{Budget: 1 << 16}, 1, func() (File, error) { return new(memoryFile), nil })
	defer pool.Close()
	w := pool.NewSpace().NewIndexedWriter()
	var keys, probes [][]byte
	for n := range 3000 {
		prefix := fmt.Appendf(nil, "%04d", n)
		long := append(slices.Clip(prefix), bytes.Repeat([]byte{'m'}, 1000)...)
		probes = append(probes, prefix[:3], prefix, long, append(slices.Clip(prefix), 'z'))
		if n%3 == 0 {
			continue
		}
		if n%5 == 0 {
			long = prefix
		}
		keys = append(keys, long)
		w.Add(0, WriteEntry(state.Write{Op: state.Set, Key: long}))
	}
	run := w.Flush()
	held := len(run.bounds.keys)
	if _, size := run.Size(); int64(held) > size/100 {
		t.Errorf("the index of %d bytes takes %d", size, held)
	}
	is := func(w *state.Write, i int) bool {
		if i < 0 || i == len(keys) {
			return w == nil
		}
		return w != nil && bytes.Equal(w.Key, keys[i])
	}
	s := run.Seeker(0)
	for _, key := range probes {
		i, exists := slices.BinarySearchFunc(keys, key, bytes.Compare)
		if _, found, err := run.Get(0, key); err != nil || found != exists || !is(s.Seek(key), i) || !is(s.SeekBefore(key), i-1) {
			t.Fatalf("key %.10q is not found at position %d: %v", key, i, err)
		}
	}
}
