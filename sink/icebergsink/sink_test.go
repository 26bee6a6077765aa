package icebergsink

import (
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/filesink"
)

// storedFiles lists the names of the sink's files.
func (r *rig) storedFiles() (names []string) {
	must(r, filepath.WalkDir(r.cfg.Catalog, func(_ string, e fs.DirEntry, err error) error {
		if err == nil && strings.HasPrefix(e.Name(), "tridentd-") {
			names = append(names, e.Name())
		}
		return err
	}))
	return names
}

// usedFiles lists the names of the files that the table's snapshots use.
func (r *rig) usedFiles() []string {
	loaded := r.load()
	files, err := loaded.FS(r.Context())
	must(r, err)
	used := map[string]bool{}
	for _, s := range loaded.Metadata().Snapshots() {
		used[filepath.Base(s.ManifestList)] = true
		manifests, err := s.Manifests(files)
		must(r, err)
		for _, m := range manifests {
			used[filepath.Base(m.FilePath())] = true
			for e, err := range m.Entries(files, true) {
				must(r, err)
				used[filepath.Base(e.DataFile().FilePath())] = true
			}
		}
	}
	return slices.Collect(maps.Keys(used))
}

func TestMaintenanceKeepsTheTableSmall(t *testing.T) {
	eachKind(t, func(r *rig) {
		r.start()
		r.deliver(r.changes(200, 300))
		tagged := r.head()
		taggedRows := r.scan()
		r.update(table.NewSetSnapshotRefUpdate("audit", tagged, table.TagRef, 0, 0, 0))
		must(r, r.sink.Prepare(r.Context(), &sink.Output{Txid: 2, Parts: []sink.Part{{Records: recordsFrom(`{"id":-1}`)}}}))
		r.start() // leaves orphans
		r.set(table.MaxSnapshotAgeMsKey, "0")
		r.set(table.MinSnapshotsToKeepKey, "3")
		for range 20 {
			r.deliver(r.changes(20, 300))
		}
		r.verify()
		r.equal(r.scan(table.WithSnapshotID(tagged)), taggedRows)
		r.equal(r.storedFiles(), r.usedFiles())
		if files := r.total("data-files"); files > 16 || r.total("delete-files") > files {
			r.Errorf("%d data files and %d delete files", files, r.total("delete-files"))
		}
		if rows := r.total("records") - r.total("position-deletes"); rows != len(r.rows) {
			r.Errorf("the summary has %d rows, want %d", rows, len(r.rows))
		}
		if snapshots := len(r.load().Metadata().Snapshots()); snapshots < 4 || snapshots > 8 {
			r.Errorf("%d snapshots", snapshots)
		}
	})
}

func TestNothingExpiresInAnotherOwnersTable(t *testing.T) {
	r := newRig(t)
	r.start()
	r.update(table.NewRemovePropertiesUpdate([]string{"tridentd.expire-snapshots"}))
	r.set(table.MaxSnapshotAgeMsKey, "0")
	first := r.head()
	for _, step := range []struct {
		asks, collects, expires bool
	}{{false, true, false}, {true, false, false}, {true, true, true}} {
		r.cfg.ExpireSnapshots = step.asks
		r.set(table.GCEnabledKey, fmt.Sprint(step.collects))
		r.start()
		r.deliver(r.changes(2, 1))
		if expired := r.load().SnapshotByID(first) == nil; expired != step.expires {
			t.Errorf("%+v: expired is %t", step, expired)
		}
	}
	r.verify()
}

func TestCompactionKeepsRowLineage(t *testing.T) {
	r := newRig(t, func(c *Config) { c.FormatVersion = 3 })
	r.start()
	for range 7 {
		r.deliver(r.changes(20, 1))
	}
	before := r.scan(table.WithRowLineage())
	r.deliver(r.changes(20, 1))
	after := r.scan(table.WithRowLineage())
	if r.total("data-files") != 2 || !strings.Contains(before[0], `"_row_id":`) {
		t.Fatalf("%d files, and rows such as %s", r.total("data-files"), before[0])
	}
	r.equal(slices.DeleteFunc(after, func(row string) bool { return !slices.Contains(before, row) }), before)
}

func TestRollback(t *testing.T) {
	eachKind(t, func(r *rig) {
		r.start()
		r.deliver(r.changes(20, 30))
		first := r.head()
		r.deliver(r.changes(20, 30))
		second := r.head()

		r.rollBackTo(first)
		r.refused(r.sink.Prepare(r.Context(), &sink.Output{Txid: 3}), batch.CodeSinkBehind, "rolled back")
		if found := Check(r.Context(), r.cfg); found[0].Code != batch.CodeSinkBehind {
			r.Errorf("the check finds %+v", found)
		}
		r.startAt(1)
		r.startAt(1)

		r.rollBackTo(second) // undoes the rollback
		r.start()
		r.rollBackTo(second) // only takes back the claim
		r.deliver(r.changes(20, 30))
		r.verify()

		must(r, r.sink.Prepare(r.Context(), r.next(r.changes(20, 30))))
		r.rollBackTo(first)
		r.refused(r.sink.Commit(r.Context()), batch.CodeSinkBehind, "rolled back")
	})
}

