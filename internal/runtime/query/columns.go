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
)

// This file refuses the reads of declared columns whose values a table does not have.

// Unstored returns the columns that store = 'used' has left out of a table, in their order.
func (t *Table) Unstored() []plan.UnstoredColumn {
	return t.answers.plan.Following.Unstored[t.Schema.Name]
}

// CheckStored fails if one of some columns is among Unstored.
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
	return t.checkReading(ctx, func(column string) bool {
		return slices.ContainsFunc(t.SQL, func(c plan.SQLColumn) bool { return c.Name == column })
	})
}

// CheckColumns is Check for a reader of some columns.
func (t *Table) CheckColumns(ctx context.Context, columns []string) error {
	return t.checkReading(ctx, func(column string) bool { return slices.Contains(columns, column) })
}

func (t *Table) checkReading(ctx context.Context, reads func(column string) bool) error {
	sources := t.answers.plan.Sources
	i := slices.IndexFunc(sources, func(s *plan.Source) bool { return s.Received != nil && s.Received.State == t.Schema.Name })
	if err := t.checkRows(ctx); err != nil || i < 0 || !sources[i].Received.Table.Follows {
		return err
	}
	lost, err := replica.Lost(ctx, t.snap.Get, sources[i].Received)
	for _, l := range lost {
		if reads(l.Column) {
			return phrase.NewError(batch.Permanent, batch.CodeColumnMissing, "query",
				pgerror.Errorf(pgerror.UndefinedColumn, "column %s of %s cannot be read: %s", l.Column, t.Schema.Name, l.Cause),
				receiver.RemedyLost(t.Schema.Name))
		}
	}
	return err
}
