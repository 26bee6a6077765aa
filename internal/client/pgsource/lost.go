package pgsource

import (
	"context"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// Under follow_schema, a column that no view or sink reads may change or go. It is then lost: records have null for it,
// and the table's state tells ad hoc readers so. The table is not suspended. Its next copy brings the column back.

// mayLose reports whether a column can be lost.
func mayLose(t receiver.Table, column string) bool { return t.Follows && t.Types[column].Unread }

// losesInPlace reports whether a column can be lost without a copy. A row without a key is found by all its values, and
// the copy of a table that no view reads disturbs none.
func losesInPlace(t receiver.Table, column string) bool {
	return mayLose(t, column) && len(t.Key) > 0 && !t.Unread
}

// setAside moves the columns that cannot be read, and need not be, to r.Unusable.
func (r *relation) setAside(t receiver.Table) {
	r.Unusable = map[string]string{}
	for _, name := range t.Columns {
		switch c, exists := r.Columns[name]; {
		case !mayLose(t, name):
			continue
		case !exists:
			r.Unusable[name] = "the database's table has no such column"
		case c.Generated != "":
			r.Unusable[name] = "it is generated in the database"
		case fieldsMisfit(t, name, r.Types[name]) != "":
			r.Unusable[name] = "its declared type " + fieldsMisfit(t, name, r.Types[name])
		case misfitOf(t, name, r.Types[name]) != "":
			r.Unusable[name] = "it is " + r.Types[name].Name + " in the database"
		default:
			continue
		}
		delete(r.Columns, name)
		delete(r.Types, name)
	}
}

// selectList returns the declared columns for a query, with null for the unusable ones.
func (r *relation) selectList(t receiver.Table) string {
	return join(t.Columns, func(name string) string {
		if r.Unusable[name] != "" {
			return "NULL"
		}
		return sqldb.QuoteColumn(name)
	})
}

// lossWarnings describes some lost columns.
func lossWarnings(t receiver.Table, lost map[string]string) (all []warning) {
	for _, name := range slices.Sorted(maps.Keys(lost)) {
		all = append(all, warning{
			text:   "ad hoc queries cannot read column " + name + " of " + t.Source + ": " + lost[name],
			remedy: receiver.RemedyLost(t.Source),
		})
	}
	return all
}

// noteColumn notes a gap in the values of one column. The session must then end.
func (t *tracked) noteColumn(table receiver.Table, column string, g gap) {
	if !losesInPlace(table, column) || len(t.Ranges) > 0 && t.Ranges[0].Column == column {
		t.note(g)
		return
	}
	t.lose(column, g.cause)
}

func (t *tracked) lose(column, cause string) {
	if t.Lost == nil {
		t.Lost = map[string]string{}
	}
	t.Lost[column] = cause
}

// noteLosses notes the columns that have been lost since the last check, and reports whether there are any. It notes a
// gap if one needs a copy. It removes all lost columns from now.
func (t *tracked) noteLosses(ctx context.Context, c *conn, table receiver.Table, now *relation) (more bool, _ error) {
	before := len(t.Lost)
	for _, name := range table.Columns {
		switch unusable, wasLost := now.Unusable[name], t.Lost[name] != ""; {
		case wasLost && unusable == "" && !losesInPlace(table, name):
			t.note(doubtful("its column %s could not be read for a while", name))
		case wasLost:
		case unusable != "" && losesInPlace(table, name):
			t.noteColumn(table, name, doubtful("%s", unusable))
		case unusable != "":
			t.note(doubtful("its column %s can no longer be read", name))
		case losesInPlace(table, name) && t.Seen.OID == now.OID:
			g, err := typeGap(ctx, c, name, t.Seen.Columns[name].Type, now.Columns[name].Type)
			if err != nil {
				return false, err
			}
			if columnGap(name, t.Seen, now).or(g).cause != "" {
				t.noteColumn(table, name, doubtful("its values may have been changed by ALTER TABLE or ALTER TYPE"))
			}
		}
	}
	for _, g := range table.Generated {
		switch cause := now.Unusable[g.Name]; {
		case cause != "":
			t.lose(g.Name, cause)
		case t.Lost[g.Name] != "": // only a copy takes a loss back
			t.note(doubtful("its column %s could not be read for a while", g.Name))
		}
	}
	maps.DeleteFunc(now.Columns, func(name string, _ column) bool { return t.Lost[name] != "" })
	return len(t.Lost) > before, nil
}

// announceLosses appends a record for each table that has lost columns. It precedes the session's first checkpoint, so no
// batch has a null of such a column without it.
func (s *session) announceLosses(ctx context.Context) error {
	for table, t := range s.tables {
		known := s.state.Tables[t.Source]
		if known == nil || len(known.Lost) == 0 || known.openRange() != nil || t.Range != nil {
			continue
		}
		s.warnOnce(lossWarnings(t, known.Lost))
		if err := s.in.Append(ctx, table, t.LossRecord(known.Lost)); err != nil {
			return err
		}
	}
	return nil
}
