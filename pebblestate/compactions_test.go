package pebblestate

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// heldCompactions keeps compactions from writing until let is closed.
type heldCompactions struct {
	vfs.FS
	begun func()
	let   chan struct{}
}

func (h *heldCompactions) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c == "pebble-compaction" {
		h.begun()
		<-h.let
	}
	return h.FS.Create(name, c)
}

func TestOpeningWaitsForNoCompaction(t *testing.T) {
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	begun := make(chan struct{})
	fs := &heldCompactions{FS: vfs.NewMem(), begun: sync.OnceFunc(func() { close(begun) }), let: make(chan struct{})}
	// Tables that call for a compaction, and a log that calls for a flush.
	p, err := pebble.Open("db", &pebble.Options{FS: fs, DisableAutomaticCompactions: true})
	must(err)
	for range 10 {
		must(p.Flush(), p.Set([]byte("key"), nil, pebble.Sync))
	}
	must(p.Close())

	watchdog := time.AfterFunc(time.Minute, func() { close(fs.let) })
	p, err = openPebble("db", &pebble.Options{FS: fs})
	must(err)
	select {
	case <-begun:
	case <-fs.let:
	}
	if !watchdog.Stop() {
		t.Fatal("opening waited for the compaction, or that never began")
	}
	close(fs.let)
	// Later ones get their turn.
	must(p.Set([]byte("key"), nil, pebble.Sync), p.Compact(t.Context(), []byte("a"), []byte("z"), false))
	if n := p.Metrics().Levels[0].TablesCount; n != 0 {
		t.Errorf("%d tables are left in level 0", n)
	}
	must(p.Close())
}
