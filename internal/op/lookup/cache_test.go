package lookup

import (
	"bytes"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/state"
)

// prefetchLog records the keys that are prefetched.
type prefetchLog struct {
	state.Reader
	keys []string
}

func (l *prefetchLog) Prefetch(keys [][]byte) {
	for _, key := range keys {
		l.keys = append(l.keys, string(key))
	}
}

func TestExpectPrefetchesNewKeysAndKeepsEntries(t *testing.T) {
	var c Cache[int]
	var rows prefetchLog
	*c.Entry([]byte("a")) = Entry[int]{IsLoaded: true, Value: 1}
	c.Expect(bytes.Fields([]byte("b a c b")), &rows)
	if !slices.Equal(rows.keys, []string{"b", "c"}) {
		t.Errorf("prefetched %q", rows.keys)
	}
	for key, want := range map[string]Entry[int]{"a": {true, 1}, "b": {}, "c": {}, "d": {}} {
		if got := *c.Entry([]byte(key)); got != want {
			t.Errorf("%s: got %v, want %v", key, got, want)
		}
	}
	c.Reset()
	if c.Entry([]byte("a")).IsLoaded {
		t.Error("an entry has survived Reset")
	}
}
