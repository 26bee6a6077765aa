package pgsource

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// Under follow_schema, a pipeline in SQL adopts a type that has outgrown the declared one. That is a reload, which takes
// a while and replaces the receiver. Until then the session continues with the rows that fit the old type. The stream
// waits briefly at the first that does not, and then suspends the table.

// as returns the type in the terms of a pipeline. An enum gets the name of the declared one.
func (t columnType) as(declared sqltype.Type) sqltype.Type {
	own, builtIn := sqltype.OfOID(t.OID, int32(t.Modifier))
	switch {
	case t.Arrays > 1:
		return sqltype.Opaque(t.Name)
	case t.IsEnum:
		own = sqltype.Enum(declared.Name(), t.Labels)
	case !builtIn:
		own = sqltype.Opaque(t.Kind)
	}
	own.Array = t.Arrays > 0
	return own
}

// adoptionsOf returns those that a table needs.
func adoptionsOf(t receiver.Table, r *relation) (all []receiver.Adoption) {
	for _, name := range declaredColumns(t) {
		declared := t.Types[name]
		is, exists := r.Types[name]
		if !t.Follows || !declared.InSQL || !exists {
			continue
		}
		wanted, actual := declared.Type, is.as(declared.Type)
		// The scale shows in results, so an adopted one also follows the database back.
		rescaled := declared.Adopted && sqltype.SameFamily(actual, wanted) && actual.Scale != wanted.Scale
		if actual.Supersedes(wanted) || rescaled {
			wanted = actual
		}
		if wanted != declared.Type || declared.NotNull && !is.NotNull {
			all = append(all, receiver.Adoption{
				Source: t.Source, Column: name, Type: wanted.Encode(), Nullable: !declared.NotNull || !is.NotNull,
				Ordinary: declared.Ordinary,
			})
		}
	}
	return all
}

// afterAdoption returns a table with the types that it is going to have. r may be nil.
func afterAdoption(t receiver.Table, r *relation) receiver.Table {
	if r == nil || r.Adoptions == nil {
		return t
	}
	t.Types = maps.Clone(t.Types)
	for _, a := range r.Adoptions {
		declared := t.Types[a.Column]
		declared.Type = sqltype.MustDecode(a.Type)
		t.Types[a.Column] = declared
	}
	return t
}

// afterAdoption applies the functions afterAdoption and withoutSwitched to the catalog's tables.
func (cat *catalog) afterAdoption(tables []receiver.Table) (all []receiver.Table) {
	for i, t := range tables {
		all = append(all, withoutSwitched(afterAdoption(t, cat.Tables[i]), cat.Tables[i]))
	}
	return all
}

// mustFit reports whether a value beyond the declared type of a column could reach a view or stop the run.
func mustFit(t receiver.Table, column string) bool {
	return t.Follows && t.Types[column].InSQL && (!t.Types[column].Unread || !t.KeepsUnfit)
}

// outgrown names the columns whose rows have to wait for an adoption. r may be nil.
func outgrown(t receiver.Table, r *relation) (columns []string) {
	if r == nil {
		return nil
	}
	for _, a := range r.Adoptions {
		if mustFit(t, a.Column) && r.Unusable[a.Column] == "" {
			columns = append(columns, a.Column)
		}
	}
	return columns
}

// describeOutgrown says how a column differs from its declaration.
func describeOutgrown(t receiver.Table, r *relation, column string) string {
	declared, is := t.Types[column], r.Types[column]
	switch subject := fmt.Sprintf("column %s of %s", column, t.Name); {
	case afterAdoption(t, r).Types[column] == declared:
		return subject + " can be null in the database"
	case is.IsEnum:
		return subject + " has new labels in the database"
	default:
		return subject + " is " + is.Name + " in the database"
	}
}

// requestAdoptions asks for the types that a table needs, and returns why they have been refused. r may be nil. The caller
// holds s.mu if the session streams.
func (s *session) requestAdoptions(t receiver.Table, r *relation) (refusal error) {
	if s.forked || s.env.Adopter == nil {
		return nil
	}
	delete(s.adopting, t.Source)
	if r != nil && len(r.Adoptions)+len(r.Switches) > 0 {
		s.adopting[t.Source] = slices.Concat(r.Adoptions, r.Switches)
	}
	return s.env.Adopter.Request(t.Source, s.adopting[t.Source])
}

// awaitAdoptions returns once no adoption is under way. One that succeeds ends ctx.
func (s *session) awaitAdoptions(ctx context.Context) {
	isUnderWay := func(t receiver.Table) bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		wanted := s.adopting[t.Source]
		return wanted != nil && s.env.Adopter.Request(t.Source, wanted) == nil
	}
	for slices.ContainsFunc(s.tables, isUnderWay) {
		if delay.Sleep(ctx, 20*time.Millisecond) != nil {
			return
		}
	}
}

// maxAdoptionWait limits how long the stream waits for an adoption, if check_every does not.
const maxAdoptionWait = 20 * time.Second

// checkFit ends the session if the current change has a value that needs a wider type.
func (d *decoder) checkFit(ctx context.Context, r *route) error {
	if len(d.change.New) == 0 {
		return nil
	}
	t := &d.tables[r.table]
	for _, i := range r.notNull {
		if cell := d.change.New[i]; cell.Text == nil && !cell.Unchanged {
			return d.awaitWiderType(ctx, r.table, t.Columns[i])
		}
	}
	for _, i := range r.limited {
		if text := d.change.New[i].Text; text != nil && t.CheckValue(t.Columns[i], text) != nil {
			return d.awaitWiderType(ctx, r.table, t.Columns[i])
		}
	}
	return nil
}

// awaitWiderType gives an adoption the time to end the session, which spares a copy. Otherwise it notes a gap.
func (d *decoder) awaitWiderType(ctx context.Context, table int, column string) error {
	d.mu.Lock()
	err := d.reviewCurrent(ctx)
	d.mu.Unlock()
	if err != nil {
		return err
	}
	waiting, cancel := context.WithTimeout(ctx, min(d.db.Poll, maxAdoptionWait))
	defer cancel()
	d.awaitAdoptions(waiting)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return d.gap(ctx, table, doubtful("a value of its column %s did not fit the declared type", column))
}

// guardLimits sets the columns of a route that checkFit tests.
func (r *route) guardLimits(t receiver.Table, known *tracked, relation *announced) {
	r.notNull, r.limited = nil, nil
	for i, name := range t.Columns {
		if r.cells[i] < 0 || !mustFit(t, name) {
			continue
		}
		declared, sent := t.Types[name], relation.columns[r.cells[i]]
		if declared.NotNull {
			r.notNull = append(r.notNull, i)
		}
		sentType, _ := sqltype.OfOID(sent.Type, sent.Modifier) // it differs from the catalog's if the stream lags
		if sentType.Exceeds(declared.Type) || known.latest.Types[name].as(declared.Type).Exceeds(declared.Type) {
			r.limited = append(r.limited, i)
		}
	}
}
