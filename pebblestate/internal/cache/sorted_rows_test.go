package cache

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/state"
)

func TestSortedRowsEqualAMap(t *testing.T) {
	// The keys end around each word of their heads. The last prefix gives all keys the same head.
	for seed, prefix := range []string{"", "\x00", "prefix", strings.Repeat("\xff", 14), strings.Repeat("p", 20)} {
		rng := rand.New(rand.NewPCG(1, uint64(seed)))
		randomKey := func() []byte {
			return append(fmt.Append([]byte(prefix), rng.IntN(200)), make([]byte, rng.IntN(3))...)
		}
		r, want := new(sortedRows), map[string]string{}
		for i := range 100 {
			key := fmt.Sprintf("%s1%02d", prefix, i)
			r.add([]byte(key), []byte("added"))
			want[key] = "added"
		}
		var writes []state.Write
		for step := range 6000 {
			key := randomKey()
			if deletes := []int{2, 10, 5}[step/2000]; rng.IntN(10) < deletes {
				writes = append(writes, state.Write{Op: state.Delete, Key: key})
				delete(want, string(key))
			} else {
				value := bytes.Repeat([]byte{byte(step)}, rng.IntN([]int{1, 30, 30, 30, 1000}[rng.IntN(5)]))
				writes = append(writes, state.Write{Op: state.Set, Key: key, Value: value})
				want[string(key)] = string(value)
			}
			if step%20 != 19 {
				continue
			}
			if rng.IntN(4) > 0 { // as in a commit
				slices.SortStableFunc(writes, func(a, b state.Write) int { return bytes.Compare(a.Key, b.Key) })
			}
			mustApply(t, r, writes...)
			for _, w := range writes {
				value, exists := want[string(w.Key)]
				if got := r.get(w.Key); (got != nil) != exists || string(got) != value {
					t.Fatalf("%q has the value %q, want %q", w.Key, got, value)
				}
			}
			writes = nil
			if len(want) > 0 {
				checkSortedRows(t, r, want, randomKey(), randomKey())
			}
		}
		for key := range want {
			mustApply(t, r, state.Write{Op: state.Delete, Key: []byte(key)})
		}
		if r.bytes != 0 || len(r.leaves) != 0 || cap(r.leaves) > 2 || r.get(randomKey()) != nil {
			t.Errorf("without rows, %d of %d leaves take %d bytes", len(r.leaves), cap(r.leaves), r.bytes)
		}
	}
}

func mustApply(t *testing.T, r *sortedRows, writes ...state.Write) {
	t.Helper()
	if !r.apply(nil, writes) {
		t.Fatal("the writes were refused")
	}
}

func checkSortedRows(t *testing.T, r *sortedRows, want map[string]string, a, b []byte) {
	t.Helper()
	if bytes.Compare(a, b) > 0 {
		a, b = b, a
	}
	keys := slices.Sorted(maps.Keys(want))
	check := func(what string, i int, key, value []byte) {
		t.Helper()
		exists := i >= 0 && i < len(keys)
		if exists != (key != nil) || exists && (string(key) != keys[i] || string(value) != want[keys[i]]) {
			t.Fatalf("%s %q is %q, want row %d of %q", what, b, key, i, keys)
		}
	}
	start, _ := r.find(a)
	p, found := r.findFrom(start, b)
	i, exists := slices.BinarySearch(keys, string(b))
	key, value := r.from(p)
	check("the row from", i, key, value)
	key, value = r.before(p)
	check("the row before", i-1, key, value)
	if got := r.get(b); found != exists || (got != nil) != exists || string(got) != want[string(b)] {
		t.Fatalf("%q has the value %q, want %q", b, got, want[string(b)])
	}
}
