//go:build unix

// Command updater measures the CPU time of a simple updater, or of a hand-written loop that does the same work.
// It needs no server. See ../README.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"runtime/pprof"
	"syscall"
	"time"
)

// job keeps the account of each user in a store.
type job interface {
	// run processes all the input.
	run(ctx context.Context, dir string) error
	// stored reads the accounts that run has left.
	stored(ctx context.Context, dir string) (map[string]account, error)
}

func main() {
	if err := run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "updater:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	var in input
	flag.Int64Var(&in.records, "n", 4_000_000, "number of records")
	flag.Int64Var(&in.keys, "keys", 1000, "number of keys")
	flag.Int64Var(&in.batch, "batch", 100_000, "records in a batch")
	name := flag.String("job", "arrival", "loop, arrival, timers or time-order")
	profile := flag.String("cpuprofile", "", "write a CPU profile to this `file`")
	flag.Parse()
	if in.records < 1 || in.keys < 1 || in.batch < partitions {
		return fmt.Errorf("-n and -keys must be at least 1, and -batch at least %d", partitions)
	}
	j, err := newJob(*name, in)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "tridentd-updater-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // it is temporary

	if err := profiled(*profile, func() error { return j.run(ctx, dir) }); err != nil {
		return err
	}
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		return err
	}
	got, err := j.stored(ctx, dir)
	if err != nil {
		return err
	}
	if !maps.Equal(got, in.accounts()) {
		return errors.New("the stored accounts are wrong")
	}
	cpu := time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	fmt.Printf("%.3f CPU seconds per million records\n", cpu.Seconds()*1e6/float64(in.records))
	return nil
}

func newJob(name string, in input) (job, error) {
	switch name {
	case "loop":
		return loop{in}, nil
	case "arrival":
		return newPipeline(in, inOrderOfArrival), nil
	case "timers":
		return newPipeline(in, withTimers), nil
	case "time-order":
		p := newPipeline(in, inTimeOrder)
		p.drains = true
		return p, nil
	}
	return nil, fmt.Errorf("-job %s is not one of loop, arrival, timers and time-order", name)
}

// profiled calls work, and writes its CPU profile to a file unless path is empty.
func profiled(path string, work func() error) (err error) {
	if path == "" {
		return work()
	}
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	if err := pprof.StartCPUProfile(file); err != nil {
		return err
	}
	defer pprof.StopCPUProfile()
	return work()
}
