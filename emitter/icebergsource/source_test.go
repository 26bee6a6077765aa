package icebergsource

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/emittertest"
	"github.com/tridentd/tridentd/internal/client/catalogs"
)

var words = iceberg.NewSchema(0, iceberg.NestedField{ID: 1, Name: "word", Type: iceberg.PrimitiveTypes.String, Required: true})

// testTable is a table of words in an embedded catalog, which the library writes.
type testTable struct {
	t       *testing.T
	dir     string
	current *table.Table
}

func newTable(t *testing.T, properties iceberg.Properties) *testTable {
	dir := t.TempDir()
	c, err := catalogs.Open(t.Context(), catalogs.Config{Catalog: dir})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	created, err := c.CreateTable(t.Context(), table.Identifier{"shop", "words"}, words, catalog.WithProperties(properties))
	if err != nil {
		t.Fatal(err)
	}
	return &testTable{t, dir, created}
}

func (w *testTable) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *testTable) batchOf(values []string) arrow.RecordBatch {
	schema, err := table.SchemaToArrowSchema(words, nil, true, false)
	w.check(err)
	b := array.NewRecordBuilder(memory.DefaultAllocator, schema)
	b.Field(0).(*array.StringBuilder).AppendValues(values, nil)
	return b.NewRecordBatch()
}

func (w *testTable) append(values ...string) {
	rows := w.batchOf(values)
	reader, err := array.NewRecordReader(rows.Schema(), []arrow.RecordBatch{rows})
	w.check(err)
	w.current, err = w.current.Append(w.t.Context(), reader, nil)
	w.check(err)
}

func (w *testTable) deleteEqual(values ...string) {
	tx := w.current.NewTransaction()
	files, err := tx.WriteEqualityDeletes(w.t.Context(), []int{1}, func(yield func(arrow.RecordBatch, error) bool) {
		yield(w.batchOf(values), nil)
	})
	w.check(err)
	w.check(tx.NewRowDelta(nil).AddDeletes(files...).Commit(w.t.Context()))
	w.current, err = tx.Commit(w.t.Context())
	w.check(err)
}

func (w *testTable) emitter() emitter.Emitter {
	em, err := Table(Config{Catalog: w.dir, Table: "shop.words"}).Open("src", emitter.Lines, emitter.Env{Buffer: 1})
	w.check(err)
	return em
}

// read returns the words from a position on, or from the beginning, in ranges of some records. It compares each range with
// what another emitter reads, and stops after some ranges or at the end.
func (w *testTable) read(from []batch.Position, limit int64, ranges int) (all []string, at []batch.Position, _ error) {
	ctx := w.t.Context()
	em := w.emitter()
	defer em.Close(ctx)
	again := w.emitter()
	defer again.Close(ctx)
	starts, err := em.Open(ctx, from, from == nil)
	w.check(err)
	em.Admit(starts)
	at = slices.Concat(from, starts)
	ends, err := em.Ends(ctx)
	w.check(err)
	wordsOf := func(from emitter.Emitter, r batch.Range) (some []string) {
		w.check(from.Read(ctx, r, func(c *batch.Chunk) error {
			for _, record := range c.Records {
				some = append(some, string(record.Value[2:])) // after the branch of the union and the length
			}
			return nil
		}))
		return some
	}
	for p := at[0].Partition; at[0].Next < ends[p] && ranges > 0 && em.Err() == nil; {
		r, ok := em.Plan(p, at[0].Next, emitter.Limit{Records: limit})
		if !ok {
			<-em.Ready()
			continue
		}
		some := wordsOf(em, r)
		if reread := wordsOf(again, r); !slices.Equal(some, reread) {
			w.t.Fatalf("[%d,%d) has %d words, and then %d", r.Start, r.End, len(some), len(reread))
		}
		all = append(all, some...)
		em.Ack(1, []batch.Range{r})
		at[0] = r.Position()
		ranges--
	}
	return all, at, em.Err()
}

func numbered(prefix string, n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprint(prefix, i))
	}
	return all
}

func TestEachRowIsReadOnceAcrossRestarts(t *testing.T) {
	// The library divides the large file into parts, and there are more files than one group has.
	w := newTable(t, iceberg.Properties{table.ParquetRowGroupLimitKey: "500", table.ReadSplitTargetSizeKey: "1000"})
	want := numbered("large", 5000)
	w.append(want...)
	for _, word := range numbered("small", groupFiles+2) {
		w.append(word)
		want = append(want, word)
	}
	deleted := []string{"large0", "large2048", "large4999", "small3"}
	w.deleteEqual(deleted...)
	w.append("large0") // a delete applies only to earlier files
	want = append(slices.DeleteFunc(want, func(word string) bool { return slices.Contains(deleted, word) }), "large0")

	got, at, err := w.read(nil, 700, 1)
	w.check(err)
	w.append("later")
	want = append(want, "later")
	for before := int64(0); at[0].Next > before; {
		before = at[0].Next
		var more []string
		more, at, err = w.read(at, 700, 3)
		w.check(err)
		got = append(got, more...)
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("%d words, want %d", len(got), len(want))
	}

	w.deleteEqual("later")
	if _, _, err := w.read(at, 700, 1); batch.CodeOf(err) != batch.CodeFileChanged {
		t.Errorf("a later delete: %v", err)
	}
}

func TestADamagedFileStopsTheSource(t *testing.T) {
	for code, damage := range map[batch.Code]func(path string) error{
		batch.CodeUnreplayable: os.Remove,
		batch.CodeFileDamaged:  func(path string) error { return os.WriteFile(path, []byte("no Parquet file"), 0o600) },
	} {
		w := newTable(t, nil)
		w.append("a", "b")
		w.check(filepath.WalkDir(w.dir, func(path string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(path, ".parquet") {
				return errors.Join(err, damage(path))
			}
			return err
		}))
		if got, _, err := w.read(nil, 0, 9); len(got) > 0 || batch.CodeOf(err) != code || batch.KindOf(err) != batch.Permanent {
			t.Errorf("%q, %v; want %s", got, err, code)
		}
	}
}

func TestConformance(t *testing.T) {
	const records = 70
	w := newTable(t, nil)
	w.append(numbered("a", records/2)...)
	w.append(numbered("b", records/2)...)
	emittertest.Run(t, func(*testing.T) *emittertest.Source {
		return &emittertest.Source{Open: func(*testing.T) emitter.Emitter { return w.emitter() }, Partitions: 1, Records: records}
	})
}

func TestFilesAreReadInTheOrderOfTheirCommits(t *testing.T) {
	w := newTable(t, nil)
	want := numbered("word", 12)
	for _, word := range want {
		w.append(word)
	}
	if got, _, err := w.read(nil, 5, len(want)); err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v", got, err)
	}
}

func TestARangeOutOfOrderNeedsNoSecondRead(t *testing.T) {
	w := newTable(t, nil)
	w.append(numbered("word", 3*blockRows)...)
	lake, err := Table(Config{Catalog: w.dir, Table: "shop.words"}).openTable("")
	w.check(err)
	first, err := lake.firstSpan(t.Context())
	w.check(err)
	c := cursor{table: lake, keepBytes: 1 << 20}
	defer c.close()
	blockAt := func(offset int64) *block {
		b, err := c.blockAt(t.Context(), first, offset)
		w.check(err)
		return b
	}
	earlier := blockAt(0)
	blockAt(2 * blockRows)
	if blockAt(1) != earlier {
		t.Error("the first block was read again")
	}
}
