package sqlsink

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// A deletion must not cascade to a row that another sink writes in the same batch. Inserting that row again would
// restore neither its other columns nor the rows that referred to it. Even a deferred foreign key cascades at once. So
// if a deletion can reach such rows, the sink looks them up before and after it.

// errChildrenFirst says that the transaction must start over in the order childrenFirst.
var errChildrenFirst = errors.New("a deletion cascades to a row that the batch writes")

// findCascades sets member.removes and member.cascades.
func (j *joint) findCascades(ctx context.Context, m *member) (err error) {
	if len(j.members)+len(j.delivered) == 1 && !m.cascadesToItself() {
		return nil
	}
	m.removes = m.rekeys || hasDeletions(m.output)
	if d, ok := m.dialect.(cascading); ok && m.removes {
		ctx, cancel := m.limit(ctx)
		defer cancel()
		m.cascades, err = d.dependents(ctx, j.tx, m.cfg.Table)
	}
	return err
}

// watched is a member whose rows a step must not delete.
type watched struct {
	*member
	present []bool // the result of presentRows before the step
}

// watch looks up the rows that a step could delete although the batch writes them.
func (j *joint) watch(ctx context.Context, st step) (all []watched, _ error) {
	if !st.deletes || len(st.cascades) == 0 && !st.overflows {
		return nil, nil
	}
	for _, m := range slices.Concat(j.members, j.delivered) {
		writesLater := !m.delivered && j.awaits(m.Sink, true)
		inReach := m.hasTableOf(st.member) || writesLater && len(m.shape.parents) > 0
		if m == st.member {
			inReach = writesLater && m.cascadesToItself()
		}
		if len(m.cfg.Key) == 0 || !inReach {
			continue
		}
		lost, err := m.foreignData(ctx, j.tx)
		if err != nil {
			return nil, err
		}
		if writesLater && len(lost) == 0 { // the insert restores everything
			continue
		}
		present, err := m.presentRows(ctx, j.tx)
		if err != nil {
			return nil, err
		}
		if slices.Contains(present, true) {
			all = append(all, watched{m, present})
		}
	}
	return all, nil
}

// checkWatched fails if the current step has deleted a watched row.
func (j *joint) checkWatched(ctx context.Context, all []watched) error {
	for _, w := range all {
		now, err := w.presentRows(ctx, j.tx)
		if err != nil {
			return err
		}
		for i, present := range now {
			if w.present[i] && !present {
				return j.lostRow(w.member)
			}
		}
	}
	return nil
}

// lostRow is the error for a row of writer that the current step has deleted.
func (j *joint) lostRow(writer *member) error {
	m := j.current
	remedy := "make the foreign keys to table " + m.cfg.Table + " ON DELETE NO ACTION DEFERRABLE INITIALLY DEFERRED"
	switch _, defers := m.dialect.(cataloged); {
	case m.hasTableOf(writer) && m.overflows:
		return m.tooManyDeletions()
	case !m.hasTableOf(writer) && defers && j.order != childrenFirst:
		return errChildrenFirst
	}
	return configError(remedy+", and start again",
		"a deletion by sink %s in table %s would remove a row of table %s that sink %s writes in the same batch, "+
			"and lose its other columns or the rows that refer to it", m.cfg.Sink, m.cfg.Table, writer.cfg.Table, writer.cfg.Sink)
}

// presentRows reports for each of writtenKeys whether the table has its row. It returns nothing if the table cannot hold
// one of the keys: that record is then refused, and nothing of this transaction commits.
func (m *member) presentRows(ctx context.Context, tx *transaction) (present []bool, _ error) {
	const lookup = "tridentd_lookup"
	if err := tx.exec(ctx, "SAVEPOINT "+lookup); err != nil {
		return nil, err
	}
	query := m.dialect.(keyed).storedKeys(&m.cfg, m.shape.columns, m.cfg.Table)
	invalid := false
	err := m.writtenKeys(func(keys string) error {
		ctx, cancel := m.limit(ctx)
		defer cancel()
		stored, err := sqldb.Texts(tx.QueryContext(ctx, query, keys))
		for _, key := range stored {
			present = append(present, key[0] != '!')
		}
		invalid = m.refuses(err)
		return err
	})
	if invalid {
		return nil, m.undo(ctx, tx, lookup, err)
	}
	if err != nil {
		return nil, err
	}
	return present, tx.exec(ctx, "RELEASE SAVEPOINT "+lookup)
}

// checkReusedValues is called if a member's rows were accepted only in the order deletesFirst, which means that they
// reuse unique values of deleted rows. It fails if those deletions can cascade to rows that refer to such values.
func (j *joint) checkReusedValues(ctx context.Context, m *member) error {
	d, ok := m.dialect.(cascading)
	if !ok {
		return nil
	}
	ctx, cancel := m.limit(ctx)
	defer cancel()
	tables, err := d.valueDependents(ctx, j.tx, &m.cfg)
	if err != nil || len(tables) == 0 {
		return err
	}
	return configError("make that foreign key ON DELETE NO ACTION DEFERRABLE INITIALLY DEFERRED, and start again",
		"a row of table %s takes a unique value from a deleted row, and the deletion would cascade to the rows of table %s "+
			"that refer to the value", m.cfg.Table, strings.Join(tables, ", "))
}
