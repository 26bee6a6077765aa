package icebergsource

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync/atomic"

	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/catalogs"
)

// lakeTable is the table of a source. It is safe for concurrent use.
type lakeTable struct {
	Source
	catalog    *catalogs.Catalog
	identifier table.Identifier
	latest     atomic.Pointer[table.Table]
}

// openTable does no I/O. dir is the base of a relative path to an embedded catalog.
func (s Source) openTable(dir string) (*lakeTable, error) {
	name, err := s.name()
	if err != nil {
		return nil, err
	}
	c := s.cfg
	if c.Catalog != "" && !bucket.IsURL(c.Catalog) && !filepath.IsAbs(c.Catalog) {
		c.Catalog = filepath.Join(dir, c.Catalog)
	}
	catalog, err := catalogs.Open(context.Background(), catalogs.Config{
		Catalog: c.Catalog, Warehouse: c.Warehouse, Storage: c.Storage,
		Token: c.Token, Credential: c.Credential, OAuth2URL: c.OAuth2URL, Scope: c.Scope,
		SigningName: c.SigningName, SigningRegion: c.SigningRegion, OnlyReads: true,
	})
	return &lakeTable{Source: s, catalog: catalog, identifier: name}, err
}

func (t *lakeTable) close() error { return t.catalog.Close() }

// load reads the table's current metadata.
func (t *lakeTable) load(ctx context.Context) (*table.Table, error) {
	loaded, err := t.catalog.LoadTable(ctx, t.identifier)
	if err == nil {
		t.latest.Store(loaded)
	}
	return loaded, err
}

// snapshot is a snapshot of the table, for one read of its files.
type snapshot struct {
	*table.Snapshot
	metadata table.Metadata
	storage  *catalogs.Watched
	of       *lakeTable
}

// snapshotOf returns the snapshot of a span. It loads the table unless the latest metadata has that.
func (t *lakeTable) snapshotOf(ctx context.Context, s span) (_ *snapshot, err error) {
	loaded := t.latest.Load()
	if loaded == nil || loaded.SnapshotByID(s.Snapshot) == nil {
		if loaded, err = t.load(ctx); err != nil {
			return nil, err
		}
	}
	found := loaded.SnapshotByID(s.Snapshot)
	if found == nil {
		return nil, t.unreplayable(fmt.Errorf("the snapshot %d of the table %s has expired, or the table was replaced", s.Snapshot, t.cfg.Table))
	}
	storage, err := loaded.FS(ctx)
	if err != nil {
		return nil, err
	}
	return &snapshot{Snapshot: found, metadata: loaded.Metadata(), storage: &catalogs.Watched{IO: storage}, of: t}, nil
}

// unreplayable returns the error for rows that can no longer be read.
func (*lakeTable) unreplayable(cause error) error {
	return phrase.NewError(batch.Permanent, batch.CodeUnreplayable, operation, cause,
		phrase.Of("keep snapshots for longer than the pipeline needs to read them; to read the table as it is now, "+
			"declare it again under a new name, or %s", cmdline.StartOver))
}

// scan returns a scan of the snapshot's storage under some metadata.
func (s *snapshot) scan(metadata table.Metadata, options ...table.ScanOption) *table.Scan {
	storage := func(context.Context) (iceio.IO, error) { return s.storage, nil }
	return table.New(s.of.identifier, metadata, "", storage, nil).Scan(options...)
}

// classify says whether retrying can help with an error of the library, which may be nil.
func (s *snapshot) classify(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	cause := fmt.Errorf("the snapshot %d of the table %s cannot be read: %w", s.SnapshotID, s.of.cfg.Table, err)
	switch failure := s.storage.Failure(); {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case failure != nil:
		return failure
	case errors.Is(err, fs.ErrNotExist):
		return s.of.unreplayable(cause)
	}
	return batch.NewError(batch.Permanent, batch.CodeFileDamaged, operation, cause,
		"restore the file if it is corrupt; if it is not in Parquet, rewrite the table with another engine")
}
