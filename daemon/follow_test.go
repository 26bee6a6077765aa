package daemon_test

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

// TestLedgerIsFollowed: what the daemon commits is printed while it runs; the end of the daemon is that of the list.
func TestLedgerIsFollowed(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil,
		strings.Replace(e2e.LinesFile, "file: {paths: [lines.txt]}", "generate: {kind: words, rate: 100}", 1))
	run := j.Spawn(j.RunArgs()...)
	j.Await("a first batch", func(st *server.Status) bool { return st.Committed > 0 })
	list := j.Spawn("ledger", "--follow", "--format", "csv")
	lines := func() []string { return strings.Split(strings.TrimSpace(list.Log.String()), "\n") }
	for deadline := time.Now().Add(e2e.Patience); len(lines()) < 4; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("the list doesn't grow:\n%s", list.Log.String())
		}
	}
	run.Signal(syscall.SIGTERM)
	if code := run.Exit(e2e.StopLimit); code != 0 {
		t.Errorf("exit %d of the run", code)
	}
	if code := list.Exit(e2e.StopLimit); code != 0 {
		t.Errorf("exit %d of the list\n%s", code, list.Log.String())
	}
	for i, line := range lines() {
		if i == 0 != strings.HasPrefix(line, "txid,") {
			t.Errorf("line %d: %s", i, line)
		}
	}
}
