package icebergsink

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"
	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/parquetrow"
	"github.com/tridentd/tridentd/sink"
)

func unpartitioned(c *Config) { c.PartitionBy = "" }

// addDeletes commits a delete file without statistics, as another engine could.
func (r *rig) addDeletes(content iceberg.ManifestEntryContent, schema *iceberg.Schema, rows ...string) {
	r.Helper()
	var fields []parquetrow.Field
	for _, c := range schema.Fields() {
		types := map[string]parquetrow.Type{"string": parquetrow.TypeString, "long": parquetrow.TypeInt, "int": parquetrow.TypeInt32}
		fields = append(fields, parquetrow.Field{Column: parquetrow.Column{Name: c.Name, Type: types[c.Type.String()]}, ID: c.ID, Required: c.Required})
	}
	var stored bytes.Buffer
	w := parquetrow.NewWriter(&stored, fields, "none")
	for _, text := range rows {
		row, err := parquetrow.NewDocument(fields).Row([]byte(text))
		must(r, err)
		must(r, w.Write(row))
	}
	must(r, w.Close())
	loaded := r.load()
	files, err := loaded.FS(r.Context())
	must(r, err)
	location := fmt.Sprintf("%s/data/foreign-%d.parquet", loaded.Location(), r.random.Int())
	must(r, files.(iceio.WriteFileIO).WriteFile(location, stored.Bytes()))
	file, err := iceberg.NewDataFileBuilder(loaded.Spec(), content, location, iceberg.ParquetFile, nil, nil, nil, int64(len(rows)), int64(stored.Len()))
	must(r, err)
	if content == iceberg.EntryContentEqDeletes {
		file.EqualityFieldIDs([]int{fields[0].ID})
	}
	tx := loaded.NewTransaction()
	must(r, tx.NewRowDelta(nil).AddDeletes(file.Build()).Commit(r.Context()))
	request, err := tx.TableCommit()
	must(r, err)
	r.update(request.Updates...)
}

// fill delivers a file with some consecutive IDs, and returns its location.
func (r *rig) fill(from, to int) string {
	r.Helper()
	var records []sink.Record
	for id := from; id < to; id++ {
		records = append(records, r.put(id, `null`))
	}
	r.deliver(records)
	tasks, err := r.load().Scan().PlanFiles(r.Context())
	must(r, err)
	at := slices.IndexFunc(tasks, func(t table.FileScanTask) bool {
		return strings.Contains(t.File.FilePath(), fmt.Sprintf("%016x", r.head()))
	})
	if at < 0 { // it has been compacted
		return ""
	}
	return tasks[at].File.FilePath()
}

// One delete file covers two data files, of which only the first is compacted. The second must keep its deletion.
func TestADeleteFileForSeveralDataFiles(t *testing.T) {
	for name, version := range map[string]int{"append": 2, "deletes": 2, "vectors": 3} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, kinds[name], unpartitioned, func(c *Config) { c.FormatVersion = 2 })
			r.start()
			first, second := r.fill(0, 2), r.fill(10, 20)
			must(t, r.sink.Forget(t.Context())) // so that a sink with a key accepts the change
			position := func(location string, n int) string { return fmt.Sprintf(`{"file_path":%q,"pos":%d}`, location, n) }
			r.addDeletes(iceberg.EntryContentPosDeletes, iceberg.PositionalDeleteSchema, position(first, 0), position(second, 3), position(second, 3))
			delete(r.rows, 0)
			delete(r.rows, 13)
			r.update(table.NewUpgradeFormatVersionUpdate(version))
			r.fill(20, 21)
			if summary := r.load().CurrentSnapshot().Summary; summary.Properties["deleted-data-files"] != "1" {
				t.Errorf("the last snapshot is %v", summary)
			}
			r.verify()
			if r.cfg.Key != nil {
				r.fill(13, 15)
				r.start()
				r.verify()
			}
		})
	}
}

func TestEqualityDeletes(t *testing.T) {
	eachKind(t, func(r *rig) {
		unpartitioned(&r.cfg)
		r.start()
		r.fill(0, 2)
		r.addDeletes(iceberg.EntryContentEqDeletes, iceberg.NewSchema(0, r.load().Schema().Field(0)), `{"id":1}`)
		delete(r.rows, 1)
		if r.cfg.Key != nil {
			r.refused(r.send(r.next(nil)), batch.CodeConfiguration, "has equality deletes")
			return
		}
		for id := 2; id < 11; id++ {
			r.fill(id, id+1)
		}
		if files := r.total("data-files"); files != 3 {
			r.Errorf("%d files, want the old one, a compacted one and a new one", files)
		}
		r.verify()
	}, "append", "deletes")
}

// Another engine deletes a row after compaction has copied it.
func TestADeletionDuringCompaction(t *testing.T) {
	r := newRig(t, unpartitioned)
	var commits int
	var first string
	r.intercept(func(kind string, request func() error) error {
		if kind == "commit" {
			commits++
		}
		if kind == "commit" && commits == 10 { // after the claim and eight batches
			r.addDeletes(iceberg.EntryContentPosDeletes, iceberg.PositionalDeleteSchema, fmt.Sprintf(`{"file_path":%q,"pos":0}`, first))
			delete(r.rows, 0)
		}
		return request()
	})
	r.start()
	first = r.fill(0, 3)
	for id := 3; id < 10; id++ {
		r.fill(id, id+1)
	}
	if files := r.total("data-files"); files != 8 || r.rows[0] != "" {
		t.Errorf("%d files after %d commits", files, commits)
	}
	r.fill(10, 11)
	if files := r.total("data-files"); files != 1 {
		t.Errorf("%d files", files)
	}
	r.verify()
}

func TestTheTableIsReplacedWithItsProperties(t *testing.T) {
	r := newRig(t)
	other := r.neighbour()
	r.start()
	r.deliver(r.changes(4, 1))
	r.update(table.NewRemoveSnapshotRefUpdate(table.MainBranch))
	r.refused(r.sink.Prepare(t.Context(), &sink.Output{Txid: 2}), batch.CodeSinkBehind, "rolled back or replaced")
	other.start()
	r.startAt(0)
}
