package yaml_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/debezium"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/aged"
	"github.com/tridentd/tridentd/txstate"
)

func putFiles(t *testing.T, dir string, files map[string]string) string {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// countsAfterRun runs a pipeline to the end of its input. It returns the rows of its state counts, and its warnings.
func countsAfterRun(t *testing.T, p *engine.Pipeline, dataDir string) (counts, warnings string) {
	t.Helper()
	var log strings.Builder
	logger := hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})
	if err := engine.Run(t.Context(), p, engine.Options{DataDir: dataDir, UntilCaughtUp: true, Logger: logger}); err != nil {
		t.Fatal(err)
	}
	h, err := engine.Start(t.Context(), p, engine.Options{DataDir: dataDir, Logger: hclog.NewNullLogger()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		h.Drain()
		if err := h.Wait(); err != nil {
			t.Error(err)
		}
	}()
	r, err := engine.NewReader[string, int64](h, "counts")
	if err != nil {
		t.Fatal(err)
	}
	var rows []string
	for d, err := range r.Subscribe(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		for _, row := range d.Rows {
			rows = append(rows, fmt.Sprint(row.Key, ":", row.Value))
		}
		if len(rows) > 0 {
			break
		}
	}
	slices.Sort(rows)
	return strings.Join(rows, " "), log.String()
}

func countingBy[T any](dir string, dec codec.Decoder[T], key func(T) string) *engine.Pipeline {
	p := engine.New("p")
	engine.Aggregate(engine.GroupBy(engine.From(p, "sales", file.Paths(dir), dec), key, "key"), "counts", agg.Count[T]("n"))
	return p
}

func TestPartitionColumnsInGo(t *testing.T) {
	type sale struct {
		Day   time.Time
		Hour  codec.Null[int]
		Units int
	}
	key := func(s sale) string { return fmt.Sprint(s.Day.Day(), "/", s.Hour.V, "/", s.Hour.Valid, "/", s.Units) }
	for text, dec := range map[string]codec.Decoder[sale]{`{"units":2}`: codec.JSON[sale](), "units\n2": codec.CSV[sale]()} {
		dir := putFiles(t, t.TempDir(), map[string]string{
			"day=2026-03-01/hour=08/units=9/part":                 text,
			"day=2026-03-02/hour=__HIVE_DEFAULT_PARTITION__/part": text,
		})
		got, warnings := countsAfterRun(t, countingBy(dir, dec, key), t.TempDir())
		if want := "1/8/true/2:1 2/0/false/2:1"; got != want || warnings != "" {
			t.Errorf("%s: %s, want %s; warnings: %s", dec.Describe(), got, want, warnings)
		}
	}
}

func TestStoreThatIgnoredPartitionColumnsIsCorrected(t *testing.T) {
	type sale struct{ Shop codec.Null[string] }
	for front, build := range map[string]func(dir string) *engine.Pipeline{
		"go": func(dir string) *engine.Pipeline {
			return countingBy(dir, codec.JSON[sale](), func(s sale) string { return s.Shop.V })
		},
		"yaml": func(dir string) *engine.Pipeline {
			return parsed(t, fmt.Sprintf(`
pipeline: p
sources:
  sales: {file: {paths: [%q]}, decode: json, types: {shop: string}}
streams:
  counts: {from: sales, steps: [{set: {key: 'shop ?? ""'}}, {group_by: [key]}, {aggregate: {n: count()}}]}
`, dir))()
		},
	} {
		dir, dataDir := putFiles(t, t.TempDir(), map[string]string{"shop=north/part": "{}"}), t.TempDir()
		old, err := build(dir).Plan()
		if err != nil {
			t.Fatal(err)
		}
		old.Sources[0].Partitioned = false // as in release 7e3183f9
		countsAfterRun(t, engine.Wrap(old), dataDir)
		aged.Store(t, filepath.Join(dataDir, "p"), "p", txstate.Semantics5, nil)

		putFiles(t, dir, map[string]string{"shop=south/part": "{}"})
		if got, warnings := countsAfterRun(t, build(dir), dataDir); got != "north:1 south:1" {
			t.Errorf("%s: the upgraded store has %s; warnings: %s", front, got, warnings)
		}
	}
}

func TestTopicInTheKeyOfACapturedTable(t *testing.T) {
	type order struct {
		Shard string
		ID    int64
	}
	const insert = `{"op":"c","after":{"id":1}}` + "\n"
	dir := putFiles(t, t.TempDir(), map[string]string{
		"east":  insert + `{"op":"c","after":{"id":2}}`,
		"north": insert + `{"op":"d","before":{"id":1}}`,
		"south": insert + `{"op":"t"}`,
		"west":  insert + `{"op":"u","before":{"id":1},"after":{"id":3}}`,
	})
	p := engine.New("p")
	events := engine.From(p, "events", file.Paths(dir), debezium.JSON[order]().Topic("shard"))
	orders := engine.FromTable(engine.Capture(events, "orders", func(o order) order { return o }))
	byKey := engine.GroupRows(orders, func(o order) string { return fmt.Sprint(filepath.Base(o.Shard), o.ID) }, "key")
	engine.AggregateRows(byKey, "counts", engine.Count[order]("n"))
	if got, _ := countsAfterRun(t, p, t.TempDir()); got != "east1:1 east2:1 west3:1" {
		t.Errorf("the table has %s", got)
	}
	if err := debezium.JSON[order]().Topic("id").Err(); err == nil || !strings.Contains(err.Error(), "no string field") {
		t.Errorf("a topic in an integer: %v", err)
	}
}
