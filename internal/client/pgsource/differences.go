package pgsource

import (
	"context"
	"errors"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// This file handles the reasons why readers can get other rows from the pipeline than from the database.
//
// A difference that affects a view or a sink, and that the file says nothing about, is a fault of the tables that they
// read. One that remains although the file has the setting, or that affects only ad hoc queries, gets a warning. The run
// logs each warning once, and its status has it for as long as the cause lasts.

// comparison is the result of comparing some settings of the database with the pipeline's.
type comparison struct {
	refusals    map[string][]warning // by source
	warnings    []warning
	differences []receiver.Difference // for ad hoc queries
}

// refuse makes a difference a fault of each table for which readers names a query.
func (found *comparison) refuse(w warning, tables []receiver.Table, readers func(receiver.Table) []string) {
	for _, t := range tables {
		if len(readers(t)) == 0 {
			continue
		}
		found.refuseTable(w, t)
		if !t.Follows { // the run stops, and need not name the cause for each table
			return
		}
	}
}

func (found *comparison) refuseTable(w warning, t receiver.Table) {
	if found.refusals == nil {
		found.refusals = map[string][]warning{}
	}
	found.refusals[t.Source] = append(found.refusals[t.Source], w)
}

// add notes a difference that affects the queries which readers names. isStated says that the file has the setting.
func (found *comparison) add(d receiver.Difference, isStated bool, tables []receiver.Table, readers func(receiver.Table) []string) {
	found.differences = append(found.differences, d)
	queries := listQueries(tables, readers)
	w := warning{text: d.Effect(queries), remedy: phrase.Plain(d.Remedy)}
	switch {
	case queries == "":
	case isStated:
		found.warnings = append(found.warnings, w)
	default:
		found.refuse(w, tables, readers)
	}
}

// comparisons has all comparisons of a pipeline with its database.
type comparisons struct{ locale, collations comparison }

func (d Database) compareSettings(ctx context.Context, c *conn, tables []receiver.Table, cat *catalog) (all comparisons, err error) {
	if all.locale, err = d.compareLocale(ctx, c, tables, cat); err != nil {
		return all, err
	}
	all.collations, err = compareCollations(ctx, c, tables, cat)
	return all, err
}

func (all *comparisons) hasRefusals() bool {
	return len(all.locale.refusals)+len(all.collations.refusals) > 0
}

// markTables sets relation.Unsettled in the catalog of some tables.
func (all *comparisons) markTables(tables []receiver.Table, cat *catalog) {
	for i, t := range tables {
		if r := cat.Tables[i]; r != nil {
			r.Unsettled = slices.Concat(all.locale.refusals[t.Source], all.collations.refusals[t.Source])
		}
	}
}

var _ receiver.DifferenceReporter = Database{}

// Differences implements receiver.DifferenceReporter.
func (Database) Differences(saved []byte) ([]receiver.Difference, error) {
	s, err := stateOf(receiver.Saved{State: saved})
	return slices.Concat(s.LocaleDifferences, s.ColumnDifferences), err
}

// setOption advises to turn on an option of a table. SQL and YAML share the words, because the fault that suspends a
// table is stored without a language.
func setOption(name, goField string) phrase.Phrase {
	return phrase.ByLanguage{YAML: "set " + name + " to true for the table", Go: "set postgres.Database." + goField}
}

// hiddenRows says that readers would see rows which policies hide in the database, or returns nil.
func hiddenRows(t receiver.Table, r *relation) []warning {
	if !r.HasPolicies || t.IgnoresRowSecurity {
		return nil
	}
	return []warning{{
		text: t.Name + " has row-level security, which the pipeline does not apply, so each of its readers could query all rows",
		remedy: phrase.Of("if they may see all rows, %s; otherwise remove the table",
			setOption("ignore_row_security", "IgnoreRowSecurity")),
	}}
}

// missingChildren says that a table would lack the rows of its inheritance children, or returns nil.
func missingChildren(t receiver.Table, r *relation) []warning {
	if !r.Inherited || t.IgnoresChildren || t.QueriesChooseChildren {
		return nil
	}
	return []warning{{
		text: t.Name + " has inheritance children, whose rows the database counts with it, and the pipeline does not read",
		remedy: phrase.Of("to read only its own rows, %s; to get the others too, also add each child as a table",
			setOption("ignore_children", "IgnoreChildren")),
	}}
}

// unsettled returns a fault for each difference of a table that its declaration has to settle.
func (s *state) unsettled(t receiver.Table, r *relation) (faults []error) {
	all := slices.Concat(hiddenRows(t, r), missingChildren(t, r), s.brokenAssumptions(t, r), otherMeanings(t, r), r.Unsettled)
	for _, w := range all {
		faults = append(faults, phrase.NewError(batch.Permanent, batch.CodeConfiguration, "table "+t.Source, errors.New(w.text), w.remedy))
	}
	return faults
}

// checkTable is the function of that name, and also checks for unsettled differences. r and p may be nil.
func (s *state) checkTable(t receiver.Table, r *relation, p *publication, version int, needsCopy bool) *tableCheck {
	c := checkTable(t, r, p, version, needsCopy)
	if c.faults == nil {
		c.faults = s.unsettled(t, r)
		c.onlyDiffers = true
	}
	return c
}

// tableDifferences returns the warnings about one table. r may be nil.
func (s *state) tableDifferences(t receiver.Table, r *relation) []warning {
	if r == nil {
		return nil
	}
	return slices.Concat(s.assumptionWarnings(t, r), fieldWarnings(t, r, false))
}

// The callers of the following methods hold s.mu if the session streams.

// markUnsettled sets relation.Unsettled. It needs several queries and a further connection to compare the settings, so it
// does that only once in a session, and then for as long as it refuses something. It reports whether it has compared.
func (s *session) markUnsettled(ctx context.Context, cat *catalog) (isFresh bool, _ error) {
	if s.forked { // the receiver that takes over its tables compares them
		return true, nil
	}
	isFresh = s.compared == nil || s.compared.hasRefusals()
	if isFresh {
		found, err := s.db.compareSettings(ctx, s.control, s.tables, cat)
		if err != nil {
			return false, err
		}
		s.compared = &found
	}
	s.compared.markTables(s.tables, cat)
	return isFresh, nil
}

// reviewCollations compares the collations again, after the definition of a table has changed.
func (s *session) reviewCollations(ctx context.Context, cat *catalog) (*catalog, error) {
	found, err := compareCollations(ctx, s.control, s.tables, cat)
	if err != nil || reflect.DeepEqual(found, s.compared.collations) {
		return cat, err
	}
	s.compared.collations = found
	return s.review(ctx)
}

// reportDifferences logs the warnings and puts them into the status. It reports whether the state must be saved.
func (s *session) reportDifferences(cat *catalog) (changed bool) {
	if s.forked { // see markUnsettled
		return false
	}
	locale, collations := s.compared.locale, s.compared.collations
	all := slices.Concat(locale.warnings, collations.warnings)
	for i, t := range s.tables {
		all = append(all, s.state.tableDifferences(t, cat.Tables[i])...)
	}
	s.warnOnce(all)
	var texts []phrase.Phrase
	for _, w := range all {
		if !w.affectsNoView {
			texts = append(texts, phrase.Of("%s; %s", w.text, w.remedy))
		}
	}
	s.update(func(st *receiver.Status) { st.Warnings = texts })
	isSaved := reflect.DeepEqual(s.state.LocaleDifferences, locale.differences) &&
		reflect.DeepEqual(s.state.ColumnDifferences, collations.differences)
	s.state.LocaleDifferences = locale.differences
	s.state.ColumnDifferences = collations.differences
	return !isSaved
}
