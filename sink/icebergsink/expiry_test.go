package icebergsink

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqlitedb"
	"github.com/tridentd/tridentd/sink"
)

func localPath(location string) string { return strings.TrimPrefix(location, "file://") }

// register returns a rig for the same table in a second catalog, as register_table would create it.
func (r *rig) register() *rig {
	second := newRig(r.T, func(c *Config) { c.Key = r.cfg.Key })
	second.start()
	db, err := sqlitedb.Open(filepath.Join(second.cfg.Catalog, "catalog.db"))
	must(r, err)
	_, err = db.ExecContext(r.Context(), "UPDATE iceberg_tables SET metadata_location = ?1", r.load().MetadataLocation())
	must(r, errors.Join(err, db.Close()))
	second.epoch = r.epoch
	second.txid = r.txid
	second.nextID = r.nextID
	second.rows = maps.Clone(r.rows)
	return second
}

func TestASecondCatalogDeletesNothing(t *testing.T) {
	for _, retention := range []string{"0", "432000000"} {
		r := newRig(t)
		r.start()
		r.deliver(r.changes(4, 1))
		second := r.register()
		r.deliver(r.changes(4, 1))
		second.set(table.MaxSnapshotAgeMsKey, retention)
		second.start()
		for range 9 { // it compacts the files that both use
			second.deliver(second.changes(4, 1))
		}
		r.verify()
		r.deliver(r.changes(4, 1))
		second.verify()
	}
}

func TestOnlyOldOrphansAreDeleted(t *testing.T) {
	r := newRig(t)
	r.start()
	must(t, r.sink.Prepare(t.Context(), &sink.Output{Txid: 1, Parts: []sink.Part{{Records: recordsFrom(`{"id":-1}`)}}}))
	r.start()
	r.deliver(r.changes(4, 1))
	if orphans := len(r.storedFiles()) - len(r.usedFiles()); orphans != 3 {
		t.Errorf("%d young orphans remain, want a data file, a manifest and a list", orphans)
	}
	longAgo := time.Now().AddDate(0, 0, -6)
	must(t, filepath.WalkDir(r.cfg.Catalog, func(name string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Chtimes(name, longAgo, longAgo))
	}))
	r.start()
	r.deliver(r.changes(4, 1))
	r.equal(r.storedFiles(), r.usedFiles())
	r.verify()
}

func TestMaintenanceIsSpreadOverCommits(t *testing.T) {
	const partitions = 200
	r := newRig(t)
	requests := map[string]int{}
	r.intercept(func(kind string, request func() error) error {
		requests[kind]++
		return request()
	})
	r.start()
	r.set(table.WriteTargetFileSizeBytesKey, "1000000000")
	for range 2 {
		var records []sink.Record
		for i := range partitions {
			r.nextID++
			records = append(records, r.put(r.nextID, fmt.Sprintf(`"%d"`, i)))
		}
		r.deliver(records)
	}
	for r.total("data-files") == 2*partitions && r.txid < 100 { // until the partitions count as quiet
		r.deliver(nil)
	}
	if files := r.total("data-files"); files <= partitions || files == 2*partitions {
		t.Errorf("%d files after the first compaction", files)
	}
	r.deliver(nil)
	r.set(table.MaxSnapshotAgeMsKey, "0")
	for range 4 {
		clear(requests)
		r.deliver(nil)
		if requests["remove"] > 256 {
			t.Errorf("the requests of one commit are %v", requests)
		}
	}
	if files := r.total("data-files"); files != partitions {
		t.Errorf("%d files", files)
	}
	r.equal(r.storedFiles(), r.usedFiles())
	r.verify()
}

func TestExpiryDeletesTheFilesOfOthers(t *testing.T) {
	for _, fault := range []string{"denied listing", "failed listing", "lost answer"} {
		t.Run(fault, func(t *testing.T) {
			r := newRig(t)
			other := r.neighbour()
			isFaulty, hasListed := false, false
			r.intercept(func(kind string, request func() error) error {
				hasListed = isFaulty && (hasListed || kind == "list")
				switch {
				case hasListed && kind == "list" && fault == "denied listing":
					return batch.NewError(batch.Permanent, batch.CodeUnauthorized, operation, errInjected, "")
				case hasListed && kind == "list" && fault == "failed listing":
					return errInjected
				case hasListed && kind == "commit" && fault == "lost answer":
					return errors.Join(errInjected, request())
				}
				return request()
			})
			r.start()
			other.start()
			other.deliver(other.changes(4, 1))
			statistics := table.StatisticsFile{
				SnapshotID: r.head(), StatisticsPath: r.load().Location() + "/metadata/1.stats", BlobMetadata: []table.BlobMetadata{},
			}
			must(t, os.WriteFile(localPath(statistics.StatisticsPath), nil, 0o600))
			r.update(table.NewSetStatisticsUpdate(statistics))
			r.set(table.MaxSnapshotAgeMsKey, "0")
			expired := []string{statistics.StatisticsPath, r.load().CurrentSnapshot().ManifestList}
			isFaulty = true
			r.deliver(r.changes(4, 1))
			isFaulty = fault == "denied listing"
			r.deliver(r.changes(4, 1))
			for _, location := range expired {
				if _, err := os.Stat(localPath(location)); !errors.Is(err, fs.ErrNotExist) {
					t.Errorf("%s remains: %v", location, err)
				}
			}
			r.verify()
		})
	}
}

func TestACatalogWithOtherStorage(t *testing.T) {
	r := newRig(t)
	r.start()
	metadata, err := json.Marshal(r.load().Metadata())
	must(t, err)
	missing := "file://" + t.TempDir() + "/metadata/0.metadata.json"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if request.Method != http.MethodGet {
			t.Errorf("the sink sends %s %s", request.Method, request.URL)
		}
		fmt.Fprintf(w, `{"metadata-location": %q, "metadata": %s}`, missing, metadata)
	}))
	defer server.Close()
	r.cfg.Catalog = server.URL
	_, err = r.restart()
	r.refused(err, batch.CodeConfiguration, "is stored where this process cannot see it")
	if found := Check(t.Context(), r.cfg); found[0].Code != batch.CodeConfiguration {
		t.Errorf("the check finds %+v", found)
	}
}
