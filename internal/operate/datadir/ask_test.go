package datadir

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// countedWords returns a stopped pipeline that has counted two words in one batch.
func countedWords(t *testing.T) *Target {
	t.Helper()
	root := t.TempDir()
	in := filepath.Join(root, "in.txt")
	if err := os.WriteFile(in, []byte("a\nb\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := engine.New("words")
	words := engine.From(p, "in", file.Paths(in), codec.String())
	engine.Aggregate(engine.GroupBy(words, func(w string) string { return w }, "word"), "counts", agg.Count[string]("n"))
	if err := engine.Run(t.Context(), p, engine.Options{DataDir: root, UntilCaughtUp: true}); err != nil {
		t.Fatal(err)
	}
	target, err := NewTarget(p, root)
	if err != nil {
		t.Fatal(err)
	}
	return target
}

var errRefused = errors.New("the pipeline has ended")

// failingDaemon fails every read after it has sent a number of rows or entries.
type failingDaemon struct {
	server.Backend
	sends  int
	status func() server.Status
}

func (d *failingDaemon) serve(t *testing.T, dir string) {
	t.Helper()
	s, err := server.Start(server.Config{Backend: d, Listen: server.ListenOff, SocketDir: dir})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close(t.Context()) })
}

func (d *failingDaemon) Status(context.Context) server.Status { return d.status() }

func (d *failingDaemon) Query(_ context.Context, _ string, _ []string, w server.RowWriter) error {
	if d.sends > 0 {
		_ = w.Begin(1, []state.Column{{Name: "word", Type: "string"}})
	}
	for range d.sends {
		_ = w.Row([]value.Value{value.StringOf(strings.Repeat("a", 100))})
	}
	return errRefused
}

func (d *failingDaemon) Ledger(_ context.Context, _, _ batch.Txid, emit func(*txstate.Entry) error) error {
	for i := range d.sends {
		_ = emit(&txstate.Entry{Txid: batch.Txid(i + 1)})
	}
	return errRefused
}

func (*failingDaemon) Checkpoint(context.Context, string) (batch.Txid, error) { return 0, errRefused }

type countedRows struct{ begun, rows int }

func (c *countedRows) Begin(batch.Txid, []state.Column) error { c.begun++; return nil }
func (c *countedRows) Row([]value.Value) error                { c.rows++; return nil }

func TestAnswerThatBreaksOffIsNotRepeatedFromTheStore(t *testing.T) {
	target := countedWords(t)
	(&failingDaemon{sends: 5000, status: func() server.Status { return server.Status{} }}).serve(t, target.Dir)

	var got countedRows
	if err := Query(t.Context(), target, "counts", nil, &got); err == nil || got.begun != 1 {
		t.Errorf("query: %+v, %v", got, err)
	}
	firsts := 0
	err := Ledger(t.Context(), target.Dir, 1, 0, func(e server.LedgerEntry) error {
		if e.Txid == 1 {
			firsts++
		}
		return nil
	})
	if err == nil || firsts != 1 {
		t.Errorf("ledger: txid 1 came %d times, %v", firsts, err)
	}
}

func TestReadsWaitForADaemonThatIsClosingTheStore(t *testing.T) {
	target := countedWords(t)
	for name, read := range map[string]func(context.Context) error{
		"query": func(ctx context.Context) error { return Query(ctx, target, "counts", nil, &countedRows{}) },
		"copy": func(ctx context.Context) error {
			return target.withStore(ctx, func(*pebblestate.DB) error { return nil })
		},
	} {
		t.Run(name, func(t *testing.T) {
			db, err := target.open(t.Context(), target.Dir)
			if err != nil {
				t.Fatal(err)
			}
			var stopping atomic.Bool
			var polls atomic.Int32
			(&failingDaemon{status: func() server.Status {
				if stopping.Load() && polls.Add(1) == 2 {
					_ = db.Close()
				}
				return server.Status{Ready: !stopping.Load(), Stopping: stopping.Load()}
			}}).serve(t, target.Dir)

			if err := read(t.Context()); err == nil || !strings.Contains(err.Error(), errRefused.Error()) {
				t.Errorf("while the daemon keeps the store: %v", err)
			}
			stopping.Store(true)
			if err := read(t.Context()); err != nil {
				t.Errorf("while it stops: %v", err)
			}
		})
	}
}
