package sql

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/plan"
)

// Finish implements pipeline.Computation.
func (s *script) Finish() {
	s.binder.Optimize()
	s.listStates()
	s.reportStreams()
	s.reportQueries()
	s.reportStatements()
	s.checkStateNames()
}

// reportStatements adds what reading the statements has found to what validate reports.
func (s *script) reportStatements() {
	report := &s.binder.Report
	for _, kind := range slices.Sorted(maps.Keys(s.content.Skipped)) {
		report.Skipped = append(report.Skipped, plan.Remark{What: kind, Says: strconv.Itoa(s.content.Skipped[kind])})
	}
	for _, text := range s.content.Warnings {
		s.binder.Warn("%s", text)
	}
}

// checkStateNames refuses a table or a view that has the name of an operator's state. The states of a table audit, for
// example, include audit.log, which is also the name of a table log in a schema audit.
func (s *script) checkStateNames() {
	owners := map[string]int{}
	for _, x := range s.binder.Stages.Operators {
		for _, schema := range stored.Of(x).All() {
			owners[schema.Name]++
		}
	}
	check := func(name string, at int, isStored bool) {
		n, _ := relname.Parse(name)
		if isStored && owners[name] > 1 || !isStored && owners[name] > 0 {
			s.Add(s.pos(at), "declare one of them under another name",
				"%s is also the name of a state that %s needs", name, n.Schema)
		}
	}
	for _, t := range s.content.Tables {
		check(t.Name, t.At, t.Changes())
	}
	for _, v := range s.content.Views {
		check(v.Name, v.At, s.onRead[v.Name] == "")
	}
}

// reportStreams adds the tables and the changes of sinks to what validate reports.
func (s *script) reportStreams() {
	b := s.binder
	for _, d := range b.Decl.Sinks {
		b.Report.SinkStates[d.Name] = nil
	}
	for _, d := range s.dedups {
		for _, cause := range b.OperatorCauses(d.operator) {
			b.DependsOnBatches(d.label(), cause)
		}
	}
	for _, stream := range s.streams {
		var causes []string
		if q := stream.query; q != nil {
			b.Report.SinkStates[q.Name] = b.StatesFor(stream.operator)
			for _, x := range q.target.Changes.Hidden {
				causes = append(causes, pipeline.BatchFunctions(x.Parsed)...)
			}
		}
		for _, cause := range append(causes, b.OperatorCauses(stream.operator)...) {
			b.DependsOnBatches(stream.label, cause)
		}
	}
}

// reportQueries adds the queries to what validate reports. Operators that go by event time or by the clock are the only
// ones whose results can differ from PostgreSQL's.
func (s *script) reportQueries() {
	s.noteCollations()
	for _, q := range s.queries {
		kind, operators := "append-only", s.operatorsOf(q)
		if !q.root.AppendOnly() {
			kind = "updating, " + q.keyText()
		}
		if q.result.Forgets > 0 && q.result.Forgets != plan.UnlimitedRetention {
			kind += ", and the store keeps each for " + plan.AfterClosing(q.result.Forgets)
		}
		s.binder.Report.Streams = append(s.binder.Report.Streams, plan.Remark{What: q.Name, Says: kind})
		s.warnOfLostZeros(q)
		s.refuseMergedKeys(q)
		if clockReads.Finds(q.root) {
			s.binder.DependsOnBatches(q.label(), "its rows are those for the timestamp of the last batch")
		}
		s.noteOrderOfText(q)
		s.noteTextUses(q)
		for _, op := range operators {
			if _, shared := op.(*rel.JoinIndex); q.sink && !shared { // refilling an index changes no result
				s.binder.Report.SinkStates[q.Name] = append(s.binder.Report.SinkStates[q.Name], s.binder.StatesFor(op)...)
			}
			for _, cause := range s.batchCauses(op) {
				s.binder.Report.BatchDependent = append(s.binder.Report.BatchDependent, plan.Remark{What: q.label(), Says: cause})
			}
		}
	}
}

// noteCollations notes the collations of each table with its source, for a comparison with those of its database.
func (s *script) noteCollations() {
	byTable := map[string]*receiver.Collations{}
	for _, t := range s.content.Tables {
		declared := &receiver.Collations{Default: s.content.Locale.Collation, Columns: map[string]string{}}
		for _, c := range slices.Concat(t.Columns, t.ComputedColumns) {
			if sqlfunc.IsCollatable(c.Type) {
				declared.Columns[c.Name] = s.content.Locale.Declared(sqlfunc.Value{Type: c.Type}, c.Collation).Collation.Name
			}
		}
		byTable[t.Name] = declared
	}
	for _, d := range s.binder.Decl.Sources {
		d.Collations = byTable[d.Name]
	}
}

// noteOrderOfText notes a query that orders texts with the sources that it reads, for a comparison with their collations.
func (s *script) noteOrderOfText(q *query) {
	if !q.Bound.OrdersText {
		return
	}
	read := algebra.ReadColumns(q.root)
	for _, d := range s.binder.Decl.Sources {
		if _, isRead := read[d.Name]; isRead {
			d.OrderedBy = append(d.OrderedBy, q.label())
		}
	}
}

// refuseMergedKeys refuses a Redis sink that appends by a jsonb. Its fields have the content of the document, which the
// readers of existing hashes rely on.
func (s *script) refuseMergedKeys(q *query) {
	if !q.sink || q.target.Connector != "redis" || q.target.Output().Upsert {
		return
	}
	key := q.target.Settings.Get("key").Texts()
	if len(key) == 1 && q.target.SQLTypes[key[0]] == sqlfunc.JSONB {
		hint := "cast it to text to keep them apart, or take its content with " + key[0] + " #>> '{}'"
		s.binder.Add(q.target.Settings.Get("key").At, hint, `%s would have one entry for the keys 1 and "1", because %s is a jsonb`,
			q.label(), key[0])
	}
}

// warnOfLostZeros warns if the results of a query depend on the trailing zeros that a column of type numeric drops.
func (s *script) warnOfLostZeros(q *query) {
	if !assumedScales.Finds(q.root) {
		return
	}
	for _, t := range s.content.Tables {
		for _, column := range t.Columns {
			if column.Type == sqlfunc.Numeric && q.reads(t.Name, column.Name) {
				s.binder.Warn("%s can differ from PostgreSQL in the text of a number or in the last digits of a quotient, because "+
					"%s.%s drops trailing zeros; declare its scale, as in numeric(12,2)", q.label(), t.Name,
					column.Name)
			}
		}
	}
}

// keyText says what identifies the results.
func (q *query) keyText() string {
	if q.madeKey != nil {
		return "keyed by (" + strings.Join(q.madeKey, ", ") + ")"
	}
	var all []int
	for i := range q.Bound.Columns {
		all = append(all, i)
	}
	key, ok := lower.KeyAmong(q.root, all)
	if !ok {
		if root := q.planForKeys(); root != nil {
			key, ok = lower.KeyAmong(root, all)
		}
	}
	switch {
	case q.root.Unique():
		return "a single row"
	case !ok:
		return "without a key"
	}
	var names []string
	for _, i := range key {
		names = append(names, q.Bound.Columns[i].Name)
	}
	return "keyed by (" + strings.Join(names, ", ") + ")"
}
