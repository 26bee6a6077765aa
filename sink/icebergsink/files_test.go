//go:build realiceberg

package icebergsink

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
)

func TestRowLineageAfterAnUpgrade(t *testing.T) {
	r := newRig(t, kinds["deletes"], unpartitioned)
	r.start()
	for id := range 3 {
		r.fill(id, id+1)
	}
	r.update(table.NewUpgradeFormatVersionUpdate(3))
	r.fill(3, 4)
	before := r.scan(table.WithRowLineage())
	for id := 4; id < 8; id++ {
		r.fill(id, id+1)
	}
	if r.total("data-files") != 1 || strings.Contains(strings.Join(before, ""), `"_row_id":null`) {
		t.Fatalf("%d files, and the rows %s", r.total("data-files"), before)
	}
	after := r.scan(table.WithRowLineage())
	r.equal(slices.DeleteFunc(after, func(row string) bool { return !slices.Contains(before, row) }), before)
	r.judge()
}

func TestADamagedFile(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"missing": os.Remove,
		"cut":     func(path string) error { return os.Truncate(path, 20) },
	} {
		t.Run(name, func(t *testing.T) {
			eachKind(t, func(r *rig) {
				unpartitioned(&r.cfg)
				r.start()
				path := strings.TrimPrefix(r.fill(0, 3), "file://")
				content, err := os.ReadFile(path)
				must(r, err)
				must(r, damage(path))
				r.start()
				if r.cfg.Key != nil {
					r.refused(r.send(r.next(recordsFrom(`{"id":1}`))), batch.CodeConfiguration, path+": it is missing or corrupt")
				} else {
					for id := 3; id < 11; id++ {
						r.fill(id, id+1)
					}
					if files := r.total("data-files"); files != 2 {
						r.Errorf("%d files, want the damaged one and a compacted one", files)
					}
				}
				must(r, os.WriteFile(path, content, 0o600))
				r.fill(20, 21)
				r.judge()
			}, "append", "deletes")
		})
	}
}

func TestASharedDeleteFileIsReadOnce(t *testing.T) {
	r := newRig(t, kinds["deletes"], unpartitioned)
	opened := 0
	r.intercept(func(kind string, request func() error) error {
		if kind == "open" {
			opened++
		}
		return request()
	})
	opensToCount := func() int {
		s := r.open()
		must(t, s.table.Load(t.Context()))
		opened = 0
		rows, err := s.table.CountRows(t.Context())
		if err != nil || rows != int64(len(r.rows)) {
			t.Fatalf("got %d rows, %v; want %d", rows, err, len(r.rows))
		}
		return opened
	}
	r.start()
	var positions []string
	for id := 0; id < 40; id += 10 {
		positions = append(positions, fmt.Sprintf(`{"file_path":%q,"pos":0}`, r.fill(id, id+10)))
	}
	before := opensToCount()
	r.addDeletes(iceberg.EntryContentPosDeletes, iceberg.PositionalDeleteSchema, positions...)
	for id := 0; id < 40; id += 10 {
		delete(r.rows, id)
	}
	if more := opensToCount() - before; more != 2 {
		t.Errorf("%d more files are opened, want the delete file and its manifest", more)
	}
	r.verify()
}