// neighbour returns a rig for another sink on the same table.
func (r *rig) neighbour() *rig {
	other := newRig(r.T, func(c *Config) { *c = r.cfg })
	other.cfg.Sink = "other"
	other.rows = r.rows
	other.nextID = 1 << 20
	return other
}

func TestAppendingSinksShareATable(t *testing.T) {
	r := newRig(t)
	other := r.neighbour()
	r.start()
	other.start()
	r.set(table.MaxSnapshotAgeMsKey, "0") // each cuts the other's ancestry
	for range 12 {
		other.deliver(other.changes(4, 1))
		r.deliver(r.changes(4, 1))
	}
	r.verify()
	r.set(table.MaxSnapshotAgeMsKey, "1000000")
	must(t, r.sink.Prepare(t.Context(), r.next(r.changes(4, 1))))
	other.deliver(other.changes(4, 1))
	must(t, r.sink.Commit(t.Context()))
	r.start()
	r.verify()

	keyed := r.neighbour()
	keyed.cfg.Sink = "keyed"
	keyed.cfg.Key = []string{"id"}
	_, err := keyed.restart()
	r.refused(err, batch.CodeConfiguration, "only sinks without a key can share a table")
}

func TestRollbackThatOtherCommitsFollow(t *testing.T) {
	for _, expires := range []bool{false, true} {
		r := newRig(t)
		other := r.neighbour()
		r.start()
		other.start()
		base := r.head()
		r.deliver(r.changes(4, 1))
		r.rollBackTo(base)
		if expires {
			r.set(table.MaxSnapshotAgeMsKey, "0")
		}
		other.deliver(other.changes(4, 1))
		r.startAt(0)
	}
}

func TestManyPartitionsInLittleMemory(t *testing.T) {
	eachKind(t, func(r *rig) {
		r.start()
		for range 2 {
			var records []sink.Record
			for i := range 4000 {
				r.nextID++
				id := r.nextID
				if r.cfg.Key != nil {
					id = i
				}
				records = append(records, r.put(id, fmt.Sprintf(`"c/%d"`, r.random.IntN(40))))
			}
			out := r.next(nil)
			out.Stream = sink.NewStream(func(yield func(sink.Part) bool) error {
				yield(sink.Part{Records: records})
				return nil
			})
			out.Stream.Room = 1
			must(r, r.send(out))
			if added := r.load().CurrentSnapshot().Summary.Properties["added-data-files"]; added != "40" {
				r.Errorf("%s files for 40 partitions", added)
			}
		}
		r.verify()
	}, "append", "vectors")
}

// A large file gets several delete files, which are then merged. Files end at the target size.
func TestLargeFiles(t *testing.T) {
	r := newRig(t, kinds["deletes"], func(c *Config) { c.PartitionBy = "" })
	r.start()
	update := func(from, to int) {
		var records []sink.Record
		for id := from; id < to; id++ {
			records = append(records, r.put(id, `"Oslo"`))
		}
		r.deliver(records)
	}
	update(0, 280_000)
	update(0, 66_000)
	var counts []int
	for i := range 4 {
		update(66_000+i, 66_001+i)
		counts = append(counts, r.total("delete-files"))
	}
	if !slices.Equal(counts, []int{2, 3, 4, 1}) {
		t.Errorf("the numbers of delete files are %v", counts)
	}
	r.start()
	r.set(table.WriteTargetFileSizeBytesKey, "100000")
	update(60_000, 71_000) // a quarter of the first file is now deleted
	if r.total("position-deletes") != 6000 || r.total("data-files") < 4 {
		t.Errorf("%d deletes in %d files", r.total("position-deletes"), r.total("data-files"))
	}
	r.verify()
}

