package notice

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
)

// send passes n records to the board in chunks of a size. They repeat the given documents.
func send(b *Board, n, size int, docs ...string) {
	records := make([]batch.Record, n)
	for i := range records {
		records[i] = batch.Record{Offset: int64(i), Value: []byte(docs[i%len(docs)])}
	}
	for chunk := range slices.Chunk(records, size) {
		b.Read(batch.Partition{Source: "in"}, &batch.Chunk{Records: chunk}, nil)
	}
}

func TestAFieldThatVanishesIsReported(t *testing.T) {
	optional := []string{`{}`, `{"units":1}`, `{}`, `{}`}
	for _, c := range []struct {
		name, field   string
		before, after []string
		vanishes      bool
	}{
		{"renamed", "units", []string{`{"units":1}`}, []string{`{"total_units":1}`}, true},
		{"moved", "units", []string{`{"units":1}`}, []string{`{"line":{"units":1}}`}, true},
		{"optional and renamed", "units", optional, []string{`{}`, `{"n":1}`}, true},
		{"nested", "after.units", []string{`{"after":{"units":1}}`}, []string{`{"after":{"n":1}}`}, true},
		{"optional", "units", optional, optional, false},
		{"null", "units", []string{`{"units":1}`}, []string{`{"units":null}`}, false},
		{"deletes", "after.units", []string{`{"after":{"units":1}}`}, []string{`{"after":null}`}, false},
		{"tombstones", "units", []string{`{"units":1}`}, []string{``}, false},
	} {
		for _, size := range []int{1, 7, 250, 5000} {
			b, _ := newBoard(new(time.Time), c.field)
			send(b, 2000, size, c.before...)
			send(b, min(1000+300*size, 70_000), size, c.after...)
			if got := b.VanishedFields(); slices.Contains(got, VanishedField{"in", c.field}) != c.vanishes {
				t.Errorf("%s, in chunks of %d: %v have vanished", c.name, size, got)
			}
			send(b, 2000, min(size, 250), c.before...)
			_, warnings := b.Report()
			if got := b.VanishedFields(); got != nil || (len(warnings) == 1) != c.vanishes {
				t.Errorf("%s, in chunks of %d, after its return: %v have vanished, with warnings %q", c.name, size, got, warnings)
			}
		}
	}
}

func TestRareAndLaterFieldsAreWatched(t *testing.T) {
	b, _ := newBoard(new(time.Time), "rare", "later")
	send(b, 100, 1, append(slices.Repeat([]string{`{}`}, 49), `{"rare":1}`)...)
	send(b, 5000, 1, `{"later":1}`)
	send(b, 200, 1, `{}`)
	if got := b.VanishedFields(); len(got) != 2 {
		t.Errorf("%v have vanished", got)
	}
}

func TestAColumnThatALaterSchemaLacksIsReported(t *testing.T) {
	b, log := newBoard(new(time.Time))
	missing := func(header, _ []string) map[string]string {
		if header[0] == "units" {
			return map[string]string{}
		}
		return map[string]string{"units": ""}
	}
	b.cfg.Plan.Sources[0].Fields = plan.Fields{Columns: []string{"units"}, Missing: missing}
	b.Follow(b.cfg.Plan)
	for _, column := range []string{"units", "quantity"} {
		b.Read(batch.Partition{Source: "in"}, &batch.Chunk{Fields: []string{column}, Records: make([]batch.Record, 200)}, nil)
	}
	if !strings.Contains(log.String(), "source in, field units: earlier records had it") {
		t.Errorf("the log has %q", log)
	}
}
