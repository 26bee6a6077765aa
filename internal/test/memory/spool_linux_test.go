//go:build !race

package memory

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/test/child"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/server"
	"github.com/tridentd/tridentd/txstate"
)

// spool is a pipeline over a directory whose files are deleted once they have been read. File i has one order of i
// units, i seconds after noon, with a note whose length varies so that the files have many sizes.
type spool struct {
	*pipeline
	process *child.Process
}

func newSpool(t testing.TB) *spool {
	s := &spool{pipeline: newPipeline(t, `
sources:
  orders:
    file: {paths: [spool/*.jsonl]}
    decode: json
    types: {units: int, at: timestamp}
    time: {field: at, lateness: 0s, idle: 100ms}
streams:
  totals: {from: orders, steps: [{aggregate: {n: count(), units: sum(units)}}]}
  hours: {from: orders, steps: [{window: {tumbling: 1h}}, {aggregate: {n: count()}}]}
`)}
	s.setLimit(128 << 20)
	must(0, os.Mkdir(filepath.Join(s.dir, "spool"), 0o700))
	return s
}

func timeOf(i int) time.Time { return time.Date(2020, 1, 1, 12, 0, i, 0, time.UTC) }

func order(i int) string {
	at := timeOf(i).Format(time.RFC3339)
	return fmt.Sprintf(`{"units":%d,"at":%q,"note":%q}`+"\n", i, at, strings.Repeat("n", i*7919%2000))
}

func upload(i int) string { return fmt.Sprintf("spool/upload-%07d.jsonl", i) }

func (s *spool) write(name, text string) {
	temporary := filepath.Join(s.dir, "spool", ".uploading")
	must(0, os.WriteFile(temporary, []byte(text), 0o600))
	must(0, os.Rename(temporary, filepath.Join(s.dir, name)))
}

func (s *spool) deliver(from, to int) {
	for i := from; i < to; i++ {
		s.write(upload(i), order(i))
	}
}

func (s *spool) remove(from, to int) {
	for i := from; i < to; i++ {
		must(0, os.Remove(filepath.Join(s.dir, upload(i))))
	}
}

// hasOrders checks that the orders 0 to n-1 have each counted once.
func (s *spool) hasOrders(n int) {
	s.t.Helper()
	s.has("totals", fmt.Sprintf("%d,%d", n, n*(n-1)/2))
}

func (s *spool) store() string { return filepath.Join(s.dir, "data", s.name) }

func (s *spool) open() *pebblestate.DB {
	return must(pebblestate.Open(s.t.Context(), pebblestate.Options{Dir: s.store(), Pipeline: s.name, ReadOnly: true}))
}

// head returns what a start would load.
func (s *spool) head() txstate.Snapshot {
	db := s.open()
	defer db.Close()
	return must(db.Store().Load(s.t.Context()))
}

func (s *spool) start() {
	s.process = child.Start(s.t, s.prepare("run", "--listen", "off"), filepath.Join(s.dir, "log"))
	s.t.Cleanup(s.process.Kill)
	s.await("start", func(*server.Client) bool { return true })
}

func (s *spool) stop() {
	must(0, s.process.Cmd.Process.Signal(syscall.SIGTERM))
	<-s.process.Exited
}

// await waits for a condition of the running pipeline.
func (s *spool) await(what string, holds func(*server.Client) bool) {
	s.t.Helper()
	for deadline, done := time.Now().Add(2*time.Minute), false; ; time.Sleep(50 * time.Millisecond) {
		err := s.process.Call(s.store(), func(c *server.Client) error {
			st, err := c.Status(s.t.Context())
			done = err == nil && st.Ready && holds(c)
			return err
		})
		if done {
			return
		}
		if !s.process.Running() || time.Now().After(deadline) {
			s.t.Fatalf("no %s: %v\n%s", what, err, s.process.Tail())
		}
	}
}

// awaitRecords waits until a file has committed n records, and all others have been read to their ends.
func (s *spool) awaitRecords(name string, n int64) {
	s.t.Helper()
	s.await("commit of "+name, func(c *server.Client) bool {
		all := must(c.Status(s.t.Context())).Partitions
		return slices.ContainsFunc(all, func(p server.PartitionStatus) bool { return p.Topic == name && p.Committed == n }) &&
			!slices.ContainsFunc(all, func(p server.PartitionStatus) bool { return p.Committed < 1 || p.End != p.Committed })
	})
}

// fewPositions is more than the deleted files that a source keeps in memory.
const fewPositions = 200

func (s *spool) awaitArchiving() {
	s.t.Helper()
	s.await("archiving", func(c *server.Client) bool { return len(must(c.Positions(s.t.Context())).Positions) < fewPositions })
}

