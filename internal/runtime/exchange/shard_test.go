package exchange

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/tridentd/tridentd/internal/plan"
)

func TestGatherIsAStableSortByKey(t *testing.T) {
	var g Shard
	pieces := rapid.SliceOfN(rapid.SampledFrom([]string{"\x00", "\x01", "\xff", "1234567", "12345678"}), 0, 4)
	rapid.Check(t, func(t *rapid.T) {
		common := strings.Join(pieces.Draw(t, "common"), "")
		var want, got [][2]string
		var tasks []*plan.Deltas
		for _, keys := range rapid.SliceOfN(rapid.SliceOfN(pieces, 0, 200), 0, 6).Draw(t, "tasks") {
			d := new(plan.Deltas)
			d.Reset(1)
			for _, k := range keys {
				key, delta := common+strings.Join(k, ""), strconv.Itoa(len(want))
				want = append(want, [2]string{key, delta})
				if err := d.Add([]byte(key), []byte(delta)); err != nil {
					t.Fatal(err)
				}
			}
			d.Finish()
			tasks = append(tasks, d)
		}
		slices.SortStableFunc(want, func(a, b [2]string) int { return strings.Compare(a[0], b[0]) })
		g.Load(tasks, 0)
		for i := 0; i < g.Len(); {
			key, end := g.Group(i)
			if i > 0 && got[i-1][0] == string(key) {
				t.Fatalf("key %q has two groups", key)
			}
			for ; i < end; i++ {
				got = append(got, [2]string{string(key), string(g.Delta(i))})
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%q, want %q", got, want)
		}
	})
}

func TestSendersByShard(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		shards := rapid.SampledFrom([]int{5, 64, 130}).Draw(t, "number")
		var tasks []*plan.Deltas
		for _, to := range rapid.SliceOf(rapid.SliceOfN(rapid.IntRange(0, shards-1), 0, 2*shards)).Draw(t, "shards") {
			d := new(plan.Deltas)
			d.Reset(shards)
			for _, shard := range to {
				if err := d.AddAt(shard, nil, nil); err != nil {
					t.Fatal(err)
				}
			}
			d.Finish()
			tasks = append(tasks, d)
		}
		var want []ShardSenders
		for shard := range shards {
			from := slices.DeleteFunc(slices.Clone(tasks), func(d *plan.Deltas) bool { return len(d.Shard(shard)) == 0 })
			if len(from) > 0 {
				want = append(want, ShardSenders{Shard: shard, Tasks: from})
			}
		}
		same := func(a, b ShardSenders) bool { return a.Shard == b.Shard && slices.Equal(a.Tasks, b.Tasks) }
		if got := Senders(tasks, shards); !slices.EqualFunc(got, want, same) {
			t.Fatalf("the senders are %v, want %v", got, want)
		}
	})
}