func TestColumnsAreAddedAndWidened(t *testing.T) {
	eachKind(t, func(r *rig) {
		r.cfg.PartitionBy = "truncate(2, id)"
		r.cfg.Columns = []filesink.Column{
			{Name: "id", Type: filesink.TypeInt32},
			{Name: "old", Type: filesink.TypeString},
			{Name: "price", Type: filesink.TypeDecimal, Precision: 5, Scale: 2},
		}
		r.start()
		r.deliver(recordsFrom(`{"id":-1,"old":"x","price":-1.25}`, `{"id":-2,"old":"y"}`, `{"id":2}`))

		r.cfg.Columns = []filesink.Column{
			{Name: "id", Type: filesink.TypeInt},
			{Name: "price", Type: filesink.TypeDecimal, Precision: 25, Scale: 2},
			{Name: "tags", Type: filesink.TypeList, Elem: filesink.TypeString},
		}
		r.cfg.CreateTable = false
		_, err := r.restart()
		r.refused(err, batch.CodeConfiguration, "column id of type int, which cannot hold every long")
		r.cfg.CreateTable = true
		r.start()
		r.deliver(recordsFrom(`{"id":-2,"tags":["a",null]}`)) // half of a file is deleted, so it is rewritten
		r.equal(r.scan(), []string{
			`{"id":-1,"old":"x","price":"-1.25","tags":null}`,
			`{"id":-2,"old":null,"price":null,"tags":["a",null]}`,
			`{"id":2,"old":null,"price":null,"tags":null}`,
		})
		if r.total("delete-files") != 0 {
			r.Error("the file was not rewritten")
		}

		r.cfg.Columns[1].Scale = 3
		r.refused(abilities{r.open()}.CheckTypes(r.Context(), nil), batch.CodeConfiguration, "cannot hold every decimal(25, 3)")
	}, "deletes", "vectors")
}

func TestAnotherKeyNeedsAReset(t *testing.T) {
	r := newRig(t, kinds["deletes"])
	r.start()
	r.deliver(r.changes(4, 4))
	r.cfg.Key = []string{"id", "city"}
	r.startAt(0)
	r.cfg.Key = []string{"id"}
	r.start()
	r.cfg.Key = []string{"id", "city"}
	r.startAt(0)
	must(t, r.sink.Forget(t.Context()))
	r.deliver(nil)
	r.start()
	r.verify()
}

func TestRequiredColumns(t *testing.T) {
	r := newRig(t, kinds["deletes"], func(c *Config) { c.NotNull = []string{"id", "n"} })
	r.start()
	if ids := r.load().Schema().IdentifierFieldIDs; !slices.Equal(ids, []int{1}) {
		t.Errorf("the identifier fields are %v", ids)
	}
	r.deliver([]sink.Record{r.put(1, `null`), {Key: []byte(`{"id":null}`)}, {Key: []byte(`{"id":9999999999}`)}})
	before := r.storedFiles()
	r.refused(r.send(r.next(recordsFrom(`{"id":2,"n":1}`, `{"id":3}`))), batch.CodeConfiguration, "field n: the column does not allow nulls")
	r.refused(r.send(r.next([]sink.Record{{Key: []byte(`{}`)}})), batch.CodeConfiguration, "field id")
	r.equal(r.storedFiles(), before)
	r.verify()
	r.cfg.Columns = r.cfg.Columns[:2]
	_, err := r.restart()
	r.refused(err, batch.CodeConfiguration, "column n, which is required")
}

func TestReplace(t *testing.T) {
	eachKind(t, func(r *rig) {
		r.cfg.PartitionBy = ""
		r.cfg.Columns = []filesink.Column{{Name: "id", Type: filesink.TypeInt}, {Name: "start", Type: filesink.TypeTimestamp}}
		row := func(id, year int) string { return fmt.Sprintf(`{"id":%d,"start":"%d-01-01T00:00:00Z"}`, id, year) }
		r.start()
		r.deliver(recordsFrom(row(1, 2000), row(2, 2000), row(3, 2020), row(4, 2020), row(6, 2020), `{"id":null}`))
		replacer, _ := sinkport.As[sinkport.Replacer](r.sink)
		for _, step := range []struct {
			keep  int64
			extra string
			ids   []string
		}{
			{time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano(), "[null 3 6]", []string{`{"id":1}`, `{"id":2}`, `{"id":4}`, `{"id":5}`}},
			{sink.NoTimestamp, "[1]", []string{`{"id":2}`, `{"id":4}`, `{"id":5}`}},
		} {
			out := r.next(recordsFrom(row(2, 2000), row(4, 2020), row(5, 2020)))
			refill := sinkport.Refill{Bound: "start"}
			refill.Refill = sink.Refill{Progress: sink.Progress{Txid: out.Txid}, Rows: recordsOf(r.Context(), out), Keep: step.keep}
			var extra []string
			must(r, replacer.ExtraKeys(r.Context(), refill, func(key string) { extra = append(extra, key) }))
			if fmt.Sprint(extra) != step.extra {
				r.Errorf("the extra keys are %v, want %s", extra, step.extra)
			}
			must(r, r.sink.Forget(r.Context()))
			must(r, replacer.Replace(r.Context(), refill))
			r.equal(r.scan(table.WithSelectedFields("id")), step.ids)
		}
		r.start()
	}, "deletes", "vectors")
}