func TestDeletedFilesLeaveMemoryAndCountOnceIfTheyReturn(t *testing.T) {
	const n = 300
	s := newSpool(t)
	s.deliver(0, n)
	s.start()
	s.awaitRecords(upload(n-1), 1)
	s.remove(0, n)
	s.awaitArchiving()

	s.write(upload(7), order(7)+order(n))
	s.awaitRecords(upload(7), 2)
	s.process.Kill()
	if got := len(s.head().Positions); got > fewPositions {
		t.Errorf("a start loads %d positions", got)
	}
	s.write(upload(8), order(8)+order(n+1))
	s.deliver(9, 10)
	s.run()
	s.hasOrders(n + 2)

	s.write("spool/renamed.jsonl", order(10))
	if out, err := s.command("run", runArgs...); err == nil || !strings.Contains(out, "would be counted twice") {
		t.Errorf("a renamed file gives %v:\n%s", err, out)
	}
	must(0, os.Remove(filepath.Join(s.dir, "spool/renamed.jsonl")))

	s.deliver(0, 7)
	s.deliver(10, n)
	s.succeeds("replay", "--verify")
	s.run()
	s.hasOrders(n + 2)
	s.succeeds("replay", "--verify")
}

// hasWatermark checks that the last batch has left the time of an order as the watermark.
func (s *spool) hasWatermark(i int) {
	s.t.Helper()
	db := s.open()
	defer db.Close()
	_, last := db.Ledger()
	for e, err := range db.Store().Entries(s.t.Context(), last, last) {
		if got := time.Unix(0, must(e, err).Watermarks[0].Time); !got.Equal(timeOf(i)) {
			s.t.Errorf("the watermark is %v, want %v", got.UTC(), timeOf(i))
		}
	}
}

func TestArchivingDoesNotChangeWatermarks(t *testing.T) {
	const n, later, latest = 200, 5_000, 10_000
	s := newSpool(t)
	s.text = strings.Replace(s.text, "idle: 100ms", "idle: 1h", 1)
	s.text += "sinks: {out: {from: hours, file: {dir: out}}}\n" // closing a window now takes a batch
	s.setLimit(s.limit)
	appendOrder := func(i int) { s.add(upload(n), 1, func(int) string { return strings.TrimSpace(order(i)) }) }
	deliverAll := func() {
		s.deliver(0, n)
		s.write(upload(50), order(latest))
	}
	deliverAll()
	appendOrder(n)
	s.run()
	s.hasWatermark(0)

	s.remove(0, n)
	appendOrder(n + 1)
	s.run()
	s.hasWatermark(n + 1) // deleted files are idle
	if got := len(s.head().Positions); got > 10 {
		t.Errorf("a start loads %d positions", got)
	}

	s.deliver(3, 4)
	appendOrder(later)
	s.run()
	s.hasWatermark(n + 1) // the file that has returned is not idle

	before := s.head().Txid
	s.remove(3, 4)
	must(0, os.Rename(filepath.Join(s.dir, upload(n)), filepath.Join(s.dir, "kept")))
	s.start()
	s.await("batch without data", func(c *server.Client) bool { return must(c.Positions(t.Context())).Txid > before })
	s.stop()
	s.hasWatermark(latest) // all are idle, so the latest time counts, although a deleted file had it

	deliverAll()
	must(0, os.Rename(filepath.Join(s.dir, "kept"), filepath.Join(s.dir, upload(n))))
	s.succeeds("replay", "--verify")
}

func TestArchivedPositionsSurviveOfflineCommands(t *testing.T) {
	const n = 200
	s := newSpool(t)
	offline := func(args ...string) string {
		t.Helper()
		cmd := s.prepare(args[0])
		cmd.Args = slices.Concat(cmd.Args[:1], args, []string{"--data", "data"})
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	s.deliver(0, n)
	s.run()
	s.remove(0, n)
	s.run()
	offline("savepoint", "create", s.file, "--name", "archived")
	offline("savepoint", "verify", s.file, "archived")
	offline("savepoint", "restore", s.file, "archived", "--replace")

	s.write(upload(5), order(5)+order(n)+order(n+1000))
	if out := offline("offsets", "reset", s.file, "--topic", upload(5), "--to", "latest", "--yes"); !strings.Contains(out, upload(5)) {
		t.Errorf("the reset has printed:\n%s", out)
	}
	reset := s.head().Txid
	s.write(upload(6), order(6)+order(n))
	s.run()
	s.hasOrders(n + 1)
	s.succeeds("replay", "--verify", "--from", fmt.Sprint(uint64(reset+1))) // from a base that has an archive

	s.text = strings.ReplaceAll(s.text, "orders", "sales")
	s.setLimit(s.limit)
	s.succeeds("migrate", "--rename", "orders=sales")
	s.write(upload(9), order(9)+order(n+1))
	s.run()
	s.hasOrders(n + 2)
}
