package pgsource

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

// This file matches the relations that the stream describes with our tables.

// findRoutes finds the tables that a relation belongs to. An unknown one may be a new partition.
func (d *decoder) findRoutes(ctx context.Context, oid uint32, relation *announced) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mayBeNewPartition(oid) {
		if err := d.reviewCurrent(ctx); err != nil {
			return err
		}
	}
	for table, t := range d.tables {
		if d.isSuspended(t) {
			continue
		}
		known, err := d.known(table)
		if err != nil {
			return err
		}
		if known.Seen.part(oid) != nil {
			relation.routes = append(relation.routes, newRoute(table, t, known, relation))
		}
	}
	relation.routed = true
	return nil
}

// mayBeNewPartition reports whether a relation is unknown, and a table has partitions. The caller holds d.mu.
func (d *decoder) mayBeNewPartition(oid uint32) (may bool) {
	for _, known := range d.state.Tables { // order: a disjunction
		if known.Seen.part(oid) != nil {
			return false
		}
		may = may || known.Seen.Kind == partitionedTable
	}
	return may
}

// reviewCurrent reviews a catalog that includes the current transaction. The caller holds d.mu.
func (d *decoder) reviewCurrent(ctx context.Context) error {
	if err := d.awaitVisible(ctx); err != nil {
		return err
	}
	_, err := d.review(ctx)
	return err
}

// awaitVisible waits until queries see the current transaction. Its commit is in the log a moment earlier, or much
// earlier if it waits for a standby. The caller holds d.mu.
func (d *decoder) awaitVisible(ctx context.Context) error {
	running := fmt.Sprintf("SELECT 1 FROM pg_locks WHERE locktype = 'transactionid' AND mode = 'ExclusiveLock' AND transactionid = '%d'", d.xid)
	for {
		row, err := d.control.row(ctx, "wait for a transaction", running)
		if err != nil || row == nil {
			return err
		}
		if delay.Sleep(ctx, 10*time.Millisecond) != nil {
			return context.Cause(ctx)
		}
	}
}

func newRoute(table int, t receiver.Table, known *tracked, relation *announced) route {
	r := route{table: table, point: known.Point, readsFields: readsFields(t)}
	var identity []string
	for _, c := range relation.columns {
		if c.Key {
			identity = append(identity, c.Name)
		}
	}
	if !relation.full && (len(identity) == 0 || !sameSet(identity, t.Key)) {
		r.mismatch = "rows were changed while it had another replica identity"
	}
	for _, name := range t.Columns {
		at := slices.IndexFunc(relation.columns, func(c pgoutput.Column) bool { return c.Name == name })
		if known.Lost[name] != "" {
			at = -1
		} else if at < 0 && !losesInPlace(t, name) {
			r.mismatch = "rows were changed while it had no column " + name
		}
		r.cells = append(r.cells, at)
		r.keys = append(r.keys, len(t.Key) == 0 || slices.Contains(t.Key, name))
	}
	return r
}

// admit compares a relation with the table's definition, before the first of its changes is taken. So no row is read
// by a declared type that has ceased to match, and a type that the column had only between two checks is noticed.
func (d *decoder) admit(ctx context.Context, r *route, relation *announced) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	known, err := d.known(r.table)
	if err != nil {
		return err
	}
	differs := func(cell int) bool {
		if cell < 0 {
			return false
		}
		sent := relation.columns[cell]
		seen := known.Seen.Columns[sent.Name]
		return sent.Type != seen.Type || sent.Modifier != seen.Modifier
	}
	table := d.tables[r.table]
	isNew := func(c pgoutput.Column) bool { return !slices.Contains(known.latest.AllColumns, c.Name) }
	widensWholeRows := table.ReadWhole != nil && slices.ContainsFunc(relation.columns, isNew)
	if widensWholeRows || slices.ContainsFunc(r.cells, differs) {
		if err := d.reviewCurrent(ctx); err != nil {
			return err
		}
	}
	for i, cell := range r.cells {
		if known.Lost[table.Columns[i]] != "" {
			continue
		}
		if cell < 0 {
			known.noteColumn(table, table.Columns[i], doubtful("rows were changed while the database's table had no such column"))
			return d.settle(ctx)
		}
		sent := relation.columns[cell]
		g, err := typeGap(ctx, d.control, sent.Name, sent.Type, known.Seen.Columns[sent.Name].Type)
		if err != nil {
			return err
		}
		if g.cause != "" {
			known.noteColumn(table, sent.Name, g)
			return d.settle(ctx)
		}
		if t := known.latest.Types[sent.Name]; t.Nested.hasEnum() {
			r.enums = append(r.enums, enumColumn{
				name: sent.Name, cell: cell, oid: known.Seen.Columns[sent.Name].Type, types: t.Nested, valid: map[usedLabel]bool{},
			})
		}
	}
	if r.splits, err = newSplits(table, known); err != nil {
		return err
	}
	r.guardLimits(table, known, relation)
	r.admitted = true
	if known.noteRows(d.message.OID, relation.full) {
		return d.save(ctx)
	}
	return nil
}
