// Command broker gives the console's browser tests a Kafka topic, because they have no Kafka client of their own.
//
//	broker TOPIC PARTITIONS
//
// It uses the broker that TRIDENTD_TEST_KAFKA names, or else runs a fake one. It creates the topic and prints the
// broker's address. It then produces one record for each line "PARTITION KEY VALUE" of its input, and prints the
// record's offset. It exits at the end of its input.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	if err := run(context.Background(), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "broker:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) != 2 {
		return errors.New("usage: broker TOPIC PARTITIONS")
	}
	topic := args[0]
	partitions, err := strconv.ParseInt(args[1], 10, 32)
	if err != nil {
		return err
	}
	addr := os.Getenv("TRIDENTD_TEST_KAFKA")
	if addr == "" {
		fake, err := kfake.NewCluster(kfake.NumBrokers(1))
		if err != nil {
			return err
		}
		defer fake.Close()
		addr = fake.ListenAddrs()[0]
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(addr, ",")...), kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(ctx, int32(partitions), -1, nil, topic); err != nil {
		return fmt.Errorf("creating topic %s at %s: %w", topic, addr, err)
	}
	fmt.Fprintln(os.Stdout, addr)

	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		record, err := recordOf(lines.Text())
		if err != nil {
			return err
		}
		if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
			return err
		}
		fmt.Fprintln(os.Stdout, record.Offset)
	}
	return lines.Err()
}

func recordOf(line string) (*kgo.Record, error) {
	fields := strings.SplitN(line, " ", 3)
	partition, err := strconv.ParseInt(fields[0], 10, 32)
	if err != nil || len(fields) != 3 {
		return nil, fmt.Errorf("%q: expected PARTITION KEY VALUE", line)
	}
	return &kgo.Record{Partition: int32(partition), Key: []byte(fields[1]), Value: []byte(fields[2])}, nil
}
