package daemon_test

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/server"
)

func TestLagFindsTheDemosBroker(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		var log lockedBuffer
		if exit := daemon.Execute(ctx, []string{"demo", "--dir", dir, "--rate", "100", "--listen", "off"}, &log, &log); exit != 0 {
			t.Errorf("demo: exit %d\n%s", exit, log.String())
		}
	}()
	defer func() {
		cancel()
		<-done
	}()
	j := &job{t: t, name: "demo", file: filepath.Join(dir, "demo.yaml"), data: filepath.Join(dir, "tridentd-data")}
	j.await("a commit", func(st *server.Status) bool { return st.Committed > 0 })
	if text := files(t, j.file)[""]; strings.Contains(text, ":9092") { // lag must not dial a broker that is not the test's
		t.Fatalf("the file names the default broker:\n%s", text)
	}
	if exit, out, errs := j.command("lag"); exit != 0 || strings.Contains(out, "unknown") {
		t.Errorf("lag: exit %d\n%s%s", exit, out, errs)
	}
}
