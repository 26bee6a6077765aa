package workers

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

// corruptLargestTable flips a byte in the middle of the largest table file of a slot.
func corruptLargestTable(t *testing.T, dir string) {
	t.Helper()
	var path string
	var largest []byte
	err := filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".sst" || !strings.Contains(strings.TrimPrefix(name, dir), "slot") {
			return err
		}
		data, err := os.ReadFile(name)
		if len(data) > len(largest) {
			path, largest = name, data
		}
		return err
	})
	if err != nil || path == "" {
		t.Fatalf("no table file of a slot in %s: %v", dir, err)
	}
	largest[len(largest)/2] ^= 0xff
	if err := os.WriteFile(path, largest, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestCorruptionThatAQueryFindsIsRepairedFromTheJournal(t *testing.T) {
	t.Parallel()
	const keys = 15_000
	s, dir := newSite(t), t.TempDir()
	start := func() *engine.Handle {
		journal := kafkajournal.New(kafka.Config{Brokers: s.brokers, Timeout: time.Minute}).Lease(time.Minute)
		p := engine.New("numbers", engine.WithLedger(engine.Ledger{In: journal}), engine.WithCluster(engine.Cluster{Slots: 1}))
		in := engine.From(p, "in", numbers(keys, 0), codec.JSON[number]())
		engine.Aggregate(engine.GroupBy(in, func(v number) int { return v.N }, "g"), "totals", agg.Count[number]("n"))
		h, err := engine.Start(t.Context(), p, engine.Options{DataDir: dir})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = h.Wait() })
		return h
	}
	// awaitRows waits until the slot's store holds all rows, and reports whether a query has met a bad checksum.
	awaitRows := func(h *engine.Handle) (corrupt bool) {
		for deadline := time.Now().Add(3 * time.Minute); ; time.Sleep(50 * time.Millisecond) {
			rows, txid, err := engine.ReadState[int, total](t.Context(), h, "totals")
			if err == nil && len(rows) == keys && h.Cluster().Slots[0].Applied >= txid {
				return corrupt
			}
			corrupt = corrupt || err != nil && strings.Contains(err.Error(), "checksum")
			if time.Now().After(deadline) {
				t.Fatalf("%d rows, error %v, status %q", len(rows), err, h.Status().Reasons)
			}
		}
	}
	for range 2 { // the second start moves the rows from the write-ahead log into a table
		h := start()
		awaitRows(h)
		s.stop(h)
	}
	corruptLargestTable(t, dir)

	h := start()
	if !awaitRows(h) {
		t.Error("no query has met the corrupt block")
	}
	s.stop(h)
}
