package query

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// This file refuses the reads of declared columns whose values a table does not have.

// Unstored returns the columns that store = 'used' has left out of a table, in their order.
func (t *Table) Unstored() []plan.UnstoredColumn {
	return t.answers.plan.Following.Unstored[t.Schema.Name]
}

// CheckStored returns an error if any of the given columns is not stored. See Unstored.
func (t *Table) CheckStored(columns []string) error {
	for _, c := range t.Unstored() {
		if slices.Contains(columns, c.Name) {
			cause := pgerror.Errorf(pgerror.UndefinedColumn,
				"column %s of %s is not stored, because no view or sink reads it", c.Name, t.Schema.Name)
			return batch.NewError(batch.Permanent, batch.CodeConfiguration, "query", cause, plan.RemedyStoreAll)
		}
	}
	return nil
}

// Check returns the error that a reader of whole rows gets instead of them, or nil.
func (t *Table) Check(ctx context.Context) error {
	return t.checkReading(ctx, allColumnsOf(t.snap, t.Schema.Name))
}

// allColumnsOf returns a function that reports whether a stored state has a column.
func allColumnsOf(snap *pebblestate.Snapshot, name string) func(column string) bool {
	return func(column string) bool {
		schema, _ := snap.Schema(name)
		return slices.ContainsFunc(Columns(schema), func(c state.Column) bool { return c.Name == column })
	}
}

// CheckColumns is Check for a reader of some columns.
func (t *Table) CheckColumns(ctx context.Context, columns []string) error {
	return t.checkReading(ctx, func(column string) bool { return slices.Contains(columns, column) })
}

func (t *Table) checkReading(ctx context.Context, reads func(column string) bool) error {
	if err := t.checkRows(ctx); err != nil {
		return err
	}
	return t.answers.checkLost(ctx, t.snap, t.Schema.Name, reads)
}

// checkLost refuses the columns of a table that its database no longer delivers.
func (a *Answers) checkLost(ctx context.Context, snap *pebblestate.Snapshot, table string, reads func(column string) bool) error {
	i := slices.IndexFunc(a.replicas, func(r *replicated) bool { return r.State == table && r.Table.Follows })
	if i < 0 {
		return nil
	}
	lost, err := replica.Lost(ctx, snap.Get, a.replicas[i].Received)
	for _, l := range lost {
		if reads(l.Column) {
			return phrase.NewError(batch.Permanent, batch.CodeColumnMissing, "query",
				pgerror.Errorf(pgerror.UndefinedColumn, "column %s of %s cannot be read: %s", l.Column, table, l.Cause),
				receiver.RemedyLost(table))
		}
	}
	return err
}
