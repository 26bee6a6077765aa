package cache

import (
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/state"
)

func isCurrent() bool { return true }

func numberedKey(n int) []byte { return fmt.Appendf(nil, "key %d", n) }

// scanWhenDue counts fetches until a preload is due, and adds some rows to it. It returns nil if they do not fit.
func scanWhenDue(c *Cache, rows int) (p *Preload, at uint64) {
	_, _, at = c.Get(0, []byte("a key"))
	for p == nil {
		p = c.CountFetch(0)
	}
	for n := range rows {
		if !p.Add(numberedKey(n), nil) {
			return nil, at
		}
	}
	return p, at
}

func TestPreloadedRowsAreCachedWithinTheBudget(t *testing.T) {
	const rows = 2000
	c := newTestCache(1)
	p, at := scanWhenDue(c, rows)
	for scans := 1; p == nil; scans++ {
		if scans == 6 {
			t.Fatal("the scans do not grow")
		}
		p, at = scanWhenDue(c, rows)
	}
	c.FillAll(0, p, at, isCurrent)
	c.Prefetch([][]byte{numberedKey(1), numberedKey(rows)})
	for n := range rows + 1 {
		if value, found, _ := c.Get(0, numberedKey(n)); found != (n < rows) || (value != nil) != found {
			t.Fatalf("key %d: %q, found %t", n, value, found)
		}
	}
	l := &c.shards.get(0).values
	if size := int64(cap(l.log) + slotBytes*len(l.slots)); c.budget.Used() != size {
		t.Errorf("%d bytes of the budget for a log of %d", c.budget.Used(), size)
	}
}

func TestAPreloadIsDroppedIfItMayBeWrongOrDoesNotFit(t *testing.T) {
	for name, interfere := range map[string]func(*Cache) (current bool){
		"a commit": func(c *Cache) bool {
			c.Commit(2, writingAll(1, []byte("another key")))
			return true
		},
		"a newer version": func(*Cache) bool { return false },
		"no memory": func(c *Cache) bool {
			c.budget.used.Store(c.budget.limit.Load())
			return true
		},
	} {
		c := newTestCache(1)
		p, at := scanWhenDue(c, 10)
		current := interfere(c)
		c.FillAll(0, p, at, func() bool { return current })
		if _, found, _ := c.Get(0, numberedKey(0)); found {
			t.Errorf("%s: the row is cached", name)
		}
	}
}

func TestABulkLoadIsCachedOnlyOnceAReadHasFoundAValue(t *testing.T) {
	load := &state.WriteSet{Shards: make([][]state.Write, 1)}
	for n := range maxUnread + 1 {
		load.Shards[0] = append(load.Shards[0], state.Write{Op: state.Set, Key: numberedKey(n)})
	}
	c := newTestCache(1)
	c.Get(0, numberedKey(0))
	c.Commit(1, load)
	_, found, at := c.Get(0, numberedKey(0))
	if found {
		t.Error("the first load is cached")
	}
	c.Fill(0, numberedKey(0), []byte{}, at, isCurrent)
	c.Commit(2, load)
	if _, found, _ := c.Get(0, numberedKey(1)); !found {
		t.Error("the second load is not cached")
	}
}