func TestTarget(t *testing.T) {
	type order struct {
		ID   uint64
		At   time.Time
		Tags []string
	}
	r := newRig(t)
	target := Table[order](".", r.cfg.Table).Key("id").PartitionBy("day(at)")
	env := doctor.Env{Pipeline: "p", Sink: "out", Dir: r.cfg.Catalog}
	if found := target.Check(t.Context(), env); found[0].Level != doctor.Error || !strings.Contains(found[0].Remedy, "create_table") {
		t.Errorf("the check finds %+v", found)
	}
	target = target.CreateTable()
	opened, err := target.Open("p", "out", emitter.Env{Dir: r.cfg.Catalog})
	must(t, err)
	defer opened.Close(t.Context())
	r.sink = opened.(*Sink)
	_, err = opened.Claim(t.Context(), 1)
	must(t, err)
	encodeDelete, err := target.DeleteEncoder()
	must(t, err)
	records := make([]sink.Record, 3)
	must(t, target.Encode(order{ID: 1 << 63, Tags: []string{"a"}}, &records[0]))
	must(t, target.Encode(order{ID: 2}, &records[1]))
	must(t, encodeDelete(order{ID: 2}, &records[2]))
	r.deliver(records)
	r.equal(r.scan(table.WithSelectedFields("id", "tags")), []string{`{"id":"9223372036854775808","tags":["a"]}`})
	if err := target.Encode(order{At: time.Unix(0, 1)}, new(sink.Record)); err == nil {
		t.Error("a nanosecond is dropped")
	}
	if found := target.PartitionBy("hour(at)").Check(t.Context(), env); len(found) != 2 || found[1].Level != doctor.Warn {
		t.Errorf("the check finds %+v", found)
	}
}

func TestATargetIsCheckedWithoutItsCatalog(t *testing.T) {
	type order struct{ ID int }
	target := Table[order]("lake", "shop.orders")
	must(t, target.Key("id").Validate())
	for word, invalid := range map[string]Target[order]{"typo": target.Key("typo"), "bucket(16": target.PartitionBy("bukcet(id)")} {
		if err := invalid.Validate(); !strings.Contains(fmt.Sprint(err), word) {
			t.Errorf("got %v, want an error with %q", err, word)
		}
	}
	if !target.Local() || Table[order]("https://catalog.example", "shop.orders").Local() {
		t.Error("only a directory is local")
	}
}

func TestARequiredColumnIsReported(t *testing.T) {
	r := newRig(t, func(c *Config) { c.NotNull = []string{"id", "n"} })
	r.start()
	r.cfg.NotNull = []string{"id"}
	if found := Check(t.Context(), r.cfg); len(found) != 2 || !strings.Contains(found[1].Text, "the column n is required") {
		t.Errorf("the check finds %+v", found)
	}
}

func TestTheEngineCanTakeOverTheMaintenance(t *testing.T) {
	eachKind(t, func(r *rig) {
		r.start()
		maintain := abilities{r.sink}.TakeOverMaintenance()
		for i := range 16 {
			r.deliver([]sink.Record{r.put(i, `"Oslo"`)})
		}
		if files := r.total("data-files"); files != 16 {
			r.Errorf("the commits have left %d files", files)
		}
		for maintain(r.Context()) {
		}
		if files := r.total("data-files"); files != 1 {
			r.Errorf("the maintenance has left %d files", files)
		}
		r.verify()
	})
}

func BenchmarkAppend(b *testing.B) {
	const rows = 200_000
	s, err := New(Config{
		Catalog: b.TempDir(), Table: "shop.orders", CreateTable: true, PartitionBy: "day(at)",
		Columns: []filesink.Column{
			{Name: "id", Type: filesink.TypeInt},
			{Name: "at", Type: filesink.TypeTimestamp},
			{Name: "city", Type: filesink.TypeString},
			{Name: "price", Type: filesink.TypeDecimal, Precision: 12, Scale: 2},
		},
	})
	must(b, err)
	defer s.Close(b.Context())
	_, err = s.Claim(b.Context(), 1)
	must(b, err)
	records := make([]sink.Record, rows)
	for i := range records {
		at := time.Unix(int64(i), 0).UTC().Format(time.RFC3339)
		records[i].Value = fmt.Appendf(nil, `{"id":%d,"at":%q,"city":"city %d","price":"%d.99"}`, i, at, i%100, i%1000)
	}
	b.ReportAllocs()
	for b.Loop() {
		must(b, s.Prepare(b.Context(), &sink.Output{Txid: 1, Parts: []sink.Part{{Records: records}}}))
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*rows), "ns/row")
}
