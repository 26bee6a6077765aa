package main

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/daemon"
)

func TestPipelineFile(t *testing.T) {
	path, data := filepath.Join(t.TempDir(), "stock.bolt"), t.TempDir()
	f := fileAt("", path)
	t.Cleanup(func() {
		if f.db != nil {
			f.db.Close()
		}
	})
	run := func() (int, string) {
		var out bytes.Buffer
		args := []string{"run", "pipelines/stock.yaml", "--until", "caught-up", "--listen", "off", "--data", data}
		return daemon.Execute(t.Context(), args, new(bytes.Buffer), &out, Stock(f)), out.String()
	}

	t.Setenv("STOCK_FILE", "stock.txt")
	if code, out := run(); code != 2 || !strings.Contains(out, "stock.yaml:15:18: the name of a bbolt file must end in .bolt") {
		t.Errorf("with an invalid path: exit status %d\n%s", code, out)
	}

	t.Setenv("STOCK_FILE", path)
	for range 2 { // the second run adds nothing
		if code, out := run(); code != 0 {
			t.Fatalf("exit status %d\n%s", code, out)
		}
	}
	var report bytes.Buffer // the store has no Check method
	if code := daemon.Execute(t.Context(), []string{"doctor", "pipelines/stock.yaml", "--data", data}, &report, &report, Stock(f)); code != 0 {
		t.Errorf("doctor: exit status %d\n%s", code, &report)
	}
	want := []string{`{"shelf":"a1","pieces":14}`, `{"shelf":"b4","pieces":8}`, `{"shelf":"c2","pieces":5}`}
	if got, err := f.values([]byte("shelves.state.stock")); err != nil || !slices.Equal(got, want) {
		t.Errorf("the state is %q, %v, want %q", got, err, want)
	}
	entries, err := f.Entries()
	if err != nil || len(entries) != 8 || !slices.Equal(slices.Sorted(slices.Values(entries[6:])), want[:2]) {
		t.Errorf("the entries are %q, %v, want 8 that end with %q", entries, err, want[:2])
	}
}
