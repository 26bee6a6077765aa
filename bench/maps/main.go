//go:build unix

// Command maps measures the CPU time of random updates to the entries of an engine.KeyedMap. It needs no server.
// ../peers/flink/Maps.java does the same with Flink's MapState. See ../README.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
)

// job has numbered records. The first ones add each entry, and each later one increments a random entry.
type job struct {
	keys, entries    int64
	warmUp, measured int64
	batch            int64

	begin    sync.Once
	began    time.Duration // the CPU time at the first measured record
	checksum atomic.Int64  // the sum of the values that were read
}

func main() {
	j := new(job)
	flag.Int64Var(&j.keys, "keys", 10_000, "number of keys")
	flag.Int64Var(&j.entries, "entries", 1000, "entries of each key")
	flag.Int64Var(&j.warmUp, "warmup", 500_000, "updates before the measurement")
	flag.Int64Var(&j.measured, "n", 1_000_000, "measured updates")
	flag.Int64Var(&j.batch, "batch", 100_000, "records in a batch")
	flag.Parse()
	if err := j.run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "maps:", err)
		os.Exit(1)
	}
}

func (j *job) run(ctx context.Context) error {
	if min(j.keys, j.entries, j.warmUp, j.measured, j.batch) < 1 {
		return errors.New("each flag must be at least 1")
	}
	dir, err := os.MkdirTemp("", "tridentd-maps-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // it is temporary

	if err := engine.Run(ctx, j.pipeline(), engine.Options{DataDir: dir, UntilCaughtUp: true}); err != nil {
		return err
	}
	took := cpuTime() - j.began
	if got, want := j.checksum.Load(), j.expectedChecksum(); got != want {
		return fmt.Errorf("the checksum is %d, not %d", got, want)
	}
	fmt.Printf("%.2f CPU seconds per million records\n", took.Seconds()*1e6/float64(j.measured))
	return nil
}

func (j *job) size() int64    { return j.keys * j.entries }
func (j *job) records() int64 { return j.size() + j.warmUp + j.measured }

// entryOf returns the position of a record's entry among those of all keys. It uses SplitMix64.
func (j *job) entryOf(n int64) int64 {
	if n < j.size() {
		return n
	}
	z := uint64(n) * 0x9e3779b97f4a7c15
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return int64((z^z>>31)>>1) % j.size()
}

var counts = engine.NewKeyedMap[int64, int64]("counts")

func (j *job) pipeline() *engine.Pipeline {
	p := engine.New("maps", engine.WithBatching(engine.Batching{MaxRecords: j.batch}))
	write := func(_ *batch.Rand, _ int32, n int64, r *batch.Record) { r.Value = strconv.AppendInt(r.Value, n, 10) }
	source := gen.New(gen.Config{Count: j.records(), MaxBytes: 20, Make: write})
	numbers := engine.Map(engine.From(p, "numbers", source, codec.String()), func(text string) int64 {
		n, _ := strconv.ParseInt(text, 10, 64) // write has formatted it
		return n
	})
	byKey := engine.GroupBy(numbers, func(n int64) int64 { return j.entryOf(n) / j.entries })
	table, _ := engine.UpdateByKey(byKey, "keys", j.update)
	table.Maps(counts)
	return p
}

func (j *job) update(k *engine.Keyed[int64, bool, bool], n int64) error {
	entries := counts.Of(k)
	entry := j.entryOf(n) % j.entries
	if n < j.size() {
		entries.Set(entry, 1)
		return nil
	}
	if n >= j.size()+j.warmUp {
		j.begin.Do(func() { j.began = cpuTime() })
	}
	count, _ := entries.Get(entry)
	entries.Set(entry, count+1)
	j.checksum.Add(count)
	return nil
}

func (j *job) expectedChecksum() (sum int64) {
	values := make([]int32, j.size())
	for n := range j.records() {
		entry := j.entryOf(n)
		sum += int64(values[entry])
		values[entry]++
	}
	return sum
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
