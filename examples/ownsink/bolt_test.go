package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/sink/storesink"
	"github.com/tridentd/tridentd/sink/storesink/storetest"
)

// held is a file as the conformance suite takes it.
type held struct{ *File }

func (h held) Values(context.Context) ([]string, error) { return h.Entries() }

// rows is a file as the suite of tables takes it.
type rows struct{ *File }

func (r rows) Open() (sink.Table, error) {
	return r.States().Open("p", sinktest.TableSchema(), emitter.Env{})
}

func (r rows) Rows(context.Context) (found []sinktest.Row, err error) {
	all, err := r.values([]byte("p.state.suite"))
	for _, text := range all {
		var row struct {
			Start time.Time `json:"window_start"`
			Name  string
			N     int64
		}
		err = errors.Join(err, json.Unmarshal([]byte(text), &row))
		found = append(found, sinktest.Row(row))
	}
	return found, err
}

func newFile(t *testing.T) *File {
	f := &File{Path: filepath.Join(t.TempDir(), "out.bolt")}
	t.Cleanup(func() {
		if f.db != nil {
			f.db.Close() //nolint:errcheck // the test is over
		}
	})
	return f
}

func TestConformance(t *testing.T) {
	storetest.Run(t, func(t *testing.T) storetest.Store[string] { return held{newFile(t)} }, strconv.Itoa)
}

func TestConformanceOfTables(t *testing.T) {
	sinktest.RunTables(t, func(t *testing.T) sinktest.Tables { return rows{newFile(t)} })
}

func TestErrorsAreNamed(t *testing.T) {
	dir := t.TempDir()
	busy := filepath.Join(dir, "busy.bolt")
	db, err := bbolt.Open(busy, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close() //nolint:errcheck // nothing was written
	text := filepath.Join(dir, "text.bolt")
	if err := os.WriteFile(text, bytes.Repeat([]byte("no database\n"), 2000), 0o600); err != nil {
		t.Fatal(err)
	}
	for path, kind := range map[string]batch.Kind{busy: batch.Transient, text: batch.Permanent} {
		k, err := (&File{Path: path}).To().Open("p", "out", emitter.Env{})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err = k.Claim(ctx, 1)
		e, ok := errors.AsType[*batch.Error](err)
		if !ok || e.Kind != kind || e.Remedy == "" {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestOversizedKeyIsNotRetried(t *testing.T) {
	values := func(yield func(sink.Record, error) bool) {
		yield(sink.Record{Key: make([]byte, bbolt.MaxKeySize+1), Value: []byte("{}")}, nil)
	}
	err := table{newFile(t)}.Write(t.Context(), storesink.Batch[sink.Record]{Name: "t", Progress: "1", Values: values})
	if batch.KindOf(err) != batch.Permanent || batch.CodeOf(err) != batch.CodeBadRecord {
		t.Errorf("got %v, want a permanent error for a bad record", err)
	}
}

// In release b338e9e1, this example implemented sink.Sink, and stored the progress itself.
func TestReleasedProgressIsContinued(t *testing.T) {
	f := newFile(t)
	released := storesink.Batch[string]{
		Name: "stock.entries", Progress: `{"txid":3,"epoch":1,"chain":77}`, Values: func(func(string, error) bool) {},
	}
	if err := f.Write(t.Context(), released); err != nil {
		t.Fatal(err)
	}
	k, err := f.To().Open("stock", "entries", emitter.Env{})
	if err != nil {
		t.Fatal(err)
	}
	got, err := k.Claim(t.Context(), 2)
	if want := (sink.Progress{Txid: 3, Epoch: 2, Chain: 77}); err != nil || got != want {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	if got := f.To().Describe(); got != "bbolt entries" {
		t.Errorf("the plan text has changed to %q", got)
	}
}

// TestCommands runs the example as users do, in two runs; the second finds nothing left to do.
func TestCommands(t *testing.T) {
	f := &File{Path: filepath.Join(t.TempDir(), "stock.bolt")}
	data := t.TempDir()
	command := func(args ...string) string {
		t.Helper()
		var out, errs bytes.Buffer
		if code := cli.Execute(t.Context(), append(args, "--data", data), &out, &errs, Stock(f)); code != 0 {
			t.Fatalf("%v: exit %d\n%s", args, code, errs.String())
		}
		return out.String()
	}
	for range 2 {
		command("run", "--until", "caught-up", "--listen", "off")
	}
	got, err := f.Entries()
	if err != nil {
		t.Fatal(err)
	}
	// Batches of four: each shelf that a batch changed, in no order but that of its states' shards.
	want := [][]string{{"a1 10", "b4 30", "c2 7"}, {"a1 15", "b4 0", "c2 5"}, {"a1 14", "b4 8"}}
	for i, w := range want {
		if len(got) < len(w) {
			t.Fatalf("batch %d: %q left, want %q", i+1, got, w)
		}
		b := slices.Sorted(slices.Values(got[:len(w)]))
		if !slices.Equal(b, w) {
			t.Errorf("batch %d: %q, want %q", i+1, b, w)
		}
		got = got[len(w):]
	}
	if len(got) > 0 {
		t.Errorf("more: %q", got)
	}
	got, err = f.values([]byte("stock.state.stock"))
	if want := []string{`{"shelf":"a1","pieces":14}`, `{"shelf":"b4","pieces":8}`, `{"shelf":"c2","pieces":5}`}; err != nil || !slices.Equal(got, want) {
		t.Errorf("the state: %q, %v", got, err)
	}
	if got := command("replay", "--verify"); !strings.Contains(got, "equal (byte for byte)") {
		t.Error(got)
	}
}
