package compat

import (
	"bytes"
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// kafkaDir, in a fixture's archive, holds the files of an embedded Kafka broker.
	kafkaDir = "kafka"
	// topicPrefix marks an input that is a topic instead of a file.
	topicPrefix = "topic/"
)

// startKafka starts the workspace's broker, if it has one, and points its programs to it.
func (w *workspace) startKafka(opts ...kfake.Opt) {
	w.t.Helper()
	dir := filepath.Join(w.root, kafkaDir)
	if _, err := os.Stat(dir); os.IsNotExist(err) {
		return
	}
	loopback := func(network, _ string) (net.Listener, error) { return net.Listen(network, "127.0.0.1:0") }
	broker, err := kfake.NewCluster(append(opts, kfake.NumBrokers(1), kfake.DataDir(dir), kfake.ListenFn(loopback),
		kfake.GroupMinSessionTimeout(time.Second))...)
	check(w.t, err)
	w.t.Cleanup(broker.Close)
	w.broker = broker
}

// produce appends each line as a record to a topic with one partition.
func (w *workspace) produce(topic string, lines []byte) {
	w.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(w.broker.ListenAddrs()...), kgo.DefaultProduceTopic(topic))
	check(w.t, err)
	defer client.Close()
	var records []*kgo.Record
	for line := range bytes.Lines(lines) {
		records = append(records, kgo.StringRecord(strings.TrimSpace(string(line))))
	}
	check(w.t, client.ProduceSync(w.t.Context(), records...).FirstErr())
}

// consume returns the committed records of a topic with one partition. They are sorted by key, and then by offset,
// because the slots of a cluster write in any order.
func (w *workspace) consume(topic string) (rows []row) {
	w.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(w.broker.ListenAddrs()...), kgo.ConsumeTopics(topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	check(w.t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	defer cancel()
	ends, err := kadm.NewClient(client).ListCommittedOffsets(ctx, topic)
	check(w.t, err)
	for next := int64(0); next < ends[topic][0].Offset; {
		fetches := client.PollFetches(ctx)
		check(w.t, fetches.Err())
		for _, record := range fetches.Records() {
			next = record.Offset + 1
			if !record.Attrs.IsControl() {
				rows = append(rows, row{"key": toJSON(w.t, string(record.Key)), "value": toJSON(w.t, string(record.Value))})
			}
		}
	}
	slices.SortStableFunc(rows, func(a, b row) int { return bytes.Compare(a["key"], b["key"]) })
	return rows
}

// lastOfEachKey returns the rows that compaction leaves of a result of workspace.consume.
func lastOfEachKey(records []row) (rows []row) {
	for i, record := range records {
		isLast := i == len(records)-1 || string(records[i+1]["key"]) != string(record["key"])
		if isLast && string(record["value"]) != `""` {
			rows = append(rows, record)
		}
	}
	return rows
}
