// Command floor is a bare consumer: it polls a topic, writes what has come to a file, and syncs that. Its latency is about what
// broker, disk and kernel take of ours.
//
// Like ours, it prints READY, and RESULT once -n records are synced.
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/bench/workload"
)

var (
	brokers = flag.String("brokers", "127.0.0.1:9092", "a broker")
	topic   = flag.String("topic", "", "the topic")
	dir     = flag.String("dir", "", "the data directory")
	commits = flag.String("commits", "", "file for the times at which offsets were synced: lines 'partition end nanoseconds'")
	records = flag.Int64("n", 0, "number of records after which the result is printed")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintf(os.Stderr, "floor: %v\n", err)
		os.Exit(1)
	}
}

func run() (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := os.MkdirAll(*dir, 0o755); err != nil {
		return err
	}
	log, err := vfs.Default.Create(filepath.Join(*dir, "log"), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	if err := fill(log); err != nil {
		return err
	}
	file, err := os.Create(*commits)
	if err != nil {
		return err
	}
	notes := bufio.NewWriterSize(file, 1<<20)
	defer func() { err = errors.Join(err, notes.Flush(), file.Close()) }()
	cl, err := kgo.NewClient(kgo.SeedBrokers(*brokers), kgo.ConsumeTopics(*topic))
	if err != nil {
		return err
	}
	defer cl.Close()
	fmt.Println("READY")
	if err := consume(ctx, cl, log, notes); err != nil {
		return err
	}
	<-ctx.Done() // its use of the processors is yet to be read
	return nil
}

// logBytes are written over again and again, so that a sync has no size and no blocks to record.
const logBytes = 16 << 20

// fill writes page by page: larger writes make the kernel cache, and later sync, larger pieces.
func fill(log vfs.File) error {
	page := make([]byte, os.Getpagesize())
	for range logBytes / len(page) {
		if _, err := log.Write(page); err != nil {
			return err
		}
	}
	return log.Sync()
}

func consume(ctx context.Context, cl *kgo.Client, log vfs.File, notes io.Writer) error {
	result := workload.Result{First: time.Now().UnixMilli()}
	var values []byte
	var at int64
	for result.Records < *records {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		values = values[:0]
		for r := range fetches.RecordsAll() {
			values = append(values, r.Value...)
		}
		_, err := log.WriteAt(values, at)
		at = (at + int64(len(values))) % logBytes
		if err := errors.Join(err, log.SyncData()); err != nil {
			return err
		}
		now := time.Now()
		for r := range fetches.RecordsAll() {
			if _, err := fmt.Fprintln(notes, r.Partition, r.Offset+1, now.UnixNano()); err != nil {
				return err
			}
		}
		result.Records += int64(fetches.NumRecords())
		result.Batches++
		result.Commit = now.UnixMilli()
	}
	return result.Print(os.Stdout)
}
