package compute

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/rowchange"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/state"
)

// largeRange is a range of a database's table with two columns of integers.
type largeRange struct {
	keyed   bool
	onBad   plan.OnBad
	changes []rowchange.Change
	readErr error // follows the last record

	parsers, parsed atomic.Int64
}

func newLargeRange(keyed bool, onBad plan.OnBad) *largeRange {
	r := &largeRange{keyed: keyed, onBad: onBad}
	for i := range minDelegatedRange {
		r.changes = append(r.changes, setRow(strconv.Itoa(1000+i), "1000000"))
	}
	return r
}

func setRow(id, n string) rowchange.Change {
	return rowchange.Change{Op: rowchange.Set, New: []rowchange.Cell{{Text: []byte(id)}, {Text: []byte(n)}}}
}

func (r *largeRange) newParser(*vec.Arena) replica.Parser {
	r.parsers.Add(1)
	return func(text []byte) (value.Value, error) {
		r.parsed.Add(1)
		if string(text) == "panic" {
			panic("the parser is broken")
		}
		n, err := strconv.ParseInt(string(text), 10, 64)
		return value.IntOf(n), err
	}
}

// read reuses the memory of its chunks. A few are too small to be delegated.
func (r *largeRange) read(_ context.Context, _ int, _ batch.Range, yield func(*batch.Chunk) error) error {
	chunk := batch.Chunk{Fields: []string{"id", "n"}}
	var data []byte
	for i, c := range r.changes {
		from := len(data)
		data = c.Append(data)
		chunk.Records = append(chunk.Records, batch.Record{Offset: int64(i), Value: data[from:]})
		if (i+1)%512 != 0 && i != 4100 {
			continue
		}
		if err := yield(&chunk); err != nil {
			return err
		}
		chunk.Records = chunk.Records[:0]
		data = data[:0]
	}
	return r.readErr
}

// run describes all that the source stage leaves.
func (r *largeRange) run(ctx context.Context, procs int) (output []string, _ error) {
	columns := []replica.Column{{Name: "id", NewParser: r.newParser}, {Name: "n", NewParser: r.newParser}}
	table := &replica.Table{Name: "t", Slot: 1, Values: columns}
	if r.keyed {
		table.Key, table.Values = columns[:1], columns[1:]
	}
	source := &plan.Source{ID: "t", Received: new(plan.Received), OnBad: r.onBad}
	table.Describe(source)
	exchanges := table.Install(plan.Table("t", state.Schema{Name: "t", Kind: "rows"}))
	p := NewProgram(&plan.Plan{Computation: plan.Computation{Sources: []*plan.Source{source}, Exchanges: exchanges}}, 4)
	whole := batch.Range{Partition: batch.Partition{Source: "t"}, End: int64(len(r.changes))}
	j := &Job{Batch: &batch.Batch{Txid: 1, Ranges: []batch.Range{whole}}}
	tasks, err := NewStages(Config{Program: p, Procs: procs, Now: time.Now}, r.read).RunSources(ctx, j, &watermark.Times{})
	if err != nil {
		return nil, err
	}
	output = append(output, fmt.Sprint(tasks[0].Input, tasks[0].Rows, tasks[0].Rejected))
	for _, deltas := range tasks[0].Deltas {
		for _, d := range deltas.InOrder() {
			output = append(output, fmt.Sprintf("%d %d %x %x", deltas.To, d.Shard(), deltas.Key(&d), deltas.Value(&d)))
		}
	}
	return output, nil
}

func TestLargeRangeIsParsedOnceBySeveralTasks(t *testing.T) {
	r := newLargeRange(true, plan.Stop)
	if _, err := r.run(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	tasks, rows := r.parsers.Load()/2, r.parsed.Load()/2
	if tasks < 3 || tasks > 2+2*jobsPerProc || rows != minDelegatedRange {
		t.Errorf("%d tasks have parsed %d rows", tasks, rows)
	}
}

// rareChange returns a change of one of three rows, or of the whole table.
func rareChange(rng *rand.Rand, keyed bool) rowchange.Change {
	c, old := setRow(strconv.Itoa(rng.IntN(3)), "1"), setRow(strconv.Itoa(rng.IntN(3)), "1").New
	switch rng.IntN(12) {
	case 0:
		return rowchange.Change{Op: rowchange.Truncate}
	case 1:
		return rowchange.Change{Op: rowchange.Load}
	case 2:
		return rowchange.Change{Op: rowchange.Resume, Body: old[0].Text}
	case 3:
		return setRow("1", "bad")
	case 4:
		return rowchange.Change{Op: rowchange.Delete, Old: old}
	case 5, 6, 7, 8:
		c.Op, c.Old = rowchange.Replace, old
		c.New[1].Unchanged = keyed
	}
	return c
}

func TestOutputOfALargeRangeDoesNotDependOnCores(t *testing.T) {
	for seed := range uint64(40) {
		rng, r := rand.New(rand.NewPCG(seed, 0)), newLargeRange(seed%4 != 0, plan.Skip)
		for range 16 {
			r.changes[rng.IntN(len(r.changes))] = rareChange(rng, r.keyed)
		}
		want, errAlone := r.run(t.Context(), 1)
		got, err := r.run(t.Context(), 2+rng.IntN(15))
		if err := errors.Join(errAlone, err); err != nil || !slices.Equal(got, want) {
			t.Errorf("seed %d: the output differs, with the error %v", seed, err)
		}
	}
}

func TestLargeRangeReportsItsFirstError(t *testing.T) {
	for _, c := range []struct{ first, second, want string }{
		{"early", "late", "early"},
		{"early", "panic", "early"},
		{"panic", "late", "the parser is broken"},
		{"1", "late", "late"},
		{"1", "1", "unreadable"},
	} {
		r := newLargeRange(true, plan.Stop)
		r.changes[6000] = setRow("1", c.first)
		r.changes[8000] = setRow("2", c.second)
		r.readErr = errors.New("unreadable")
		if _, err := r.run(t.Context(), 16); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v: the error is %v", c, err)
		}
	}
}
