package compat

import (
	"io"
	"os"
	"strings"
	"time"

	"github.com/tridentd/tridentd/daemon"
)

// runUntilReading runs the pipeline until a read of the view fails with the code or, for "", succeeds. A run with
// --until would neither suspend a view nor fill it again.
func (w *workspace) runUntilReading(view, code string) {
	w.t.Helper()
	run := w.command("run", "PIPELINE", "--listen", "off")
	var log strings.Builder
	run.Stderr = &log
	check(w.t, run.Start())
	ended := make(chan error, 1)
	go func() { ended <- run.Wait() }()

	for !w.reads(view, code) {
		select {
		case err := <-ended:
			w.t.Fatalf("the run ended (%v) before a read of %s gave the code %q:\n%s", err, view, code, &log)
		case <-time.After(200 * time.Millisecond):
		}
	}
	check(w.t, run.Process.Signal(os.Interrupt))
	if err := <-ended; err != nil {
		w.t.Fatalf("the run did not stop gracefully (%v):\n%s", err, &log)
	}
}

// reads reports whether a read of the view fails with the code or, for "", succeeds.
func (w *workspace) reads(view, code string) bool {
	var errs strings.Builder
	if daemon.Execute(w.t.Context(), []string{"query", "--data", w.path(dataDir), view}, io.Discard, &errs) == 0 {
		return code == ""
	}
	return strings.Contains(errs.String(), "[code="+code+"]")
}
