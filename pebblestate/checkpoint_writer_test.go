package pebblestate

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/cockroachdb/pebble/v2/vfs/vfstest"
)

// copyWithOneTable makes a checkpoint in fs. It returns the options of the original, and Pebble's directory in the copy.
func copyWithOneTable(t *testing.T, fs vfs.FS) (Options, string) {
	t.Helper()
	o := testOptions(fs)
	db := mustOpen(t, o)
	defer mustClose(t, db)
	mustCommit(t, db, commitOf(1, setOf("s", o.Shards, set("k", "v"))))
	if _, err := db.Checkpoint(t.Context(), "copy"); err != nil {
		t.Fatal(err)
	}
	return db.opts, fs.PathJoin("copy", dbName)
}

func TestAFailedCopyThatEndsLateIsStillClosed(t *testing.T) {
	mem := vfs.NewMem()
	o, dir := copyWithOneTable(t, mem)
	synctest.Test(t, func(t *testing.T) {
		failing := &errorfs.Toggle{Injector: errorfs.ErrInjected}
		tracked, listOpenFiles := vfstest.WithOpenFileTracking(mem)
		o.FS = errorfs.Wrap(tracked, failing)
		returned := make(chan struct{})
		err := writeCopy(t.Context(), &o, dir, func(_ context.Context, p *pebble.DB) error {
			failing.On()
			err := p.Set([]byte("before"), nil, pebble.Sync)
			failing.Off()
			<-returned
			return errors.Join(err, p.Set([]byte("after"), nil, pebble.Sync), p.Flush())
		})
		if !errors.Is(err, errorfs.ErrInjected) {
			t.Errorf("the copy returned %v, want the error of its write", err)
		}
		if err := mem.RemoveAll("copy"); err != nil {
			t.Fatal(err)
		}
		close(returned)
		synctest.Wait()

		var open strings.Builder
		listOpenFiles(&open)
		if open.Len() > 0 {
			t.Errorf("the copy has not been closed: %s", &open)
		}
	})
}

// Once the directory is gone, each table that Pebble tried to read would delay the end of the copy.
func TestWritingACopyDoesNotReadItsTables(t *testing.T) {
	mem := vfs.NewMem()
	o, dir := copyWithOneTable(t, mem)
	synctest.Test(t, func(t *testing.T) {
		var opened atomic.Int64
		o.FS = errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpOpen && filepath.Ext(op.Path) == ".sst" {
				opened.Add(1)
			}
			return nil
		}))
		err := writeCopy(t.Context(), &o, dir, func(context.Context, *pebble.DB) error {
			synctest.Wait() // for Pebble's background work
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if n := opened.Load(); n > 0 {
			t.Errorf("the copy opened %d tables", n)
		}
	})
}
