package pebblestate

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

// TestFoldedIsAsOneByOne commits the same batches together and each by itself.
func TestFoldedIsAsOneByOne(t *testing.T) {
	together, single := mustOpen(t, testOptions(vfs.NewMem())), mustOpen(t, testOptions(vfs.NewMem()))
	defer mustClose(t, together)
	defer mustClose(t, single)
	same := func() bool {
		a, err := together.Fingerprint(t.Context())
		b, err2 := single.Fingerprint(t.Context())
		if err != nil || err2 != nil {
			t.Fatal(err, err2)
		}
		return a == b
	}
	want := model{}
	rapid.Check(t, func(rt *rapid.T) {
		var commits []Commit
		for i := range rapid.IntRange(1, 9).Draw(rt, "batches") {
			var writes []state.Write
			for _, key := range rapid.SliceOfDistinct(rapid.StringMatching("[ab][0-4]"), rapid.ID).Draw(rt, "keys") {
				n := rapid.Uint64Range(1, 9).Draw(rt, "n")
				writes = append(writes, rapid.SampledFrom([]state.Write{add(key, n), set(key, string(num(n))), del(key)}).Draw(rt, "write"))
			}
			s := setOf(rapid.SampledFrom([]string{"x", "y"}).Draw(rt, "state"), 4, writes...)
			if rapid.IntRange(0, 5).Draw(rt, "drop") == 5 {
				s.DropWindows = [][]byte{[]byte("a")}
			}
			commits = append(commits, commitOf(txidOf(t, single)+batch.Txid(i)+1, s))
		}
		mustCommit(t, together, commits...)
		for _, c := range commits {
			mustCommit(t, single, c)
			want.apply(c.Sets[0])
		}
		mustHold(t, together, want)
		if !same() {
			rt.Fatal("the fingerprints differ")
		}
	})
	mustCommit(t, single, commitOf(txidOf(t, single)+1, setOf("x", 4, add("a0", 1))))
	if same() {
		t.Error("other rows have the same fingerprint")
	}
}
