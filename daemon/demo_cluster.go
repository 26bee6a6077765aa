package daemon

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/operate/command"
	"github.com/tridentd/tridentd/internal/operate/datadir"
)

// demoSlots divides evenly among up to four workers, and limits their number. Only tests change it.
var demoSlots = 12

const (
	// demoLease is short, so that the slots of a killed worker move while the user watches.
	demoLease = 3 * time.Second

	demoLedger = "ledger: {changes: keep}\n"
)

const demoClusterGreeting = `It runs on %[1]d workers. Start one more, stop it with Ctrl-C or kill -9, and watch the slots move:

    tridentd run %[2]s --data %[3]s --worker extra

Ctrl-C here stops the cluster and deletes its data.

`

// demoText returns the pipeline's file. It names the broker, whose port differs in each run, so that commands in another
// terminal find it.
func demoText(brokers string, workers int) []byte {
	text := demoFile
	if workers > 1 {
		text = bytes.Replace(text, []byte(demoLedger), fmt.Appendf(nil,
			"ledger:\n  changes: keep\n  kafka: {brokers: [\"${%s:-%s}\"], lease: %s}\n\ncluster: {slots: %d}\n",
			demoBrokersVar, demoBrokersDefault, demoLease, demoSlots), 1)
	}
	return bytes.ReplaceAll(text, []byte(demoBrokersDefault), []byte(brokers))
}

func demoWorker(n int) string { return "worker-" + strconv.Itoa(n) }

// startDemoWorkers runs the workers after the first, each with its own data directory and control socket. stop shuts
// them down and returns their errors. A worker that fails stops the demo.
//
// These workers stop after the first one, because its last batches need their slots. They then stop without waiting for
// batches.
func startDemoWorkers(
	ctx context.Context, o *demoOptions, first *command.Stopper, load func(data string) (*datadir.Target, error),
	stderr io.Writer,
) (stop func() error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	errs := make([]error, o.workers+1)
	var running sync.WaitGroup
	for n := 2; n <= o.workers; n++ {
		running.Go(func() {
			r := o.runner.Peer(demoWorker(n))
			s, end := r.Listen(ctx, io.Discard)
			defer end()
			t, err := load(demoWorker(n))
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
