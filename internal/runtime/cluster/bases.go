package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/pebblestate"
)

// A replay starts at a base snapshot once the ledger has been trimmed or the plan has changed. Only the master makes
// bases, so another worker copies them before it is asked for a replay.

const basePageBytes = 512 << 10

// baseRequest asks for a page of a file in a base. Without a path, it asks for the list of all bases.
type baseRequest struct {
	Txid   batch.Txid
	Path   string
	Offset int64
}

// baseListing describes a base.
type baseListing struct {
	Txid  batch.Txid
	Chain uint64
	Files []string
}

// baseStore is the part of a pebblestate.DB that holds bases.
type baseStore interface {
	Bases() ([]pebblestate.Base, error)
	RemoveBases(below batch.Txid) error
	Ledger() (first, last batch.Txid)
}

func (w *Worker) baseDir(txid batch.Txid) string {
	return filepath.Join(w.cfg.Dir, filepath.FromSlash(pebblestate.BasePath(txid)))
}

// serveBase answers a baseRequest. A page that is shorter than basePageBytes is the file's last.
func (w *Worker) serveBase(db baseStore, request []byte) ([]byte, error) {
	var q baseRequest
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	if q.Path == "" {
		return w.listBases(db)
	}
	f, err := os.OpenInRoot(w.baseDir(q.Txid), filepath.FromSlash(q.Path))
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // it was only read
	return io.ReadAll(io.NewSectionReader(f, q.Offset, basePageBytes))
}

func (w *Worker) listBases(db baseStore) ([]byte, error) {
	bases, err := db.Bases()
	if err != nil {
		return nil, err
	}
	var all []baseListing
	for _, b := range bases {
		l := baseListing{Txid: b.Txid, Chain: b.Chain}
		err := fs.WalkDir(os.DirFS(w.baseDir(b.Txid)), ".", func(path string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				l.Files = append(l.Files, path)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		all = append(all, l)
	}
	return json.Marshal(all)
}

// FetchBases copies the base snapshots that db lacks from a master in another process, and removes those from before
// the start of the ledger. db is the worker's copy of the master's store. It does nothing if no such master is known.
func (w *Worker) FetchBases(ctx context.Context, db baseStore) error {
	if v, _ := w.bulletin.view(); v.Master == "" {
		return nil
	}
	if err := w.fetching.Acquire(ctx); err != nil {
		return err
	}
	defer w.fetching.Release()
	first, _ := db.Ledger()
	if err := db.RemoveBases(max(first, 1) - 1); err != nil {
		return err
	}
	have, err := db.Bases()
	if err != nil {
		return err
	}
	body, err := w.askBase(ctx, baseRequest{})
	if err != nil {
		return err
	}
	var listings []baseListing
	if err := json.Unmarshal(body, &listings); err != nil {
		return err
	}
	for _, l := range listings {
		if !slices.ContainsFunc(have, func(b pebblestate.Base) bool { return b.Txid == l.Txid && b.Chain == l.Chain }) {
			err = errors.Join(err, w.fetchBase(ctx, l))
		}
	}
	return err
}

func (w *Worker) askBase(ctx context.Context, q baseRequest) ([]byte, error) {
	request, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	return w.askMaster(askBase)(ctx, request)
}

func (w *Worker) fetchBase(ctx context.Context, l baseListing) (err error) {
	dir := w.baseDir(l.Txid)
	partial := dir + ".partial" // which the store ignores, and removes after a crash
	defer func() { err = errors.Join(err, os.RemoveAll(partial)) }()
	for _, path := range l.Files {
		local, err := filepath.Localize(path)
		if err == nil {
			err = w.fetchFile(ctx, baseRequest{Txid: l.Txid, Path: path}, filepath.Join(partial, local))
		}
		if err != nil {
			return err
		}
	}
	if err := os.RemoveAll(dir); err != nil { // an existing base of this txid belongs to another history
		return err
	}
	return os.Rename(partial, dir)
}

func (w *Worker) fetchFile(ctx context.Context, q baseRequest, to string) (err error) {
	if err := os.MkdirAll(filepath.Dir(to), 0o750); err != nil {
		return err
	}
	f, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	for ; ; q.Offset += basePageBytes {
		page, err := w.askBase(ctx, q)
		if err != nil {
			return err
		}
		if _, err := f.Write(page); err != nil {
			return err
		}
		if len(page) < basePageBytes {
			return errors.Join(f.Sync(), platform.SyncDir(filepath.Dir(to)))
		}
	}
}
