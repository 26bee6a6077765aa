package daemon_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/batch"
	engexec "github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/txstate"
)

// TestCorruptStoreIsRefused: a store with a damaged or missing file is neither an empty nor an older one.
func TestCorruptStoreIsRefused(t *testing.T) {
	t.Parallel()
	const text = `pipeline: counting
sources:
  lines:
    file: {paths: [lines.txt]}
    decode: string
streams:
  counts:
    from: lines
    steps:
      - group_by: [value]
      - aggregate: {n: count()}
`
	good := e2e.NewJob(t, nil, text)
	for i := 1; i <= 10; i++ {
		good.Put("lines.txt", strings.Repeat("a\n", 10*i))
		good.Run(0)
	}
	good.Holds("counts", "a,100")
	input := strings.Repeat("a\n", 110) // so that there is something to do

	remove := func(pattern string) func(t *testing.T, dir string) string {
		return func(t *testing.T, dir string) string {
			file := e2e.StoreFile(t, dir, pattern)
			if err := os.Remove(file); err != nil {
				t.Fatal(err)
			}
			return filepath.Base(file)
		}
	}
	for name, damage := range map[string]func(t *testing.T, dir string) (file string){
		"a byte of the MANIFEST": func(t *testing.T, dir string) string {
			file := e2e.CurrentManifest(t, dir)
			b, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			b[len(b)/2] ^= 0x40
			if err := os.WriteFile(file, b, 0o600); err != nil {
				t.Fatal(err)
			}
			return filepath.Base(file)
		},
		"no MANIFEST": func(t *testing.T, dir string) string {
			file := e2e.CurrentManifest(t, dir)
			if err := os.Remove(file); err != nil {
				t.Fatal(err)
			}
			return filepath.Base(file)
		},
		// What CURRENT was in other stores: the name of the MANIFEST that holds.
		"no marker": func(t *testing.T, dir string) string {
			remove("db/marker.manifest.*")(t, dir)
			return "marker.manifest"
		},
		"no table":  remove("db/*.sst"),
		"no log":    func(t *testing.T, dir string) string { remove("db/*.log")(t, dir); return ".log" },
		"no FORMAT": remove("FORMAT"),
		"no directory": func(t *testing.T, dir string) string {
			if err := os.RemoveAll(filepath.Join(dir, "db")); err != nil {
				t.Fatal(err)
			}
			return "db"
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := e2e.NewJob(t, nil, text)
			j.Put("lines.txt", input)
			if err := os.CopyFS(j.Data, os.DirFS(good.Data)); err != nil {
				t.Fatal(err)
			}
			file := damage(t, j.Store())
			before := e2e.FileContents(t, j.Data)
			for range 2 {
				j.Refused(4, j.Store(), file, "restore a savepoint")
				code, out, errs := j.Command("query", "counts")
				if code != 1 || out != "" {
					t.Errorf("query: exit %d, want 1\n%s", code, out)
				}
				j.Tells(errs, file, "restore a savepoint")
				if code, out, errs := j.Command("ledger"); code != 1 || out != "" || !strings.Contains(errs, file) {
					t.Errorf("ledger: exit %d, want 1\n%s%s", code, out, errs)
				}
			}
			if changed := e2e.DifferingFiles(before, e2e.FileContents(t, j.Data)); len(changed) > 0 {
				t.Errorf("changed in the damaged directory: %v", changed)
			}
		})
	}
}

