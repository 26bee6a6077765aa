package storesink

import (
	"context"
	"encoding/json"
	"time"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// replaceTimeout is long because deleting all rows of a table may be a single request.
const replaceTimeout = 10 * time.Minute

// Table is a [Store] that holds a copy of a state's rows under each name. A record's Key is a JSON object of the key
// columns. Its Value is a JSON object of all columns, and replaces the row with that key. A nil Value deletes the row.
type Table interface {
	Store[sink.Record]
	// Empty reports whether there are no rows under a name. A call is given 30 seconds.
	Empty(ctx context.Context, name string) (bool, error)
	// Replace is like Write, but in the same atomic step it first deletes each row under b.Name for whose key keep
	// returns false. keep returns true only for old windows, so a table for states without windows can ignore it.
	// In place of the 30 seconds of Write, it is given 10 minutes.
	Replace(ctx context.Context, b Batch[sink.Record], keep func(key []byte) bool) error
}

// State copies states to a [Table]. It is an engine.Outside and a connector.State.
type State struct {
	target       Target[sink.Record]
	table        Table
	replaceLimit *stallLimit
}

// NewState returns an external state store that writes to a table, and never closes it. description is as for [New].
func NewState(description string, table Table) State {
	return State{target: New(description, table), table: table, replaceLimit: &stallLimit{least: replaceTimeout}}
}

// Describe implements engine.Outside.
func (s State) Describe(state.Schema) (string, error) {
	return s.target.Describe(), s.target.Validate()
}

// Expires implements engine.Outside. The table keeps the rows of windows whose retention has ended.
func (State) Expires() bool { return false }

// Open implements engine.Outside.
func (s State) Open(pipeline string, schema state.Schema, _ emitter.Env) (sink.Table, error) {
	w, err := s.target.open(pipeline + ".state." + schema.Name)
	if err != nil {
		return nil, err
	}
	return &tableWriter{writer: w, table: s.table, replaceLimit: s.replaceLimit}, nil
}

// tableWriter is the sink.Table of one run.
type tableWriter struct {
	*writer[sink.Record]
	table        Table
	replaceLimit *stallLimit
}

// Streamer implements sink.Streamer.
func (w *tableWriter) Streamer() sink.Streamer { return w }

// Empty implements sink.Table.
func (w *tableWriter) Empty(ctx context.Context) (_ bool, err error) {
	defer catchPanic(&err)
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return w.table.Empty(ctx, w.name)
}

// Refill implements sink.Table.
func (w *tableWriter) Refill(ctx context.Context, r sink.Refill) error {
	rows := func(yield func(sink.Record, error) bool) {
		for row, err := range r.Rows {
			if err != nil {
				yield(sink.Record{}, err)
				return
			}
			if !yield(*row, nil) {
				return
			}
		}
	}
	keep := func(key []byte) bool { return isOld(key, r) }
	var replace writeFunc[sink.Record] = func(ctx context.Context, b Batch[sink.Record]) error {
		return w.table.Replace(ctx, b, keep)
	}
	return w.advance(ctx, r.Progress, rows, replace.within(w.replaceLimit))
}

// isOld reports whether a key belongs to a window that a refill keeps.
func isOld(key []byte, r sink.Refill) bool {
	var window struct {
		Start *time.Time `json:"window_start"`
		End   *time.Time `json:"window_end"`
	}
	if r.Keep == sink.NoTimestamp && r.KeepEnded == 0 || json.Unmarshal(key, &window) != nil {
		return false
	}
	hasStarted := window.Start != nil && window.Start.UnixNano() < r.Keep
	hasEnded := window.End != nil && r.KeepEnded != 0 && window.End.UnixNano() < r.KeepEnded
	return hasStarted || hasEnded
}
