// Package slotdir manages the directory that holds the local stores of a worker's slots.
//
// A store is a copy of its slot's journal, but it can also repair a journal that has lost writes. It is therefore
// removed only after another worker has been seen to run the slot. A file in the store's directory records that, so
// the time of the move survives a restart, and a command can tell which stores a stopped worker does not need.
package slotdir

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/pebblestate"
)

const (
	movedName = "MOVED"   // its modification time is when the slot was first seen on another worker
	seedName  = "SEED"    // the user has chosen the store to repair the slot's journal
	trashName = "removed" // holds the stores that are being deleted
)

// Dir is the path of the directory. Its methods must not be called concurrently.
type Dir string

// Of returns the directory that belongs to the directory of a pipeline's store.
func Of(store string) Dir { return Dir(filepath.Clean(store) + ".slots") }

// Path returns the directory of a slot's store.
func (d Dir) Path(slot int) string { return filepath.Join(string(d), strconv.Itoa(slot)) }

// Store describes the local store of a slot.
type Store struct {
	Slot  int
	Moved time.Time // zero unless another worker has taken over
}

// List returns the stores, by slot.
func (d Dir) List() ([]Store, error) {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return nil, unlessMissing(err)
	}
	var all []Store
	for _, e := range entries {
		slot, err := strconv.Atoi(e.Name())
		if err != nil || slot < 0 || strconv.Itoa(slot) != e.Name() || !e.IsDir() {
			continue
		}
		s := Store{Slot: slot}
		if info, err := os.Stat(filepath.Join(d.Path(slot), movedName)); err == nil {
			s.Moved = info.ModTime()
		}
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b Store) int { return a.Slot - b.Slot })
	return all, nil
}

// MarkMoved records that another worker runs a slot.
func (d Dir) MarkMoved(slot int, at time.Time) error {
	path := filepath.Join(d.Path(slot), movedName)
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		return err
	}
	return os.Chtimes(path, at, at)
}

// Unmark undoes MarkMoved. The slot need not have a store.
func (d Dir) Unmark(slot int) error {
	return unlessMissing(os.Remove(filepath.Join(d.Path(slot), movedName)))
}

// Discard moves a slot's store out of the way in one step, so that a crash cannot leave a part of it. Purge deletes it.
// It keeps a store that is to repair a journal, and fails if the store is open.
func (d Dir) Discard(ctx context.Context, slot int) (discarded bool, err error) {
	path := d.Path(slot)
	if _, err := os.Stat(filepath.Join(path, seedName)); !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	lock, err := pebblestate.LockDir(ctx, path)
	if err != nil {
		return false, err
	}
	if err := lock.Close(); err != nil { // Windows cannot rename a directory with an open file
		return false, err
	}
	target := filepath.Join(string(d), trashName, strconv.Itoa(slot))
	if err := errors.Join(os.RemoveAll(target), os.MkdirAll(filepath.Dir(target), 0o750)); err != nil {
		return false, err
	}
	err = os.Rename(path, target)
	return err == nil, err
}

// Purge deletes the discarded stores, and returns their size. It may run concurrently with Unmark.
func (d Dir) Purge() (bytes int64, err error) {
	trash := filepath.Join(string(d), trashName)
	err = filepath.WalkDir(trash, func(_ string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		info, err := e.Info()
		if err == nil {
			bytes += info.Size()
		}
		return err
	})
	if err != nil {
		return 0, unlessMissing(err)
	}
	return bytes, os.RemoveAll(trash)
}

// Reclaim deletes the stores of the slots that have moved, and returns their size. With all it deletes every store,
// which is for a pipeline that has left its cluster. No worker may be using the directory.
func (d Dir) Reclaim(ctx context.Context, all bool) (bytes int64, err error) {
	stores, err := d.List()
	if err != nil {
		return 0, err
	}
	for _, s := range stores {
		if all || !s.Moved.IsZero() {
			if _, err := d.Discard(ctx, s.Slot); err != nil {
				return 0, err
			}
		}
	}
	return d.Purge()
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
