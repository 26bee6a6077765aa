//go:build realsql

package pebblestate

import (
	"bytes"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/state"
)

func TestFollowerCollectsChangedKeys(t *testing.T) {
	for name, streamBytes := range map[string]int64{"whole": 1 << 20, "in parts": 100} {
		t.Run(name, func(t *testing.T) {
			ctx, j := t.Context(), newJournal(t)
			o := j.options(vfs.NewMem())
			o.streamBytes = streamBytes
			value := make([]byte, 200)
			j.add(o, setKey("a", value), setKey("kept", value), setKey("w1", value), setKey("w2", value))
			follower, err := OpenFollower(ctx, j.options(vfs.NewMem()))
			j.must(err)
			defer mustClose(t, follower)

			leader := mustOpen(t, o)
			defer mustClose(t, leader)
			set := setOf("counts", 4, state.Write{Key: []byte("a"), Op: state.Delete}, setKey("b", value))
			set.DropWindows = [][]byte{[]byte("w")}
			mustCommit(t, leader, commitOf(5, set))
			mustCommit(t, leader, commitOf(6, setOf("new", 4, setKey("c", value))))

			finish := CollectKeys(follower, []string{"counts", "new", "absent"})
			_, err = follower.Follow(ctx)
			j.must(err)
			txid, written := finish()
			keys := slices.SortedFunc(slices.Values(written["counts"].Keys), bytes.Compare)
			if got := string(bytes.Join(keys, []byte(" "))); txid != 6 || got != "a b w1 w2" {
				t.Errorf("up to txid %d, the keys are %q", txid, got)
			}
			if !written["new"].Unknown || written["absent"].Unknown {
				t.Errorf("only the new state must be read again: %+v", written)
			}
		})
	}
}