// TestOneProcessPerDirectory: one directory has one process; the others are told, or are answered by it.
func TestOneProcessPerDirectory(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t, kfake.SeedTopics(1, "t"))
	b.Produce("t", e2e.Times(10, "a")...)
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	first := j.Spawn(j.RunArgs()...)
	j.AwaitNext(10)
	for _, args := range [][]string{j.RunArgs("--until", "caught-up"), j.RunArgs(), {"run"}} {
		second := j.Spawn(args...)
		if code := second.Exit(e2e.Patience); code != 1 {
			t.Errorf("the second run: exit %d, want 1", code)
		}
		j.Tells(second.Log.String(), "in use", j.Store())
	}
	b.Produce("t", e2e.Times(10, "a")...)
	j.AwaitNext(20)
	j.Holds("counts", "a,20")
	j.CheckRanges(0, 20) // through the daemon
	if st, ok := j.Status(); !ok || st.PID != first.Cmd.Process.Pid || !st.Ready {
		t.Errorf("status %+v, want the first process, ready", st)
	}
	if log := first.Log.String(); strings.Contains(log, "[ERROR]") || strings.Contains(log, "[WARN]") {
		t.Errorf("the first run was disturbed:\n%s", log)
	}
	first.Signal(syscall.SIGKILL)
	first.Exit(e2e.Patience)
	b.Produce("t", e2e.Times(5, "a")...)
	j.Run(0)
	j.Holds("counts", "a,25")
	j.CheckRanges(0, 25)
}

// TestBatchesAreCutByBytes: a batch is cut by bytes before it begins, whatever the number of its records.
func TestBatchesAreCutByBytes(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t, kfake.SeedTopics(1, "t"))
	for i := range 50 {
		b.Produce("t", fmt.Sprintf("%02d", i)+strings.Repeat("x", 998))
	}
	j := e2e.NewJob(t, b, strings.Replace(e2e.CountingTopic(""), "\n", "\nbatch: {max_bytes: 16KiB, max_pending: 4}\n", 1))
	j.Run(0)
	if n := len(j.Rows("counts")); n != 50 {
		t.Errorf("%d values, want 50", n)
	}
	j.CheckRanges(0, 50)
	for _, e := range j.Ledger() {
		if n := e.Ranges[0].Bytes; n > 4<<10 {
			t.Errorf("txid %d has %d bytes; in flight there may be 16 KiB in four batches", e.Txid, n)
		}
	}
}

// TestBatchAboveTheStoresLimit: a batch that one write can't take is an error that names a way out, and nothing of
// it is applied.
func TestBatchAboveTheStoresLimit(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t, kfake.SeedTopics(1, "t"))
	for i := range 100 {
		b.Produce("t", fmt.Sprint(i))
	}
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	j.Run(0)
	var entries []txstate.Entry
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: j.Store(), ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	for e, err := range db.Store().Entries(t.Context(), 1, 0) {
		if err != nil {
			t.Fatal(err)
		}
		entries = append(entries, e)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}

	sp, err := spec.Load(j.File, spec.Options{})
	if err != nil {
		t.Fatal(err)
	}
	pl, err := sp.Plan()
	if err != nil {
		t.Fatal(err)
	}
	db, err = pebblestate.Open(t.Context(), pebblestate.Options{
		Dir: filepath.Join(t.TempDir(), "small"), Pipeline: pl.Name, Shards: 256, CreateIfMissing: true, MaxBatchBytes: 1 << 10,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close() //nolint:errcheck // nothing was written
	x := engexec.New(engexec.Config{Plan: pl, DB: db, Shards: db.Shards(), Now: time.Now})
	if _, err := x.Open(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer x.Close(context.Background()) //nolint:errcheck // the run is over
	err = x.Drive(t.Context(), entries, 4)
	var e *batch.Error
	if !errors.As(err, &e) || e.Kind != batch.Permanent || e.Code != batch.CodeBatchTooLarge {
		t.Fatalf("error %v, want a permanent one, batch_too_large", err)
	}
	for _, want := range []string{"txid 1", "batch.max_records", "batch.max_bytes"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("error %v lacks %s", err, want)
		}
	}
	snap, err := db.Store().Load(t.Context())
	if err != nil || snap.Txid != 0 {
		t.Errorf("the store is at txid %d, %v; want 0", snap.Txid, err)
	}
}
