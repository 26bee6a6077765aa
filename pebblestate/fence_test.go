package pebblestate

import (
	"errors"
	"math"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/tridentd/tridentd/batch"
)

// slowRemoval holds the first removal of a log back, as a busy machine can hold the goroutine that Pebble has for it.
type slowRemoval struct {
	vfs.FS
	held                   atomic.Bool
	entered, proceed, done chan struct{}
}

func (s *slowRemoval) Remove(name string) error {
	if strings.HasSuffix(name, ".log") && s.held.CompareAndSwap(false, true) {
		close(s.entered)
		<-s.proceed
		defer close(s.done)
	}
	return s.FS.Remove(name)
}

// Pebble removes obsolete logs in the background. If a failed handle did that after its Close, the next one would list
// the log, fail to find it, and report an intact store as corrupt.
func TestCloseOfFailedStoreWaitsForARemoval(t *testing.T) {
	slow := &slowRemoval{
		FS: vfs.NewMem(), entered: make(chan struct{}), proceed: make(chan struct{}), done: make(chan struct{}),
	}
	var broken atomic.Bool
	o := testOptions(errorfs.Wrap(slow, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if broken.Load() && strings.HasSuffix(op.Path, ".log") && op.Kind == errorfs.OpFileWrite {
			return syscall.EIO
		}
		return nil
	})))
	db := mustOpen(t, o)
	<-slow.entered
	mustCommit(t, db, commitOf(1))
	broken.Store(true)
	if err := db.Commit(t.Context(), []Commit{commitOf(2)}); !errors.Is(err, syscall.EIO) {
		t.Fatalf("a commit to a broken log: %v", err)
	}

	closed := make(chan struct{})
	go func() {
		defer close(closed)
		_ = db.Close() // the commit has reported the failure
	}()
	for db.fence.changing.TryRLock() { // it fails once Close waits at the fence
		db.fence.changing.RUnlock()
		select {
		case <-closed:
			t.Fatal("Close has released the directory while a log is being removed")
		case <-time.After(time.Millisecond):
		}
	}
	close(slow.proceed)
	<-closed
	select {
	case <-slow.done:
	default:
		t.Fatal("Close has returned before the removal")
	}

	broken.Store(false)
	db = mustOpen(t, o)
	defer mustClose(t, db)
	if txid := txidOf(t, db); txid != 1 {
		t.Errorf("reopened at txid %d", txid)
	}
}

// preallocatingFS takes what is preallocated from its free space.
type preallocatingFS struct{ smallFS }

func (p *preallocatingFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := p.FS.Create(name, c)
	return preallocatingFile{f, &p.free}, err
}

type preallocatingFile struct {
	vfs.File
	free *atomic.Uint64
}

func (preallocatingFile) Fd() uintptr { return math.MaxInt32 } // Pebble preallocates only for a file that has one

func (f preallocatingFile) Preallocate(_, length int64) error {
	f.free.Add(-min(uint64(length), f.free.Load()))
	return nil
}

func TestLogsDoNotPreallocateTheReserve(t *testing.T) {
	for free, preallocates := range map[uint64]bool{DefaultMinFreeBytes + 1<<20: false, 1 << 30: true} {
		device := &preallocatingFS{smallFS{FS: vfs.NewMem()}}
		device.free.Store(free)
		o := testOptions(device)
		o.MemTableBytes = DefaultMemTableBytes
		db := mustOpen(t, o)
		for txid := range batch.Txid(3) {
			mustCommit(t, db, commitOf(txid+1))
		}
		mustClose(t, db)
		if left := device.free.Load(); (left < free) != preallocates {
			t.Errorf("%d of %d free bytes are left", left, free)
		}
	}
}
