package compat

import (
	"bytes"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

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
