package engine_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
)

func TestABoundedRunCompactsForTheNextOne(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	row := func(rng *batch.Rand, _ int32, offset int64, rec *batch.Record) {
		rec.Value = fmt.Appendf(rec.Value, "%016x", offset)
		for len(rec.Value) < 1024 {
			rec.Value = append(rec.Value, byte(' '+rng.IntN(64)))
		}
	}
	for _, run := range []struct {
		name     string
		records  int64
		compacts bool
	}{
		{"the first run, which may be the only one", 8000, false},
		{"a run without input", 8000, false},
		{"a run with further input", 8001, true},
	} {
		// The low limit makes the memtables small, so that the rows fill several tables.
		p := engine.New("rows", engine.WithMemoryLimit(64<<20), engine.WithBatching(engine.Batching{MaxRecords: 500, MaxPending: 1}))
		in := engine.From(p, "in", gen.New(gen.Config{MaxBytes: 1024, Count: run.records, Partitions: 1, Make: row}), codec.String())
		byID := engine.GroupBy(in, func(s string) string { return s[:16] }, "id")
		engine.Aggregate(byID, "rows", agg.LastOf("row", func(s string) string { return s }))

		var log bytes.Buffer
		logger := hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Debug})
		h, err := engine.Start(t.Context(), p, engine.Options{DataDir: dir, UntilCaughtUp: true, Logger: logger})
		if err != nil {
			t.Fatal(err)
		}
		if err := h.Wait(); err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(log.String(), "compacting for reads"); got != run.compacts {
			t.Fatalf("%s has compacted: %t", run.name, got)
		}
	}
}
