package pebblestate

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
)

func TestRetainedSnapshots(t *testing.T) {
	t.Parallel()
	db, err := Open(t.Context(), Options{Dir: t.TempDir(), Pipeline: "p", Shards: 1, CreateIfMissing: true})
	if err != nil {
		t.Fatal(err)
	}
	commit := func(txid batch.Txid, begin, keep []string) *Snapshot {
		db.Retain(begin, keep)
		mustCommit(t, db, commitOf(txid))
		snap, err := db.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		return snap
	}
	a, b := []string{"a"}, []string{"b"}
	snapshots := []*Snapshot{commit(1, nil, a), commit(2, a, nil), commit(3, b, a), commit(4, nil, b)}
	for i, want := range []batch.Txid{0, 1, 1, 0} {
		snap, got := snapshots[i], batch.Txid(0)
		if earlier := snap.Retained("a"); earlier != nil {
			snap, got = earlier, earlier.Txid()
		}
		if err := snap.Close(); got != want || err != nil {
			t.Errorf("txid %d retains txid %d, want %d; %v", i+1, got, want, err)
		}
	}
	if err := db.Close(); err != nil { // it fails if a snapshot is still open
		t.Error(err)
	}
}
