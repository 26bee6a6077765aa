package icebergsink

import (
	"context"
	"errors"
	"io/fs"
	"testing"

	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/icebergsink/internal/lake"
)

var errInjected = errors.New("injected fault")

// interceptor passes each request to the catalog and to the storage through a function.
type interceptor struct {
	lake.Catalog
	around func(kind string, request func() error) error
}

func (r *rig) intercept(around func(kind string, request func() error) error) {
	r.wrap = func(s *Sink) { s.table.Catalog = interceptor{s.catalog, around} }
}

func (c interceptor) LoadTable(ctx context.Context, name table.Identifier) (loaded *table.Table, _ error) {
	err := c.around("load", func() (err error) {
		loaded, err = c.Catalog.LoadTable(ctx, name)
		return err
	})
	if err != nil {
		return nil, err
	}
	return c.Table(name, loaded.Metadata(), loaded.MetadataLocation()), nil
}

func (c interceptor) CommitTable(ctx context.Context, name table.Identifier, conditions []table.Requirement, updates []table.Update,
) (metadata table.Metadata, location string, _ error) {
	err := c.around("commit", func() (err error) {
		metadata, location, err = c.Catalog.CommitTable(ctx, name, conditions, updates)
		return err
	})
	return metadata, location, err
}

func (c interceptor) Table(name table.Identifier, metadata table.Metadata, location string) *table.Table {
	plain := c.Catalog.Table(name, metadata, location)
	return table.New(name, metadata, location, func(ctx context.Context) (iceio.IO, error) {
		files, err := plain.FS(ctx)
		return interceptedFiles{files.(iceio.WriteFileIO), c}, err
	}, nil)
}

type interceptedFiles struct {
	plain iceio.WriteFileIO
	interceptor
}

func (f interceptedFiles) Open(name string) (iceio.File, error) {
	if err := f.around("open", func() error { return nil }); err != nil {
		return nil, err
	}
	return f.plain.Open(name)
}

func (f interceptedFiles) Create(name string) (iceio.FileWriter, error) {
	w, err := f.plain.Create(name)
	return interceptedWriter{w, f.interceptor}, err
}

func (f interceptedFiles) WriteFile(name string, content []byte) error {
	return f.around("write", func() error { return f.plain.WriteFile(name, content) })
}

func (f interceptedFiles) Remove(name string) error {
	return f.around("remove", func() error { return f.plain.Remove(name) })
}

func (f interceptedFiles) WalkDir(root string, visit fs.WalkDirFunc) error {
	return f.around("list", func() error { return f.plain.(iceio.ListableIO).WalkDir(root, visit) })
}

type interceptedWriter struct {
	iceio.FileWriter
	interceptor
}

func (w interceptedWriter) Close() error {
	err := w.FileWriter.Close()
	return w.around("close", func() error { return err })
}

// insist delivers a batch as the engine does after transient errors.
func (r *rig) insist(out *sink.Output, claim func() (sink.Progress, error)) {
	r.Helper()
	for err := r.send(out); err != nil; {
		if batch.KindOf(err) == batch.Permanent {
			r.Fatal(err)
		}
		var p sink.Progress
		if p, err = claim(); err != nil {
			continue
		}
		if p.Txid != out.Txid && p.Txid != out.Txid-1 {
			r.Fatalf("the claim finds txid %d while txid %d is delivered", p.Txid, out.Txid)
		}
		if p.Txid != out.Txid {
			err = r.send(out)
		}
	}
}

func (r *rig) reclaim() (sink.Progress, error) { return r.sink.Claim(r.Context(), r.epoch) }

// Each batch gets a fault at a later request than the one before, until no batch has that many. Snapshots expire at once,
// so a file that is deleted too early is missed.
func TestAFaultAtEachRequest(t *testing.T) {
	names := []string{"deletes"}
	if testenv.Full() {
		names = nil
	}
	eachKind(t, func(r *rig) {
		var countdown int
		var isDown, staysDown bool
		r.intercept(func(_ string, request func() error) error {
			countdown--
			if countdown == 0 {
				isDown = staysDown
				return errors.Join(errInjected, request()) // only the answer is lost
			}
			if isDown {
				return errInjected
			}
			return request()
		})
		r.start()
		r.set(table.MaxSnapshotAgeMsKey, "0")
		for at, spared := 1, 0; spared < 8; at++ {
			countdown = at
			staysDown = at%2 == 0
			r.insist(r.next(r.changes(8, 60)), func() (sink.Progress, error) {
				isDown = false
				if staysDown {
					return r.restart()
				}
				return r.reclaim()
			})
			isDown = false
			if countdown > 0 {
				spared++
			}
			r.verify()
		}
	}, names...)
}

// Commits of batches, of claims and of maintenance are lost, repeated, unanswered, or applied much later.
func TestUnknownOutcomesOfCommits(t *testing.T) {
	batches := 20
	if testenv.Full() {
		batches = 200
	}
	eachKind(t, func(r *rig) {
		var late []func() error
		isFaulty := false
		r.intercept(func(kind string, request func() error) error {
			if late != nil && r.random.IntN(8) == 0 {
				_ = late[0]() // it may conflict
				late = append([]func() error(nil), late[1:]...)
			}
			if kind != "commit" || !isFaulty {
				return request()
			}
			switch r.random.IntN(8) {
			case 0:
				return errInjected
			case 1:
				return errors.Join(errInjected, request())
			case 2:
				_ = request()
				return request()
			case 3:
				late = append(late, request)
				return errInjected
			}
			return request()
		})
		r.start()
		r.set(table.MaxSnapshotAgeMsKey, "0")
		isFaulty = true
		for range batches {
			r.insist(r.next(r.changes(8, 60)), r.reclaim)
			r.verify()
		}
	})
}

// A run that has lost the table must not delete the files that its successor has prepared.
func TestExpiryOfAFencedRun(t *testing.T) {
	for _, successor := range []struct {
		key  []string
		txid batch.Txid
	}{{nil, 1}, {[]string{"id"}, 0}} {
		r := newRig(t)
		var beforeList func()
		r.intercept(func(kind string, request func() error) error {
			if f := beforeList; kind == "list" && f != nil {
				beforeList = nil
				f()
			}
			return request()
		})
		r.start()
		beforeList = func() {
			r.cfg.Key = successor.key
			r.startAt(successor.txid)
			must(t, r.sink.Prepare(t.Context(), r.next([]sink.Record{r.put(100, `null`)})))
		}
		r.deliver(r.changes(4, 1))
		must(t, r.sink.Commit(t.Context()))
		r.verify()
	}
}
