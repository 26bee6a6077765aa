package sql

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// A table can replace a row in one seek only by a unique key without nulls. If the plan of a sink into a database shows
// no such key, its query is bound again with steps that add one, or that check the user's. Those steps are part of the
// query, so delivery and edits need to know nothing of them. The key of a Kafka sink is checked in the same way.

// planWithKey is script.plan, and gives a sink the key that it lacks. An unchanged sink keeps the key of its stored
// plan.
func (s *script) planWithKey(q *query, chosen []plan.QueryPlan) error {
	q.keptKey = s.keyToKeep(q)
	if !q.canCheckKey() {
		return s.plan(q, chosen)
	}
	withStoredKey := s.withStoredKey(q)
	i := slices.IndexFunc(chosen, func(stored plan.QueryPlan) bool {
		h, ok := withStoredKey(stored)
		return ok && h.Matches(stored)
	})
	if i >= 0 {
		return s.planWithGivenKey(q, algebra.StoredSinkKey(chosen[i].Plan), chosen)
	}
	err := s.planWithDerivedKey(q, chosen)
	q.history.WithStoredKey = withStoredKey
	return err
}

// withStoredKey returns plan.QueryHistory.WithStoredKey.
func (s *script) withStoredKey(q *query) func(plan.QueryPlan) (plan.QueryHistory, bool) {
	names := q.columnNames()
	_, written, _ := q.keyOptions()
	return func(stored plan.QueryPlan) (plan.QueryHistory, bool) {
		if stored.Name != q.Name {
			return plan.QueryHistory{}, false
		}
		key := algebra.StoredSinkKey(stored.Plan)
		if key == nil || !keyFits(key, names, written) {
			return plan.QueryHistory{}, false
		}
		return s.historyWithKey(q, key)
	}
}

// historyWithKey returns the history that a sink would have with a key. ok is false if it cannot have that key.
func (s *script) historyWithKey(q *query, key *algebra.SinkKey) (_ plan.QueryHistory, ok bool) {
	s.rebinding.Lock()
	defer s.rebinding.Unlock()
	keyed := *q.Query
	keyed.Bound, _ = q.BindWithKey(key)
	if keyed.Bound == nil {
		return plan.QueryHistory{}, false
	}
	return s.historyOf(&query{Query: &keyed, sink: true}), true
}

// keyFits reports whether a stored key agrees with the names of a sink's columns, and with the key that the user has
// written for it.
func keyFits(key *algebra.SinkKey, names, written []string) bool {
	var columns []string
	for _, i := range key.Columns {
		if i >= len(names) {
			return false
		}
		columns = append(columns, names[i])
	}
	if key.Kind == algebra.CheckedKey {
		return slices.Equal(written, columns)
	}
	return slices.Equal(written, []string{sqlquery.AddedKey}) || written == nil && !key.Optional
}

// planWithDerivedKey plans a sink to see whether it lacks a key. If so, it plans it again with one.
func (s *script) planWithDerivedKey(q *query, chosen []plan.QueryPlan) error {
	outlived := len(s.outlived)
	if err := s.plan(q, chosen); err != nil || q.root == nil {
		return err
	}
	key := q.missingKey()
	if key == nil {
		return nil
	}
	s.outlived = s.outlived[:outlived]
	return s.planWithGivenKey(q, key, chosen)
}

func (s *script) planWithGivenKey(q *query, key *algebra.SinkKey, chosen []plan.QueryPlan) error {
	*q = query{Query: q.Query, sink: true, sinkKey: key, keptKey: q.keptKey, madeKey: []string{sqlquery.AddedKey}}
	if q.checksKey() {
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

func (q *query) checksKey() bool { return q.sinkKey != nil && q.sinkKey.Kind == algebra.CheckedKey }

// canCheckKey reports whether a sink may have a key that its plan does not prove.
func (q *query) canCheckKey() bool {
	return q.upsertsIntoDatabase() || q.namesKeyOfTopic() || q.keptKey != nil
}

// namesKeyOfTopic reports whether a sink upserts into Kafka by a key of the user's. No key is added for a topic.
func (q *query) namesKeyOfTopic() bool {
	if !q.sink {
		return false
	}
	connector, key, upserts := q.keyOptions()
	return upserts && connector == "kafka" && key != nil && !slices.Equal(key, []string{sqlquery.AddedKey})
}

func (q *query) upsertsIntoDatabase() bool {
	if !q.sink {
		return false
	}
	connector, _, upserts := q.keyOptions()
	return upserts && slices.Contains([]string{"postgres", "sqlite", "iceberg"}, connector)
}

// missingKey returns what a planned sink needs to upsert into a database. It returns nil if the sink needs nothing, or
// has a mistake in its key.
func (q *query) missingKey() *algebra.SinkKey {
	connector, written, _ := q.keyOptions()
	names := q.columnNames()
	if slices.Equal(written, []string{sqlquery.AddedKey}) && !slices.Contains(names, sqlquery.AddedKey) {
		key := q.keyToAdd()
		key.Optional = !q.lacksKey(connector, nil)
		return key
	}
	if !q.lacksKey(connector, written) && !q.keepsNullableKey() {
		return nil
	}
	if written == nil {
		return q.keyToAdd()
	}
	var columns []int
	for _, name := range written {
		columns = append(columns, slices.Index(names, name))
	}
	if slices.Contains(columns, -1) || q.checkNullsOfKey(connector, written, q.Bound.Columns) != nil {
		return nil
	}
	return &algebra.SinkKey{Kind: algebra.CheckedKey, Columns: columns}
}

// lacksKey reports whether the rows of a sink can change, and its plan does not prove a key for them.
func (q *query) lacksKey(connector string, written []string) bool {
	if q.root.AppendOnly() {
		return false
	}
	_, mistake := q.keyInPlan(connector, written)
	return mistake != nil
}

// keyOptions reads the options that the plan of a sink depends on. They are checked later, with all settings.
func (q *query) keyOptions() (connector string, key []string, upserts bool) {
	key = q.Key
	if q.keptKey != nil {
		key = q.keptKey
	}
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
func (q *query) keyToAdd() *algebra.SinkKey {
	var all []int
	for i := range q.Bound.Columns {
		all = append(all, i)
	}
	if key, ok := lower.WholeKeyAmong(q.root, all); ok {
		return &algebra.SinkKey{Kind: algebra.DigestKey, Columns: key}
	}
	if root := q.planForKeys(); root != nil {
		if key, ok := lower.WholeKeyAmong(root, all); ok {
			return &algebra.SinkKey{Kind: algebra.DigestKey, Columns: key}
		}
	}
	return &algebra.SinkKey{Kind: algebra.NumberedKey}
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
		if slices.Contains([]string{"connector", "url", "path", "catalog", "warehouse", "table"}, o.Name()) {
			options[o.Name()] = o.Values[0].Text
		}
	}
	return options
}
