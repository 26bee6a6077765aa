package pgsource

import (
	"context"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// This file reports why readers can get other rows from the pipeline than from the database. The run logs each cause
// once, and its status has the cause for as long as that lasts.

// differences are the current warnings of a session.
type differences struct {
	ofLocale, ofCollations, ofTables []warning
}

// comparison is the result of comparing some settings of the database with the pipeline's.
type comparison struct {
	warnings    []warning
	differences []receiver.Difference
}

// add notes a difference, and warns of it unless the list of the affected queries is empty.
func (found *comparison) add(d receiver.Difference, queries string) {
	found.differences = append(found.differences, d)
	if queries != "" {
		found.warnings = append(found.warnings, warning{text: d.Effect(queries), remedy: phrase.Plain(d.Remedy)})
	}
}

var _ receiver.DifferenceReporter = Database{}

// Differences implements receiver.DifferenceReporter.
func (Database) Differences(saved []byte) ([]receiver.Difference, error) {
	s, err := stateOf(receiver.Saved{State: saved})
	return slices.Concat(s.LocaleDifferences, s.ColumnDifferences), err
}

var remedyPolicies = phrase.Of("if they may see all rows, %s for the table; otherwise remove the table",
	phrase.Set(phrase.Option("ignore_row_security", "true").InGo("postgres.Database.IgnoreRowSecurity")))

// tableDifferences returns the warnings about one table. r may be nil.
func (s *state) tableDifferences(t receiver.Table, r *relation) (all []warning) {
	if r == nil {
		return nil
	}
	if r.HasPolicies && !t.IgnoresRowSecurity {
		all = append(all, warning{
			text: t.Name + " has row-level security, which the pipeline does not apply, so each of its readers can " +
				"query all rows",
			remedy: remedyPolicies,
		})
	}
	return slices.Concat(all, s.assumptionWarnings(t, r), fieldWarnings(t, r, false))
}

// The callers of the following methods hold s.mu if the session streams.

func (s *session) warnOfTables(cat *catalog) {
	s.differences.ofTables = nil
	for i, t := range s.tables {
		s.differences.ofTables = append(s.differences.ofTables, s.state.tableDifferences(t, cat.Tables[i])...)
	}
	s.reportDifferences()
}

func (s *session) warnOfCollations(ctx context.Context, cat *catalog) error {
	found, err := compareCollations(ctx, s.control, s.tables, cat)
	if err != nil {
		return err
	}
	s.warnOnce(found.warnings)
	s.differences.ofCollations = slices.DeleteFunc(found.warnings, func(w warning) bool { return w.affectsNoView })
	s.reportDifferences()
	return s.saveDifferences(ctx, &s.state.ColumnDifferences, found.differences)
}

func (s *session) warnOfLocale(ctx context.Context, cat *catalog) error {
	if s.forked { // see reportDifferences
		return nil
	}
	found, err := s.db.compareLocale(ctx, s.control, s.tables, cat)
	if err != nil {
		return err
	}
	s.differences.ofLocale = found.warnings
	s.reportDifferences()
	return s.saveDifferences(ctx, &s.state.LocaleDifferences, found.differences)
}

// saveDifferences sets a field of the state, and saves the state if that changes it.
func (s *session) saveDifferences(ctx context.Context, saved *[]receiver.Difference, found []receiver.Difference) error {
	if reflect.DeepEqual(*saved, found) {
		return nil
	}
	*saved = found
	return s.save(ctx)
}

func (s *session) reportDifferences() {
	if s.forked { // the receiver that takes over its tables reports them
		return
	}
	all := slices.Concat(s.differences.ofLocale, s.differences.ofCollations, s.differences.ofTables)
	s.warnOnce(all)
	var texts []phrase.Phrase
	for _, w := range all {
		texts = append(texts, phrase.Of("%s; %s", w.text, w.remedy))
	}
	s.update(func(st *receiver.Status) { st.Warnings = texts })
}
