package daemon_test

import (
	"strings"
	"syscall"
	"testing"

	"github.com/tridentd/tridentd/pebblestate"
)

func TestRunWaitsForAReader(t *testing.T) {
	t.Parallel()
	j := newJob(t, nil, countingFile(""))
	j.put("in.txt", "a\n")
	j.run(0)
	reader, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: j.store(), ReadOnly: true}) // as query does
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()

	j.put("in.txt", "a\na\n")
	stopped, finishing := j.spawn(j.runArgs()...), j.spawn(j.runArgs("--until", "caught-up")...)
	for _, p := range []*process{stopped, finishing} {
		j.eventually(func() bool { return strings.Contains(p.errs.String(), "waiting for a command") })
	}
	stopped.signal(syscall.SIGTERM)
	if code := stopped.exit(patience); code != 0 {
		t.Errorf("a run that is stopped while it waits exits with %d\n%s", code, stopped.errs.String())
	}
	if err := reader.Close(); err != nil {
		t.Fatal(err)
	}
	if code := finishing.exit(patience); code != 0 {
		t.Fatalf("exit %d\n%s", code, finishing.errs.String())
	}
	j.holds("counts", "a,2")
}
