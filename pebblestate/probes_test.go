package pebblestate

import (
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

// Sets, operands, deletions and dropped ranges lie in several tables and the memtable, and are read in no order.
func TestProbesReadWhatWasCommitted(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.Shards, o.ingestKeys = 2, 1
	db := mustOpen(t, o)
	defer mustClose(t, db)
	const keys = 100
	m := model{}
	for txid := 1; txid <= 8; txid++ {
		var writes []state.Write
		for i := txid; i < keys; i += 1 + txid%3 {
			key := strconv.Itoa(i)
			writes = append(writes, []state.Write{add(key, 2), del(key), set(key, string(num(7)))}[(i+txid)%3])
		}
		s := setOf("s", o.Shards, writes...)
		if txid%4 == 0 {
			s.DropWindows = [][]byte{[]byte(strconv.Itoa(txid))}
		}
		mustCommit(t, db, commitOf(batch.Txid(txid), s))
		m.apply(s)
		snap, err := db.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		for i := range 2 * keys {
			if i == keys {
				snap.v.probes.discard()
			}
			key := strconv.Itoa(i * 37 % keys)
			want, exists := m["s"][key]
			if got, ok, err := snap.Get(t.Context(), "s", []byte(key)); err != nil || ok != exists || string(got) != want {
				t.Errorf("txid %d, key %s: %q, %t, %v; want %q, %t", txid, key, got, ok, err, want, exists)
			}
		}
		if err := snap.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestALargeValueIsCachedOnceItIsRead(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.Shards = 1
	db := mustOpen(t, o)
	defer mustClose(t, db)
	r, err := db.State("s")
	if err != nil {
		t.Fatal(err)
	}
	for i, c := range []struct {
		size   int
		cached bool
	}{{1, false}, {2, true}, {4 << 10, false}, {6 << 10, true}} {
		want := strings.Repeat("x", c.size)
		mustCommit(t, db, commitOf(batch.Txid(i+1), setOf("s", 1, set("k", want))))
		if _, cached, _ := db.current.Load().states["s"].cache.Get(0, []byte("k")); cached != c.cached {
			t.Errorf("%d bytes: cached is %t", c.size, cached)
		}
		if got, _, err := r.Get(t.Context(), []byte("k")); err != nil || string(got) != want {
			t.Errorf("%d bytes were written and %d read: %v", c.size, len(got), err)
		}
	}
}

func TestAVersionKeepsProbesOfFewStates(t *testing.T) {
	var p probes
	const states = 3 * maxProbedStates
	removed := 0
	for id := range uint64(states) {
		of := &table{id: id}
		removed += len(p.makeRoom(of))
		p.put(of, idleProbe{}, 0)
	}
	if len(p.idle) != maxProbedStates || removed != states-maxProbedStates {
		t.Errorf("%d iterators are kept, and %d were returned for closing", len(p.idle), removed)
	}
}
