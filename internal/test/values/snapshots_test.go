package values

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
)

// snapshotRow returns a row of a snapshot of PostgreSQL, whose amount is its ID.
func snapshotRow(id, lsn int, mark string) string {
	return fmt.Sprintf(`{"op":"r","after":{"id":%d,"amount":%[1]d},"source":{"name":"shop","table":"orders",`+
		`"snapshot":%q,"sequence":"[null,\"%d\"]","lsn":%[3]d,"ts_ms":%[3]d}}`, id, mark, lsn)
}

// The test follows the remedies.
func TestANewSnapshotLacksARow(t *testing.T) {
	for _, c := range []struct{ key, snapshots, want string }{
		{"PRIMARY KEY", "whole", "5"}, {"PRIMARY KEY", "partial", "7"}, {"", "whole", "5"},
	} {
		t.Run(c.key+" "+c.snapshots, func(t *testing.T) {
			t.Parallel()
			p := newProject(t)
			source := newEvents(p, "plain")
			columns := "id int " + c.key + ", amount int"
			source.add(snapshotRow(1, 10, "first"), snapshotRow(2, 10, "true"), snapshotRow(4, 10, "last"))
			p.run(0, summing(columns, source.options, "amount"))

			source.add(snapshotRow(1, 90, "first"), snapshotRow(4, 90, "last"))
			option := "snapshots = '" + c.snapshots + "'"
			expectText(t, p.run(exitStopped, summing(columns, source.options, "amount")), option, string(batch.CodeChangesMissed))
			expectText(t, p.exits(0, "query", "v", "--format", "csv"), "sum\n7\n")
			p.run(0, summing(columns, source.options+", "+option, "amount"))
			expectText(t, p.exits(0, "query", "v", "--format", "csv"), "sum\n"+c.want+"\n")
			p.exits(0, "replay", "--verify")
		})
	}
}

// The last row is alone in its partition, so it is read many batches before the other rows.
func TestASnapshotInSeveralPartitions(t *testing.T) {
	t.Parallel()
	const rows = 20
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "rows"))
	check(t, err)
	t.Cleanup(cluster.Close)
	b := broker{t: t, addr: cluster.ListenAddrs()[0]}
	client := b.client(kgo.DefaultProduceTopic("rows"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	snapshot := func(firstID, lsn int) {
		var all []*kgo.Record
		for id := firstID; id < rows; id++ {
			all = append(all, &kgo.Record{Partition: 1, Value: []byte(snapshotRow(id, lsn, "true"))})
		}
		all = append(all, &kgo.Record{Value: []byte(snapshotRow(rows, lsn, "last"))})
		check(t, client.ProduceSync(t.Context(), all...).FirstErr())
	}
	pipeline := func(options string) string {
		source := "connector = 'kafka', brokers = '" + b.addr + "', topics = 'rows', format = 'debezium'"
		return "SET batch.max_records = 2;" + summing("id int PRIMARY KEY, amount int", source+options, "amount")
	}
	p := newProject(t)
	snapshot(1, 10)
	p.run(0, pipeline(""))
	snapshot(1, 50)
	p.run(0, pipeline(""))
	expectText(t, p.exits(0, "query", "v", "--format", "csv"), "sum\n210\n")

	snapshot(2, 90)
	expectText(t, p.run(exitStopped, pipeline("")), "lacks the key 1,")
	p.run(0, pipeline(", snapshots = 'whole'"))
	expectText(t, p.exits(0, "query", "v", "--format", "csv"), "sum\n209\n")
	p.exits(0, "replay", "--verify")
}
