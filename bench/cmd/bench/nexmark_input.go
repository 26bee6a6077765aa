package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// input names the events of a setup.
func (s Setup) input() string { return fmt.Sprintf("nexmark-%d-%d", s.Events, s.Rate) }

// generated returns the directory with the events of a setup, and writes them if it does not exist.
func (b *bench) generated(ctx context.Context, s Setup) (string, error) {
	dir := filepath.Join(b.dir, s.input())
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	b.say("generating %d events", s.Events)
	if err := b.compile(ctx, "nexmark", b.bin("nexmark")); err != nil {
		return "", err
	}
	cmd := exec.CommandContext(ctx, b.bin("nexmark"),
		fmt.Sprint("-events=", s.Events), fmt.Sprint("-rate=", s.Rate), "-dir="+dir+".new")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("generating events: %w\n%s", err, out)
	}
	return dir, os.Rename(dir+".new", dir)
}

// topics returns the prefix of the topics with the events of a setup, and fills them unless that has been done.
func (b *bench) topics(ctx context.Context, s Setup) (string, error) {
	prefix := s.input() + "-"
	marker := filepath.Join(b.kafka.dir, prefix+"loaded")
	if _, err := os.Stat(marker); err == nil {
		return prefix, nil
	}
	data, err := b.generated(ctx, s)
	if err != nil {
		return "", err
	}
	b.say("loading %d events into Kafka", s.Events)
	if err := b.dropTopics(ctx, prefix); err != nil { // from an interrupted load
		return "", err
	}
	for _, table := range []string{"persons", "auctions", "bids"} {
		if err := produceFile(ctx, b.kafka.address, prefix+table, filepath.Join(data, table+".jsonl")); err != nil {
			return "", fmt.Errorf("loading %s: %w", prefix+table, err)
		}
	}
	return prefix, os.WriteFile(marker, nil, 0o644)
}

// produceFile creates a topic with the lines of a file. Their key is their first field, so that the bids on an auction
// stay in order.
func produceFile(ctx context.Context, broker, topic, file string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // it is only read
	cl, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.DefaultProduceTopic(topic),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer cl.Close()
	if _, err := kadm.NewClient(cl).CreateTopic(ctx, 4, 1, nil, topic); err != nil {
		return err
	}
	sent := kgo.AbortingFirstErrPromise(cl)
	lines := bufio.NewScanner(f)
	for lines.Scan() && ctx.Err() == nil {
		value := bytes.Clone(lines.Bytes())
		field, _, _ := bytes.Cut(value, []byte(","))
		_, key, _ := bytes.Cut(field, []byte(":"))
		cl.Produce(ctx, &kgo.Record{Key: key, Value: value}, sent.Promise())
	}
	return errors.Join(lines.Err(), cl.Flush(ctx), sent.Err(), ctx.Err())
}

var fileSource = regexp.MustCompile(`file: \{paths: \["[^"]*/(persons|auctions|bids)\.jsonl"\]\}`)

// fromKafka makes a pipeline read its events from topics. The side input remains a file.
func fromKafka(pipeline, broker, prefix string) string {
	return fileSource.ReplaceAllString(pipeline,
		fmt.Sprintf(`kafka: {brokers: [%q], topics: [%s${1}], group: "off"}`, broker, prefix))
}
