package plan

import (
	"bytes"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/tridentd/tridentd/state"
)

func TestDeltasGroupByShardAndKeepTheirOrder(t *testing.T) {
	type entry struct{ key, value []byte }
	d := new(Deltas)
	rapid.Check(t, func(t *rapid.T) {
		shards := rapid.IntRange(1, 300).Draw(t, "shards")
		entries := rapid.SliceOf(rapid.Custom(func(t *rapid.T) entry {
			return entry{rapid.SliceOfN(rapid.Byte(), 0, 12).Draw(t, "key"), rapid.SliceOfN(rapid.Byte(), 0, 4).Draw(t, "value")}
		})).Draw(t, "entries")
		d.Reset(shards)
		want := make([][]entry, shards)
		for _, e := range entries {
			if err := d.Add(e.key, e.value); err != nil {
				t.Fatal(err)
			}
			s := state.ShardOf(e.key, shards)
			want[s] = append(want[s], e)
		}
		d.Finish()
		if d.Len() != len(entries) {
			t.Fatalf("Len %d, want %d", d.Len(), len(entries))
		}
		for s := range shards {
			got := d.Shard(s)
			if len(got) != len(want[s]) {
				t.Fatalf("shard %d has %d entries, want %d", s, len(got), len(want[s]))
			}
			for i := range got {
				if !bytes.Equal(d.Key(&got[i]), want[s][i].key) || !bytes.Equal(d.Value(&got[i]), want[s][i].value) {
					t.Fatalf("shard %d entry %d: %x %x, want %x %x", s, i, d.Key(&got[i]), d.Value(&got[i]), want[s][i].key, want[s][i].value)
				}
			}
		}
	})
}

func TestLargeDeltasKeepBothOrders(t *testing.T) {
	const shards, n = 7, cachedBytes
	var d Deltas
	d.Reset(shards)
	text := func(i int) []byte { return bytes.Repeat([]byte(strconv.Itoa(i)), i%3) }
	for i := range n {
		if err := d.AddAt(i%shards, text(i), text(i/2)); err != nil {
			t.Fatal(err)
		}
	}
	d.Finish()
	for i := range n {
		for _, e := range []Delta{d.InOrder()[i], d.Shard(i % shards)[i/shards]} {
			if !bytes.Equal(d.Key(&e), text(i)) || !bytes.Equal(d.Value(&e), text(i/2)) {
				t.Fatalf("delta %d: %q %q", i, d.Key(&e), d.Value(&e))
			}
		}
	}
}

func TestDeltasReleaseMemoryThatTheyDoNotNeed(t *testing.T) {
	var d Deltas
	use := func(bytes int) (kept int) {
		if err := d.Add([]byte("k"), make([]byte, bytes)); err != nil {
			t.Fatal(err)
		}
		d.Finish()
		d.Reset(4)
		return cap(d.arena)
	}
	d.Reset(4)
	const large = 1 << 20
	for n, bytes := range []int{large, 10, large, 10} {
		if kept := use(bytes); kept < large {
			t.Fatalf("use %d leaves %d bytes, although every other one needs %d", n, kept, large)
		}
	}
	if kept := use(10); kept > keptBytes {
		t.Errorf("two small uses leave %d bytes", kept)
	}
}
