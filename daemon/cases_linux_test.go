package daemon_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

// TestRemedyForStoreFull: a full device is a clear stop, and once there is room again nothing is missing.
//
// The small device is a file system in memory, mounted in a mount namespace of a process that this test starts: so it
// needs no privilege, and nothing is left behind.
func TestRemedyForStoreFull(t *testing.T) {
	if !e2e.InOwnNamespace(t) {
		return
	}
	total := int64(1_000_000_000) // more than the device has room for, however well compactions keep up
	orders := func(rate int) string {
		return fmt.Sprintf(`pipeline: orders
batch: {max_records: 20000}
sources:
  orders:
    generate: {kind: orders, count: %d, rate: %d}
streams:
  by_id:
    from: orders
    steps:
      - group_by: [id]
      - aggregate: {n: count()}
  all:
    from: orders
    steps:
      - aggregate: {n: count()}
`, total, rate)
	}
	j := e2e.NewJob(t, nil, orders(20_000))
	ballast, fill := j.OnSmallDevice("400m")
	p := j.Spawn(j.RunArgs()...)
	j.Await("a batch", func(st *server.Status) bool { return e2e.CommittedOffsets(*st) > 0 })
	p.Signal(syscall.SIGTERM)
	if code := p.Exit(e2e.Patience); code != 0 {
		t.Errorf("exit %d\n%s", code, p.Log.String())
	}
	j.Rewrite(nil, orders(0))
	fill(40 << 20) // the store leaves 16 MiB, and takes 18 MiB for each log, of which there may be two
	j.Refused(1, "bytes are free", j.Store(), "free space on the device", "[code=store_full]")
	entries := j.Ledger()
	var done int64
	for _, e := range entries {
		done += e.Records
	}
	if done == 0 || done >= total {
		t.Errorf("%d records before the device was full", done)
	}
	j.Holds("all", fmt.Sprint(done))
	fill(0) // not even a start has room
	j.Refused(1, "no space left on device", "free space on the device")
	j.Holds("all", fmt.Sprint(done))
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	total = done + 100_000
	j.Rewrite(nil, orders(0))
	j.Run(0)
	j.Holds("all", fmt.Sprint(total))
	if n := int64(len(j.Rows("by_id"))); n != total {
		t.Errorf("%d orders, want %d", n, total)
	}
	j.CheckRanges(0, total)
}

// TestSignalWhileThePipelineIsRead: from its first step on a run ends in order, here while its file comes through a pipe.
func TestSignalWhileThePipelineIsRead(t *testing.T) {
	t.Parallel()
	for _, s := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		j := e2e.NewJob(t, nil, e2e.LinesFile)
		j.Put("lines.txt", "a\n")
		j.File = filepath.Join(j.Dir, "pipe.yaml")
		if err := syscall.Mkfifo(j.File, 0o600); err != nil {
			t.Fatal(err)
		}
		p := j.Spawn(j.RunArgs()...)
		pipe, err := os.OpenFile(j.File, os.O_WRONLY, 0) // returns once the process reads
		if err != nil {
			t.Fatal(err)
		}
		p.Signal(s)
		if _, err := pipe.WriteString(e2e.LinesFile); err != nil {
			t.Errorf("%s: %v", s, err)
		}
		if err := pipe.Close(); err != nil {
			t.Errorf("%s: %v", s, err)
		}
		if code := p.Exit(e2e.Patience); code != 0 || !strings.Contains(p.Log.String(), "stopping") {
			t.Errorf("%s: exit %d\n%s", s, code, p.Log.String())
		}
	}
}
