package backend

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Idle is the backend of a process that stays up although it could not open its store.
type Idle struct {
	target *datadir.Target
	file   *File // nil unless the pipeline was read from one
	began  time.Time
	why    error // the answer to every request except status, reload and stop
	stop   func()
}

var _ server.Backend = (*Idle)(nil)

// NewIdle returns the backend of a start that has failed. file may be nil. stop requests a shutdown.
func NewIdle(t *datadir.Target, file *File, why error, stop func()) *Idle {
	return &Idle{target: t, file: file, began: time.Now(), why: why, stop: stop}
}

// RunStatus is the status of the run that has not started.
func (b *Idle) RunStatus() engine.Status {
	return engine.Status{
		Pipeline: b.target.Plan.Name, Dir: b.target.Dir, Began: b.began,
		Reasons: []string{b.why.Error()}, Failure: b.why, FailureSince: b.began, Failing: true,
	}
}

// Status implements server.Backend.
func (b *Idle) Status(context.Context) server.Status {
	st := StatusOf(b.RunStatus())
	st.Held = true
	return st
}

// States implements server.Backend.
func (b *Idle) States(context.Context) ([]state.Schema, error) { return nil, b.why }

// Query implements server.Backend.
func (b *Idle) Query(context.Context, string, []string, server.RowWriter) error { return b.why }

// Ledger implements server.Backend.
func (b *Idle) Ledger(context.Context, batch.Txid, batch.Txid, func(*txstate.Entry) error) error {
	return b.why
}

// Stop implements server.Backend.
func (b *Idle) Stop() { b.stop() }
