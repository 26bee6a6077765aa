package datadir

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/keytext"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// Moment selects a committed txid.
type Moment struct {
	Txid batch.Txid // 0 is before the first batch
	Time *time.Time // if set, it selects the last txid that had committed by then, and Txid is ignored
}

// asOf calls f with a snapshot of the store at a moment. name is what f reads, or anyState.
func (t *Target) asOf(ctx context.Context, at Moment, name string, f func(*history, *pebblestate.Snapshot) error) error {
	return t.withHistory(ctx, func(h *history) (err error) {
		if at.Time != nil {
			if at.Txid, err = h.txidAt(ctx, *at.Time); err != nil {
				return err
			}
		}
		read := func(snap *pebblestate.Snapshot) error { return h.refusedAt(at.Txid, f(h, snap)) }
		return h.at(ctx, at.Txid, h.storedName(name), read)
	})
}

// QueryAsOf is like Query for an earlier txid. A state that was added later has no rows, unless it is a table or a view in
// SQL, which stands for all input.
func QueryAsOf(ctx context.Context, t *Target, at Moment, name string, keys []string, w server.RowWriter) error {
	return t.asOf(ctx, at, name, func(h *history, then *pebblestate.Snapshot) error {
		table, err := h.gate.Table(then, name)
		if err == nil {
			return table.Write(ctx, keys, w)
		}
		if t.Plan.InSQL && batch.CodeOf(err) != batch.CodeConfiguration {
			return err
		}
		return withSnapshot(h.db, func(now *pebblestate.Snapshot) error {
			answers, err := h.gate.At(now)
			if err != nil {
				return err
			}
			table, err := answers.StoredTable(now, name)
			if err != nil {
				return err
			}
			if table.SQL != nil && then.Txid() > 0 {
				return answers.NotComputed(table.Schema.Name)
			}
			if table.SQL != nil { // it is empty before the first batch, unless it is computed from a total
				if err := answers.CheckReadable(ctx, then, table.Schema.Name); err != nil {
					return err
				}
			}
			if _, err := table.Keys(ctx, keytext.Of(ctx), keys); err != nil {
				return err
			}
			return w.Begin(then.Txid(), query.Columns(table.Schema))
		})
	})
}

// DiffOptions selects what Diff compares.
type DiffOptions struct {
	State string
	From  batch.Txid
	To    *batch.Txid // nil means the last committed txid
	// Timeout limits the time after the store has been copied. Zero means no limit.
	Timeout time.Duration
}

// Diff writes a row to w for each key of a state that differs between two txids. A row has the kind of change (added,
// changed or removed), the key, the old values and the new values.
func Diff(ctx context.Context, t *Target, o DiffOptions, w server.RowWriter) error {
	return t.withHistory(ctx, func(h *history) error {
		if o.Timeout == 0 {
			return h.diff(ctx, o, w)
		}
		late := batch.NewError(batch.Transient, batch.CodeTimeout, "diff",
			fmt.Errorf("no result within %s", o.Timeout), "retry, or request less")
		limited, cancel := context.WithTimeoutCause(ctx, o.Timeout, late)
		defer cancel()
		if err := h.diff(limited, o, w); err != nil {
			return cmp.Or(context.Cause(limited), err)
		}
		return nil
	})
}

func (h *history) diff(ctx context.Context, o DiffOptions, w server.RowWriter) error {
	to := *cmp.Or(o.To, &h.last)
	if to < o.From {
		return cmdline.UsageErrorf("txid %d is after txid %d", o.From, to)
	}
	stored := h.storedName(o.State)
	return h.at(ctx, o.From, stored, func(was *pebblestate.Snapshot) error {
		write := func(now *pebblestate.Snapshot) error { return h.writeChanges(ctx, was, now, o.State, w) }
		if to == o.From {
			return write(was)
		}
		return h.at(ctx, to, stored, write)
	})
}

// readableAnswers returns the answers for one side of a diff. It fails if the snapshot has the state, but not all its
// rows.
func (h *history) readableAnswers(
	ctx context.Context, snap *pebblestate.Snapshot, name string,
) (*query.Answers, error) {
	answers, err := h.gate.At(snap)
	if _, exists := snap.Schema(name); err != nil || !exists {
		return answers, err
	}
	return answers, h.refusedAt(snap.Txid(), answers.CheckRowsReadable(ctx, snap, name))
}

// warnIfRemoved gives w the warning about rows that no longer change. It fails if their name now belongs to a plain view.
func warnIfRemoved(answers *query.Answers, snap *pebblestate.Snapshot, name string, w server.RowWriter) error {
	if _, exists := snap.Schema(name); !exists {
		return nil
	}
	table, err := answers.StoredTable(snap, name)
	if err != nil {
		return err
	}
	warnings, err := table.Warnings()
	query.Warn(w, warnings...)
	return err
}

func (h *history) writeChanges(ctx context.Context, was, now *pebblestate.Snapshot, name string, w server.RowWriter) error {
	earlier, err := h.readableAnswers(ctx, was, name)
	if err != nil {
		return err
	}
	later, err := h.readableAnswers(ctx, now, name)
	if err != nil {
		return err
	}
	before, after, err := replay.Schemas(was, now, name)
	if err != nil {
		_, unknown := later.StoredTable(now, name) // which knows the pipeline's file
		return cmdline.UsageIfConfiguration(cmp.Or(unknown, err))
	}
	if err := warnIfRemoved(later, now, name, w); err != nil {
		return cmdline.UsageIfConfiguration(err)
	}
	n := len(after.Key)
	values := [][]state.Column{query.Columns(before)[n:], query.Columns(after)[n:]}
	head := append([]state.Column{{Name: "change", Type: "string"}}, query.Columns(after)[:n]...)
	for s, side := range []string{"was_", "now_"} {
		for _, c := range values[s] {
			c.Name = side + c.Name
			head = append(head, c)
		}
	}
	if _, existed := was.Schema(name); !existed {
		earlier = later
	}
	texts := []query.Texts{earlier.TextsOf(before), later.TextsOf(after)}
	asText := texts[0] != nil && texts[1] != nil && query.WantsText(w)
	changes := replay.Changes
	if asText {
		changes = replay.ScaledChanges
		types := texts[1].Types()
		query.TextFollows(w, slices.Concat([]string{"text"}, types[:n], texts[0].Types()[n:], types[n:]))
	}
	if err := w.Begin(now.Txid(), head); err != nil {
		return err
	}
	for c, err := range changes(ctx, was, now, name) {
		if err != nil {
			return err
		}
		kind := "changed"
		switch {
		case c.Was == nil:
			kind = "added"
		case c.Now == nil:
			kind = "removed"
		}
		row := append([]value.Value{value.StringOf(kind)}, c.Key...)
		for s, side := range [][]value.Value{c.Was, c.Now} {
			if asText && side != nil {
				whole := slices.Concat(c.Key, side)
				texts[s].Convert(whole)
				copy(row[1:], whole[:n])
				side = whole[n:]
			}
			for i := range values[s] {
				if side == nil {
					row = append(row, value.NullValue())
				} else {
					row = append(row, side[i])
				}
			}
		}
		if err := w.Row(row); err != nil {
			return err
		}
	}
	return nil
}
