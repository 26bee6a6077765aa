package daemon

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/admin"
	"github.com/tridentd/tridentd/internal/command"
	"github.com/tridentd/tridentd/internal/usage"
)

const (
	// demoSlots divides evenly among up to four workers, and limits their number.
	demoSlots = 12
	// demoLease is short, so that the slots of a killed worker move while the user watches.
	demoLease = 3 * time.Second

	demoLedger  = "ledger: {changes: keep}\n"
	demoCluster = "\ncluster: "
)

const demoClusterGreeting = `It runs on %[1]d workers. Start one more, stop it with Ctrl-C or kill -9, and watch the slots move:

    tridentd run %[2]s --data %[3]s --worker extra

`

// demoText returns the pipeline's file. It names the broker, whose port differs in each run, so that commands in another
// terminal find it.
func demoText(brokers string, workers int) []byte {
	text := demoFile
	if workers > 1 {
		text = bytes.Replace(text, []byte(demoLedger), fmt.Appendf(nil,
			"ledger:\n  changes: keep\n  kafka: {brokers: [\"${%s:-%s}\"], lease: %s}\n%s{slots: %d}\n",
			demoBrokersVar, demoBrokersDefault, demoLease, demoCluster, demoSlots), 1)
	}
	return bytes.ReplaceAll(text, []byte(demoBrokersDefault), []byte(brokers))
}

// checkDemoMode refuses to continue the demo of one process as a cluster, or the reverse.
func checkDemoMode(file string, workers int) error {
	before, err := os.ReadFile(file)
	if err != nil || bytes.Contains(before, []byte(demoCluster)) == (workers > 1) {
		return nil //nolint:nilerr // writing the file reports what is wrong with it
	}
	held := "a cluster"
	if workers > 1 {
		held = "one process"
	}
	return usage.Errorf("%s holds the demo of %s; choose another --dir", filepath.Dir(file), held)
}

func demoWorker(n int) string { return "worker-" + strconv.Itoa(n) }

// startDemoWorkers runs the workers after the first, each with its own data directory and control socket. stop shuts
// them down and returns their errors. A worker that fails stops the demo.
func startDemoWorkers(
	ctx context.Context, o *demoOptions, first *command.Stopper, load func(data string) (*admin.Target, error),
	stderr io.Writer,
) (stop func() error) {
	ctx, cancel := context.WithCancel(ctx)
	errs := make([]error, o.workers+1)
	var running sync.WaitGroup
	for n := 2; n <= o.workers; n++ {
		running.Go(func() {
			r := o.runner.Peer(demoWorker(n))
			s, end := r.Listen(ctx, io.Discard)
			defer end()
			t, err := load(filepath.Join(o.dir, demoWorker(n)))
			if err == nil {
				err = r.Run(ctx, t, s, stderr)
			}
			if err != nil {
				errs[n] = fmt.Errorf("%s: %w", demoWorker(n), err)
				first.Stop()
			}
		})
	}
	return func() error {
		cancel()
		running.Wait()
		return errors.Join(errs...)
	}
}
