package sql

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// A table can replace a row in one seek only by a unique key without nulls. If the plan of a sink into a database shows
// no such key, its query is bound again with steps that add one, or that check the user's. Those steps are part of the
// query, so delivery, edits and holds need to know nothing of them. All other sinks keep their plans.

// planWithKey is script.plan, and gives a sink the key that it lacks.
func (s *script) planWithKey(q *query, chosen []plan.QueryPlan) error {
	outlived := len(s.outlived)
	if err := s.plan(q, chosen); err != nil || !q.sink || q.root == nil {
		return err
	}
	key := q.missingKey()
	if key == nil {
		return nil
	}
	s.outlived = s.outlived[:outlived]
	delete(s.withCopies, q.Name)
	delete(s.ages, q.Name)
	*q = query{Query: q.Query, sink: true, madeKey: []string{sqlquery.AddedKey}}
	if _, isChecked := key.(sqlquery.CheckedKey); isChecked {
		_, q.madeKey, _ = q.keyOptions()
	}

	bound, mistakes := q.BindWithKey(key)
	for _, m := range mistakes {
		s.Add(s.pos(m.Offset), m.Hint, "%s", m.Msg)
	}
	q.Bound = bound
	q.ForKeys = nil
	if bound == nil {
		return nil
	}
	return s.plan(q, chosen)
}

// missingKey returns what a planned sink needs to upsert into a database. It returns nil if the sink needs nothing, does
// not do that, or has a mistake in its key.
func (q *query) missingKey() sqlquery.SinkKey {
	connector, written, upserts := q.keyOptions()
	if !upserts || connector != "postgres" && connector != "sqlite" {
		return nil
	}
	names := q.columnNames()
	if slices.Equal(written, []string{sqlquery.AddedKey}) && !slices.Contains(names, sqlquery.AddedKey) {
		return q.keyToAdd()
	}
	if q.root.AppendOnly() {
		return nil
	}
	if _, mistake := q.provenKey(connector, written); mistake == nil {
		return nil
	}
	if written == nil {
		return q.keyToAdd()
	}
	var key sqlquery.CheckedKey
	for _, name := range written {
		key = append(key, slices.Index(names, name))
	}
	if slices.Contains(key, -1) || q.checkNullsOfKey(connector, written, q.Bound.Columns) != nil {
		return nil
	}
	return key
}

// keyOptions reads the options that the plan of a sink depends on. They are checked later, with all settings.
func (q *query) keyOptions() (connector string, key []string, upserts bool) {
	key = q.Key
	upserts = true
	for _, o := range q.Options {
		switch {
		case o.Name() == "connector":
			connector = o.Values[0].Text
		case o.Path[0] == "changes":
			upserts = o.Name() == "changes" && o.Values[0].Text == "upsert"
		case o.Name() == "key":
			key = nil
			for _, v := range o.Values {
				key = append(key, splitNames(v.Text)...)
			}
		}
	}
	return connector, key, upserts
}

// keyToAdd prefers the columns that are known to identify a row, because a change to the others is then an update.
func (q *query) keyToAdd() sqlquery.SinkKey {
	var all []int
	for i := range q.Bound.Columns {
		all = append(all, i)
	}
	if key, ok := lower.WholeKeyAmong(q.root, all); ok {
		return sqlquery.DigestKey(key)
	}
	if root := q.planForKeys(); root != nil {
		if key, ok := lower.WholeKeyAmong(root, all); ok {
			return sqlquery.DigestKey(key)
		}
	}
	return sqlquery.NumberedKey{}
}

// checkOwnTable refuses a second sink with an added key in one table, because unrelated rows can have the same digest.
// The digest omits the sink's name, since renaming a sink would then double its rows. If the table is spelled in two
// ways, package sqlsink refuses the sink when it connects.
func (s *script) checkOwnTable(q *query) {
	if !q.addsKey() {
		return
	}
	for _, other := range s.queries {
		if other.At < q.At && other.addsKey() && maps.Equal(q.tableOptions(), other.tableOptions()) {
			s.Add(s.pos(q.At), "combine their queries in one sink with UNION ALL, or give each its own table",
				"sinks %s and %s write one table with the key %s, so they would overwrite each other's rows",
				other.Name, q.Name, sqlquery.AddedKey)
			return
		}
	}
}

func (q *query) addsKey() bool { return slices.Equal(q.madeKey, []string{sqlquery.AddedKey}) }

// tableOptions returns the options that say which table a sink writes.
func (q *query) tableOptions() map[string]string {
	options := map[string]string{"table": q.Name}
	for _, o := range q.Options {
		if slices.Contains([]string{"connector", "url", "path", "table"}, o.Name()) {
			options[o.Name()] = o.Values[0].Text
		}
	}
	return options
}
