package cluster

import (
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/pebblestate"
)

const (
	// The windows of all slots together take a quarter of the spill budget, because all may send to one worker.
	windowsInBudget      = 4
	minWindow, maxWindow = 128 << 10, 8 << 20
	piecesInWindow       = 4
	// maxPiece lets a piece fit into one Kafka record of the default size.
	maxPiece = 512 << 10
	// minWhole lets the bodies of a small batch travel whole under any memory limit.
	minWhole  = 1 << 20
	smallBody = 4 << 10
)

// flowOf returns the limits of a worker's couriers. A budget of 0 means that its memory has no limit.
func flowOf(budget int64, slots int) protocol.Flow {
	window := int64(maxWindow)
	if budget > 0 {
		window = min(max(budget/windowsInBudget/int64(slots), minWindow), maxWindow)
	}
	return protocol.Flow{
		Small: smallBody, Whole: max(window, minWhole), Piece: min(window/piecesInWindow, maxPiece), Window: window,
	}
}

// newCourier returns the courier of the master or of a tenure.
func (w *Worker) newCourier(epoch batch.Epoch, needsRun func(protocol.Run) bool, fail func(protocol.Run, error)) *protocol.Courier {
	return protocol.NewCourier(protocol.CourierConfig{
		Flow: flowOf(w.cfg.Limits.Spill.Budget, w.slots), Epoch: epoch,
		NeedsRun: needsRun, NewSpace: w.exec.NewSpace, Transmit: w.post.send, Fail: fail,
	})
}

// newSpillFile creates a temporary file next to any store that the worker has open. The file may outlive that store.
func (w *Worker) newSpillFile() (spill.File, error) {
	db := w.anyStore()
	if db == nil {
		return nil, batch.NewError(batch.Transient, batch.CodeUnavailable, "cluster",
			errors.New("this worker no longer takes part in the batch"), "")
	}
	f, err := db.NewSpillFile()
	if err != nil {
		return nil, err
	}
	return w.watchFile(f), nil
}

// anyStore returns the store of a slot or else of the master, or nil if the worker has neither.
func (w *Worker) anyStore() *pebblestate.DB {
	for to := w.slots - 1; to >= protocol.ToMaster; to-- {
		if _, local := w.post.lookup(to); local != nil {
			if db := local.store(); db != nil {
				return db
			}
		}
	}
	return nil
}

// watchedFile counts each access as progress of its worker, and one that does not return as hanging.
type watchedFile struct {
	spill.File
	worker *Worker
}

func (w *Worker) watchFile(f spill.File) spill.File { return watchedFile{f, w} }

func (f watchedFile) Write(b []byte) (int, error) {
	defer f.access()()
	return f.File.Write(b)
}

func (f watchedFile) ReadAt(b []byte, offset int64) (int, error) {
	defer f.access()()
	return f.File.ReadAt(b, offset)
}

func (f watchedFile) access() (done func()) {
	f.worker.fileAccesses.Add(1)
	_, done = f.worker.watch("an access to a temporary file", hangLimit)
	return done
}

// fileFailure returns the error that ends a tenure if err is that of a temporary file, and otherwise nil. It treats the
// file like the slot's store: a full disk stops this worker, and a failing one makes it give up its slots.
func fileFailure(err error) error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Op != "spill" {
		return nil
	}
	switch e.Code {
	case batch.CodeStoreFull:
		return err
	case batch.CodeStoreDamaged:
		return batch.NewError(batch.Transient, batch.CodeStoreDamaged, "cluster", e.Err, "")
	}
	return nil
}
