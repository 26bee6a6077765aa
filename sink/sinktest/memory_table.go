package sinktest

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// MemoryTable is an in-memory destination for a state's rows. It outlives the tables that Open returns.
type MemoryTable struct {
	// Fault is as for Memory.
	Fault func(op string, done bool) error

	mu       sync.Mutex
	rows     map[string]string
	progress sink.Progress
	owner    *memoryTable
}

var _ Tables = (*MemoryTable)(nil)

// Open implements Tables.
func (m *MemoryTable) Open() (sink.Table, error) { return &memoryTable{m: m}, nil }

// Held returns the stored progress.
func (m *MemoryTable) Held() sink.Progress {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.progress
}

// Content maps each key to its row, both as the table received them.
func (m *MemoryTable) Content() map[string]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.rows)
}

// Rows implements Tables.
func (m *MemoryTable) Rows(context.Context) ([]Row, error) {
	var all []Row
	for _, v := range m.Content() { // order: any will do
		var r struct {
			Start time.Time `json:"window_start"`
			Name  string    `json:"name"`
			N     int64     `json:"n"`
		}
		if err := json.Unmarshal([]byte(v), &r); err != nil {
			return nil, err
		}
		all = append(all, Row(r))
	}
	return all, nil
}

// memoryTable is the sink.Table through which one simulated process writes to a MemoryTable.
type memoryTable struct {
	m       *MemoryTable
	pending *sink.Output
}

// call runs f under the lock, and calls Fault before and after it. If owned is set, t must hold the latest claim.
func (t *memoryTable) call(op string, owned bool, f func() error) error {
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	fault := func(done bool) error {
		if t.m.Fault == nil {
			return nil
		}
		return t.m.Fault(op, done)
	}
	if err := fault(false); err != nil {
		return err
	}
	if owned && t.m.owner != t {
		return errors.New(op + ": the table was claimed by another process")
	}
	if err := f(); err != nil {
		return err
	}
	return fault(true)
}

func (t *memoryTable) Progress(context.Context) (p sink.Progress, err error) {
	err = t.call("progress", false, func() error { p = t.m.progress; return nil })
	return p, err
}

func (t *memoryTable) Claim(_ context.Context, epoch batch.Epoch) (p sink.Progress, err error) {
	err = t.call("claim", false, func() error {
		if t.m.progress.Epoch > epoch {
			return sink.Deposed("table in memory", t.m.progress.Epoch, epoch)
		}
		t.m.owner, t.pending = t, nil
		t.m.progress.Epoch = epoch
		p = t.m.progress
		return nil
	})
	return p, err
}

func (t *memoryTable) Prepare(_ context.Context, out *sink.Output) error {
	return t.call("prepare", true, func() error { t.pending = out; return nil })
}

func (t *memoryTable) Commit(context.Context) error {
	return t.call("commit", true, func() error {
		if t.pending == nil {
			return errors.New("commit: nothing is prepared")
		}
		rows := maps.Clone(t.m.rows)
		if rows == nil {
			rows = map[string]string{}
		}
		for _, r := range t.pending.All() {
			put(rows, r)
		}
		t.m.rows, t.m.progress = rows, sink.Progress{Txid: t.pending.Txid, Epoch: t.pending.Epoch, Chain: t.pending.Chain}
		t.pending = nil
		return nil
	})
}

func put(rows map[string]string, r *sink.Record) {
	if r.Value == nil {
		delete(rows, string(r.Key))
	} else {
		rows[string(r.Key)] = string(r.Value)
	}
}

func (t *memoryTable) Abort(context.Context) error {
	return t.call("abort", true, func() error { t.pending = nil; return nil })
}

func (t *memoryTable) Forget(context.Context) error {
	return t.call("forget", true, func() error { t.m.progress = sink.Progress{Epoch: t.m.progress.Epoch}; return nil })
}

func (t *memoryTable) Empty(context.Context) (empty bool, err error) {
	err = t.call("empty", false, func() error { empty = len(t.m.rows) == 0; return nil })
	return empty, err
}

func (t *memoryTable) Refill(_ context.Context, r sink.Refill) error {
	return t.call("refill", true, func() error {
		rows := map[string]string{}
		for rec, err := range r.Rows {
			if err != nil {
				return err
			}
			put(rows, rec)
		}
		for k, v := range t.m.rows { // order: the rows are independent
			var key struct {
				Start *time.Time `json:"window_start"`
				End   *time.Time `json:"window_end"`
			}
			if err := json.Unmarshal([]byte(k), &key); err != nil {
				return err
			}
			hasStarted := key.Start != nil && key.Start.UnixNano() < r.Keep
			hasEnded := key.End != nil && r.KeepEnded != 0 && key.End.UnixNano() < r.KeepEnded
			if _, ok := rows[k]; !ok && (hasStarted || hasEnded) {
				rows[k] = v
			}
		}
		t.m.rows, t.m.progress = rows, r.Progress
		return nil
	})
}

func (t *memoryTable) Close(context.Context) error { return nil }
