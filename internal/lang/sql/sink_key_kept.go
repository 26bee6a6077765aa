package sql

import (
	"slices"

	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// After a change of the database, a sink keeps its key as if its option key named it. See plan.SinkKey.

// keyToKeep returns the former key of a sink that is not planned yet. It returns nil if the sink would get that key
// anyway, or cannot have it.
func (s *script) keyToKeep(q *query) []string {
	former, known := s.formerKeys[q.Name]
	if !q.sink || !known || former.Destination != q.destination() {
		return nil
	}
	connector, written, upserts := q.keyOptions()
	available := q.columnNames()
	if q.upsertsIntoDatabase() {
		available = append(available, sqlquery.AddedKey)
	}
	isLost := func(column string) bool { return !slices.Contains(available, column) }
	if written != nil || !upserts || slices.ContainsFunc(former.Columns, isLost) {
		return nil
	}
	if q.checkNullsOfKey(connector, former.Columns, q.Bound.Columns) != nil {
		return nil
	}
	root, err := s.planTree(q.Bound.Root, q.Bound.IDs.Fork(), s.hintsFor(q.Bound.Root))
	if err != nil || root.AppendOnly() {
		return nil
	}
	fresh := &query{Query: q.Query, sink: true, root: root}
	derived, mistake := fresh.keyInPlan(connector, nil)
	if mistake != nil {
		derived = []string{sqlquery.AddedKey}
	}
	if slices.Equal(derived, former.Columns) {
		return nil
	}
	return former.Columns
}

// keepsNullableKey reports whether a column of the kept key can be null. Such a row must hold the sink. It must not
// become a bad record, as it does if the user has named the key, because a policy could then skip it.
func (q *query) keepsNullableKey() bool {
	return slices.ContainsFunc(q.Bound.Columns, func(c sqlquery.Column) bool {
		return !c.NotNull && slices.Contains(q.keptKey, c.Name)
	})
}

// destination returns plan.SinkKey.Destination.
func (q *query) destination() string {
	text, _, _ := q.keyOptions()
	for _, o := range q.Options {
		if slices.Contains(destinationOptions, o.Name()) {
			text += " " + o.Values[0].Text
		}
	}
	return text
}

// defineKeys sets the SinkKeys and the KeptKeys of a definition.
func (s *script) defineKeys(d *plan.Definition) {
	d.SinkKeys = plan.SinkKeys{}
	kept := plan.SinkKeys{}
	for _, q := range s.queries {
		if _, written, _ := q.keyOptions(); q.usedKey == nil || written != nil && q.keptKey == nil {
			continue
		}
		d.SinkKeys[q.Name] = plan.SinkKey{Destination: q.destination(), Columns: q.usedKey}
		if q.keptKey != nil {
			kept[q.Name] = d.SinkKeys[q.Name]
		}
	}
	for _, name := range s.omittedSinks() {
		if former, known := s.formerKeys[name]; known {
			d.SinkKeys[name] = former
			kept[name] = former
		}
	}
	if len(kept) > 0 {
		d.KeptKeys = kept
	}
}
