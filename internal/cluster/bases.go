package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/pebblestate"
)

// A replay starts at a base snapshot once the ledger has been trimmed or the plan has changed. Only the master makes
// bases from the slots' rows, and any worker may replace it. So the others copy each base as soon as the master's view
// lists it. A worker that has loaded the journal's image of a migration has made that base itself.

const (
	basePageBytes = 512 << 10
	// partialSuffix marks an incomplete base, which the store ignores, and removes after a crash.
	partialSuffix = ".partial"
	// keptBases is how many bases a worker keeps even if the master lacks them. A new master may have an empty disk.
	keptBases = 2
	// baseRetryMax is the longest pause after a copy has failed.
	baseRetryMax = 10 * time.Minute
)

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
	Bytes int64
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

// baseNames lists the directories of the worker's complete bases. It is cheap enough for each view of a master.
func (w *Worker) baseNames() (names []string) {
	entries, _ := os.ReadDir(filepath.Join(w.cfg.Dir, pebblestate.BasesDir)) // there may be none
	for _, e := range entries {
		if filepath.Ext(e.Name()) != partialSuffix {
			names = append(names, e.Name())
		}
	}
	return names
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
		l := baseListing{Txid: b.Txid, Chain: b.Chain, Bytes: b.Bytes}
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

// CopyBases calls FetchBases whenever the master or its list of bases changes, until stop is called. db must stay open
// for that long.
func (w *Worker) CopyBases(ctx context.Context, db baseStore) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var copying sync.WaitGroup
	copying.Go(func() { w.followBases(ctx, db) })
	return func() {
		cancel()
		copying.Wait()
	}
}

func (w *Worker) followBases(ctx context.Context, db baseStore) {
	var tried masterView
	var pause time.Duration
	var retry <-chan time.Time // nil unless the last attempt has failed
	for ctx.Err() == nil {
		v, _ := w.bulletin.view()
		isTried := v.Term == tried.Term && slices.Equal(v.Bases, tried.Bases)
		if isTried || len(v.Bases) == 0 || v.Slots == nil {
			select {
			case <-w.bulletin.news:
			case <-retry:
				tried = masterView{}
			case <-ctx.Done():
			}
			continue
		}
		tried = v
		err := w.fetchBases(ctx, db)
		if err == nil {
			pause = 0
			retry = nil
		} else if ctx.Err() == nil {
			w.log.Warn("the master's base snapshots could not be copied; retrying", "error", err)
			pause = delay.Next(pause, askAgain, baseRetryMax)
			retry = time.After(pause)
		}
	}
}

// FetchBases copies the base snapshots that db lacks from a master in another process, and removes those that retention
// has passed. db is the worker's copy of the master's store. It does nothing if no such master is known.
func (w *Worker) FetchBases(ctx context.Context, db baseStore) error {
	if v, _ := w.bulletin.view(); v.Master == "" {
		return nil
	}
	return w.fetchBases(ctx, db)
}

func (w *Worker) fetchBases(ctx context.Context, db baseStore) error {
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
	if len(listings) == 0 {
		return nil
	}
	oldest := listings[0].Txid
	for _, l := range listings {
		if !slices.ContainsFunc(have, func(b pebblestate.Base) bool { return b.Txid == l.Txid && b.Chain == l.Chain }) {
			err = errors.Join(err, removeSurplusBases(db, oldest)) // makes room first
			err = errors.Join(err, w.fetchBase(ctx, l))
		}
	}
	return errors.Join(err, removeSurplusBases(db, oldest))
}

// removeSurplusBases removes the bases before the master's oldest, but leaves keptBases. The ledger can reach much
// further back, if it is held for a savepoint.
func removeSurplusBases(db baseStore, oldestOfMaster batch.Txid) error {
	have, err := db.Bases()
	if len(have) <= keptBases {
		return err
	}
	return db.RemoveBases(min(oldestOfMaster, have[len(have)-keptBases].Txid))
}

func (w *Worker) askBase(ctx context.Context, q baseRequest) ([]byte, error) {
	request, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	return w.askMaster(askBase)(ctx, request)
}

func (w *Worker) fetchBase(ctx context.Context, l baseListing) (err error) {
	// The slots share the disk, and matter more than a replay.
	if free, _, err := platform.DiskSpace(w.cfg.Dir); err == nil && free < 2*uint64(l.Bytes) {
		return fmt.Errorf("the base snapshot of txid %d would take %d of the %d free bytes in %s; enlarge that disk",
			l.Txid, l.Bytes, free, w.cfg.Dir)
	}
	dir := w.baseDir(l.Txid)
	partial := dir + partialSuffix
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
	// The store removes all partial bases whenever it makes or removes one of its own.
	for _, path := range l.Files {
		if _, err := fs.Stat(os.DirFS(partial), path); err != nil {
			return fmt.Errorf("the copy of the base snapshot of txid %d is incomplete: %w", l.Txid, err)
		}
	}
	if err := os.RemoveAll(dir); err != nil { // an existing base of this txid belongs to another history
		return err
	}
	if err := platform.RenameDurably(partial, dir); err != nil {
		return err
	}
	w.log.Info("copied a base snapshot from the master", "txid", uint64(l.Txid), "bytes", l.Bytes)
	return nil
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
