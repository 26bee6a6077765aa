//go:build realzk

package zookeeper_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

const twoStreams = `pipeline: shop
sources:
  views: {kafka: {brokers: BROKERS, topics: [storm-fixture-views]}, decode: json, types: {user: string, n: int}}
  clicks: {kafka: {brokers: BROKERS, topics: [storm-fixture-clicks]}, decode: json, types: {user: string, n: int}}
streams:
  per_view: {from: views, steps: [{group_by: [user]}, {aggregate: {records: count(), total: sum(n)}}]}
  per_click: {from: clicks, steps: [{group_by: [user]}, {aggregate: {records: count(), total: sum(n)}}]}
  both: {from: [views, clicks], steps: [{group_by: [user]}, {aggregate: {records: count(), total: sum(n)}}]}
`

// A real Storm wrote the znodes and the opaque states. Its two streams were interrupted while they committed txids 8 and
// 3. After the import and a run, every record has counted once.
func TestImportOfUnconnectedTridentStreams(t *testing.T) {
	t.Parallel()
	root, err := testenv.Root()
	if err != nil {
		t.Fatal(err)
	}
	fixture := filepath.Join(root, "internal", "client", "storm", "testdata", "two-streams")
	znodes, err := os.ReadFile(filepath.Join(fixture, "znodes.txt"))
	if err != nil {
		t.Fatal(err)
	}
	z := testenv.ZooKeeper(t)
	chroot, conn := z.Chroot(t, "storm"), z.Conn(t)
	for line := range strings.Lines(string(znodes)) {
		if path, data, ok := strings.Cut(strings.TrimSuffix(line, "\n"), "\t"); ok {
			if _, err := conn.Create(chroot+path, []byte(data), 0, zk.WorldACL(zk.PermAll)); err != nil {
				t.Fatal(err)
			}
		}
	}

	// The records of Fixture.java, and five that arrive later in the partition that had none.
	b := e2e.FakeBrokers(t, kfake.SeedTopics(3, "storm-fixture-views"), kfake.SeedTopics(1, "storm-fixture-clicks"))
	want := map[string][]string{}
	for name, sizes := range map[string][]int{"view": {60, 40, 5}, "click": {50}} {
		var records []*kgo.Record
		var count, sum [13]int
		for partition, n := range sizes {
			for i := range n {
				value := fmt.Appendf(nil, `{"user":"u%d","n":%d}`, i%13, i)
				records = append(records, &kgo.Record{Topic: "storm-fixture-" + name + "s", Partition: int32(partition), Value: value})
				count[i%13]++
				sum[i%13] += i
			}
		}
		b.Send(records...)
		for user := range count {
			want["per_"+name] = append(want["per_"+name], fmt.Sprintf("u%d,%d,%d", user, count[user], sum[user]))
		}
	}

	j := e2e.NewJob(t, b, twoStreams)
	flags := []string{"--from", "trident-zk", "--servers", z.Addr + chroot, "--spout-id", "views,clicks", "--state-format", "opaque", "--yes"}
	_, errs := j.Offsets(2, "import", append(flags, "--state", "both="+fixture+"/views.jsonl")...)
	j.Tells(errs, "state both", "txids 3 and 8")
	j.Offsets(0, "import", append(flags, "--state", "per_view="+fixture+"/views.jsonl", "--state", "per_click="+fixture+"/clicks.jsonl")...)
	j.Run(0)
	for state, rows := range want {
		slices.Sort(rows)
		j.Holds(state, rows...)
	}
}
