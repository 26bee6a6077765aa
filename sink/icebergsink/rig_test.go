package icebergsink

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/catalogs"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/filesink"
)

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

// rig drives sinks as the engine does, and keeps a model of the table's rows.
type rig struct {
	*testing.T
	cfg    Config
	other  *catalogs.Catalog // the connection of other programs
	sink   *Sink
	wrap   func(*Sink) // may be nil
	random *rand.Rand
	epoch  batch.Epoch
	txid   batch.Txid
	rows   map[int]string // by ID
	nextID int
}

// kinds has the settings of the three ways to write a table.
var kinds = map[string]func(*Config){
	"append":  func(*Config) {},
	"deletes": func(c *Config) { c.Key = []string{"id"} },
	"vectors": func(c *Config) {
		c.Key = []string{"id"}
		c.FormatVersion = 3
	},
}

func eachKind(t *testing.T, test func(*rig), names ...string) {
	if names == nil {
		names = slices.Sorted(maps.Keys(kinds))
	}
	for _, name := range names {
		t.Run(name, func(t *testing.T) { test(newRig(t, kinds[name])) })
	}
}

func newRig(t *testing.T, configure ...func(*Config)) *rig {
	r := &rig{T: t, random: rand.New(rand.NewPCG(1, 2)), rows: map[int]string{}}
	r.cfg = Config{
		Pipeline: "p", Sink: "out", Catalog: t.TempDir(), Table: "shop.orders", CreateTable: true, PartitionBy: "city",
		Columns: []filesink.Column{
			{Name: "id", Type: filesink.TypeInt32}, {Name: "city", Type: filesink.TypeString}, {Name: "n", Type: filesink.TypeInt},
		},
	}
	for _, f := range configure {
		f(&r.cfg)
	}
	var err error
	r.other, err = catalogs.Open(t.Context(), r.cfg.access())
	must(t, err)
	t.Cleanup(func() { must(t, r.other.Close()) })
	return r
}

func (r *rig) open() *Sink {
	r.Helper()
	s, err := New(r.cfg)
	must(r, err)
	r.Cleanup(func() { _ = s.Close(context.Background()) })
	if r.wrap != nil {
		r.wrap(s)
	}
	return s
}

// restart abandons the sink, and claims the table with a new one.
func (r *rig) restart() (sink.Progress, error) {
	r.sink = r.open()
	r.epoch++
	return r.sink.Claim(r.Context(), r.epoch)
}

// start is a restart that must find all batches.
func (r *rig) start() {
	r.Helper()
	r.startAt(r.txid)
}

func (r *rig) startAt(txid batch.Txid) {
	r.Helper()
	p, err := r.restart()
	must(r, err)
	if p.Txid != txid {
		r.Fatalf("the claim finds txid %d, want %d", p.Txid, txid)
	}
}

// put returns the record of a row, and adds the row to the model.
func (r *rig) put(id int, city string) sink.Record {
	r.rows[id] = fmt.Sprintf(`{"city":%s,"id":%d,"n":%d}`, city, id, r.random.IntN(1000))
	return sink.Record{Value: []byte(r.rows[id])}
}

// changes returns random records. With a key they repeat keys, delete rows, and move rows between partitions.
func (r *rig) changes(count, keys int) (records []sink.Record) {
	for range count {
		city := []string{`"Oslo"`, `null`}[r.random.IntN(2)]
		id := r.random.IntN(keys)
		switch {
		case r.cfg.Key == nil:
			r.nextID++
			records = append(records, r.put(r.nextID, city))
		case r.random.IntN(4) == 0:
			delete(r.rows, id)
			records = append(records, sink.Record{Key: fmt.Appendf(nil, `{"id":%d}`, id)})
		default:
			records = append(records, r.put(id, city))
		}
	}
	return records
}

func recordsFrom(rows ...string) (records []sink.Record) {
	for _, row := range rows {
		records = append(records, sink.Record{Value: []byte(row)})
	}
	return records
}

// next returns the output of the next batch.
func (r *rig) next(records []sink.Record) *sink.Output {
	r.txid++
	return &sink.Output{Txid: r.txid, Epoch: r.epoch, Chain: ^uint64(r.txid), Parts: []sink.Part{{Records: records}}}
}

func (r *rig) send(out *sink.Output) error {
	if err := r.sink.Prepare(r.Context(), out); err != nil {
		return err
	}
	return r.sink.Commit(r.Context())
}

func (r *rig) deliver(records []sink.Record) {
	r.Helper()
	must(r, r.send(r.next(records)))
}

func (r *rig) load() *table.Table {
	r.Helper()
	loaded, err := r.other.LoadTable(r.Context(), r.cfg.name())
	must(r, err)
	return loaded
}

// update changes the table as another program would.
func (r *rig) update(updates ...table.Update) {
	r.Helper()
	_, _, err := r.other.CommitTable(r.Context(), r.cfg.name(), nil, updates)
	must(r, err)
}

func (r *rig) set(property, value string) {
	r.update(table.NewSetPropertiesUpdate(iceberg.Properties{property: value}))
}

func (r *rig) head() int64 { return r.load().CurrentSnapshot().SnapshotID }

func (r *rig) rollBackTo(snapshot int64) {
	r.update(table.NewSetSnapshotRefUpdate(table.MainBranch, snapshot, table.BranchRef, 0, 0, 0))
}

// total returns a total from the summary of the current snapshot.
func (r *rig) total(name string) int {
	r.Helper()
	n, err := strconv.Atoi(r.load().CurrentSnapshot().Summary.Properties["total-"+name])
	must(r, err)
	return n
}

// scan reads the table with the library's scanner, which shares no code with the sink's writer and reader.
func (r *rig) scan(options ...table.ScanOption) (rows []string) {
	r.Helper()
	_, batches, err := r.load().Scan(options...).ToArrowRecords(r.Context())
	must(r, err)
	for b, err := range batches {
		must(r, err)
		text, err := b.MarshalJSON()
		must(r, err)
		var objects []map[string]json.RawMessage
		must(r, json.Unmarshal(text, &objects))
		for _, object := range objects {
			row, err := json.Marshal(object) // it sorts the names
			must(r, err)
			rows = append(rows, string(row))
		}
		b.Release()
	}
	slices.Sort(rows)
	return rows
}

func (r *rig) equal(got, want []string) {
	r.Helper()
	got, want = slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))
	if !slices.Equal(got, want) {
		r.Fatalf("after txid %d: got %d rows, want %d:\n%.2000s\n%.2000s", r.txid, len(got), len(want), fmt.Sprint(got), fmt.Sprint(want))
	}
}

// verify compares the table with the model.
func (r *rig) verify() {
	r.Helper()
	r.equal(r.scan(), slices.Collect(maps.Values(r.rows)))
}

// refused checks that an error is permanent, and has a code and a text.
func (r *rig) refused(err error, code batch.Code, text string) {
	r.Helper()
	if err == nil || batch.KindOf(err) != batch.Permanent || batch.CodeOf(err) != code || !strings.Contains(err.Error(), text) {
		r.Fatalf("got %v, want a permanent error %s with %q", err, code, text)
	}
}
