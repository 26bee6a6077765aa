package daemon_test

import (
	"strings"
	"syscall"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/pebblestate"
)

func TestRunWaitsForAReader(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, e2e.CountingFile(""))
	j.Put("in.txt", "a\n")
	j.Run(0)
	reader, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: j.Store(), ReadOnly: true}) // as query does
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()

	j.Put("in.txt", "a\na\n")
	stopped, finishing := j.Spawn(j.RunArgs()...), j.Spawn(j.RunArgs("--until", "caught-up")...)
	for _, p := range []*e2e.Process{stopped, finishing} {
		j.Eventually(func() bool { return strings.Contains(p.Log.String(), "waiting for a command") })
	}
	stopped.Signal(syscall.SIGTERM)
	if code := stopped.Exit(e2e.Patience); code != 0 {
		t.Errorf("a run that is stopped while it waits exits with %d\n%s", code, stopped.Log.String())
	}
	if err := reader.Close(); err != nil {
		t.Fatal(err)
	}
	if code := finishing.Exit(e2e.Patience); code != 0 {
		t.Fatalf("exit %d\n%s", code, finishing.Log.String())
	}
	j.Holds("counts", "a,2")
}
