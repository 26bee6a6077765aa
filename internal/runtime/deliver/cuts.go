package deliver

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
)

// cutLog is a sinkport.CutLog in the store.
type cutLog struct {
	db      *pebblestate.DB
	name    string
	earlier bool
}

// storeError is a failure of the store that has passed through a sink, and must not be blamed on it.
type storeError struct{ error }

// passCutLog gives a sinkport.Cutter its log for a batch.
func (c *Targets) passCutLog(t *target, j *compute.Job) {
	cutter, ok := sinkport.As[sinkport.Cutter](t.Sink)
	if !ok {
		return
	}
	cutter.UseLog(cutLog{db: c.cfg.DB(), name: t.name, earlier: j.Txid == c.recovered && j.IsCorrected()})
}

func (l cutLog) Load() ([]byte, error) {
	note, err := pebblestate.SinkNote(l.db, l.name, pebblestate.CutsNote)
	if err != nil {
		return nil, storeError{err}
	}
	return note, nil
}

func (l cutLog) Save(ctx context.Context, note []byte) error {
	if err := pebblestate.SetSinkNote(ctx, l.db, l.name, pebblestate.CutsNote, note); err != nil {
		return storeError{err}
	}
	return nil
}

func (l cutLog) IsOfEarlierRelease() bool { return l.earlier }

// noCutLog is a sinkport.CutLog that keeps nothing. It serves the rows that a command writes again, which replace
// others by their keys, and so can be repeated in other requests.
type noCutLog struct{}

func (noCutLog) Load() ([]byte, error)              { return nil, nil }
func (noCutLog) Save(context.Context, []byte) error { return nil }
func (noCutLog) IsOfEarlierRelease() bool           { return false }

// cutFreely lets a sinkport.Cutter follow the speed of its destination in a delivery that belongs to no batch.
func (t *target) cutFreely() {
	if cutter, ok := sinkport.As[sinkport.Cutter](t.Sink); ok {
		cutter.UseLog(noCutLog{})
	}
}

// waited returns how long the target has waited so far at the request of its destination.
func (t *target) waited() time.Duration {
	if cutter, ok := sinkport.As[sinkport.Cutter](t.Sink); ok {
		return cutter.Waited()
	}
	return 0
}
