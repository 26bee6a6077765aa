package sql

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/connectors"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// The suffixes of the streams that a file in SQL implies.
const (
	tableStream = ".table" // keeps the rows of a table with a primary key
	queryStream = ".query" // the results of a sink's query
)

// Parse checks the pipeline in src. Messages use name as the file name.
func Parse(name string, src []byte, opts pipeline.Options) (*pipeline.Pipeline, error) {
	return Importer(nil).Parse(name, src, opts)
}

// Parse is like the function Parse, for a file that may follow the views of a database.
func (i Importer) Parse(name string, src []byte, opts pipeline.Options) (*pipeline.Pipeline, error) {
	return pipeline.Parse(pipeline.Language{
		Dialect: diag.Dialect{Redact: redact, Language: phrase.SQL, Large: true}, Read: i.read,
	}, name, src, opts)
}

// script is the computation of a file in SQL.
type script struct {
	*diag.Reporter
	content   *sqlfile.File
	functions *scalar.Functions
	queries   []*query            // those that are maintained, by name
	onRead    map[string]string   // the plan.Relation.OnRead of the other materialized views
	parts     map[string][]string // the plan.Relation.Parts of each view

	// rebinding guards the trees and the surveyor once the file has been read, because plan.QueryHistory works on them.
	rebinding sync.Mutex

	localeUses localeUses
	complete   []string // see completeTables

	input        sqlfile.Source  // the source from which content was read
	ignoresDrift map[string]bool // by view

	declaredHints algebra.Hints // for the queries that have no stored plan

	formerKeys     plan.SinkKeys // see pipeline.Choices.SinkKeys
	keptEmptyTexts []string      // see plan.Choices.KeptEmptyTexts

	layers layers
	// A reader must arrive at the operators of the views that have been planned so far. Otherwise it would compute them
	// a second time, from input that may be gone. Both maps are by the name of the view.
	hints       map[string]algebra.Hints
	storedViews map[string]*algebra.Layer // see algebra.Columns.Stored

	surveyor lower.Surveyor
	outlived []plan.OutlivedPlan // see plan.Definition.Outlived

	tombstoneKeys map[string]string // the tombstoneKeysOption of each table that it applies to
	maxStaleness  time.Duration
	viewTimeouts  plan.ViewTimeouts

	windowRetention time.Duration // 0 unless the file sets it

	// These have what store = 'used' has removed from content.
	unused   []*sqlfile.Table
	unstored map[string][]plan.UnstoredColumn // by table

	// These are for a file that follows the views of a database.
	importer Importer
	followed Followed
	// failsOnlyViews says that it follows views, and that all its tables have the policy fail_view.
	failsOnlyViews bool

	// Bind sets these.
	binder    *pipeline.Binder
	streams   []*stream             // by name
	dedups    []*dedup              // of the streams that are read
	operators []rel.Operator        // the operators of the queries
	ofQuery   map[rel.Operator]bool // the same, as a set
	shared    []plan.JoinIndex      // the layouts of the join indexes, which come first in operators

	states map[rel.Operator][]string // the state names of each operator; Finish sets it
}

func (i Importer) read(f *pipeline.File) (*decl.Declaration, pipeline.Computation, error) {
	s := readStatements(f.Reporter, f.Parser.Functions, f.Kept)
	settings := s.settings(f.Env)
	if !s.Failed() && s.leaveOutUnused(settings) {
		settings = s.settings(f.Env)
	}
	s.complete = s.completeTables(settings)
	d, err := f.Declare(settings, s.omittedSinks()...)
	if err != nil {
		return nil, nil, err
	}
	d.CheckDeadLetters(f.Reporter, decl.DeadLetterUse{}, false)
	d.SortByName()
	s.importer = i
	s.readFollowed(d, f.Env)
	s.declareColumns(d)
	s.declareForms(d)
	return d, s, nil
}

// Script implements pipeline.Scripted.
func (s *script) Script() plan.Script { return s.content.Script() }

// TextOf implements pipeline.Scripted.
func (s *script) TextOf(other plan.Script) (string, error) { return s.content.TextOf(other) }

// query is a materialized view or a sink.
type query struct {
	*sqlfile.Query
	sink    bool
	root    *algebra.Node // the plan; nil after a mistake
	chosen  plan.QueryPlan
	history plan.QueryHistory

	// retraced is a new plan that equals the stored root, but also has offsets in the file, which a stored plan lacks.
	// It may be nil.
	retraced *algebra.Node

	partOf *sqlfile.Query         // the view for whose readers it is stored; nil if the file declares it
	order  []sqlquery.OrderColumn // the order in which readers want its rows

	notFinal *planner.NotFinalError // why a sink that can only append does not imply emit = 'final'

	minimalKey []string // see sinkport.Form
	byteaKey   bool     // see plan.SinkTraits
	omittedKey *plan.OmittedKey

	// These are set if planWithKey has added a key, or checks one.
	sinkKey *algebra.SinkKey
	madeKey []string

	keptKey []string // see script.keyToKeep
	usedKey []string // the key by which it upserts; it may be nil if the file names the key

	// These are set when it is added to the relational plan.
	result  *lower.Result
	view    *rel.View // nil for a sink
	paths   []plan.Path
	target  *decl.Sink // nil for a view
	changes *stream    // nil unless it is a sink that takes changes
}

// readStatements reads a file and plans its queries. A query keeps its stored plan if it has not changed.
func readStatements(r *diag.Reporter, functions *scalar.Functions, kept pipeline.Choices) *script {
	keepsBytes := func(connector string) bool { return connectors.TraitsOf(connector).Bytes }
	source := sqlfile.Source{Name: r.File, Text: r.Text, Functions: functions, KeepsBytes: keepsBytes, Adopted: kept.Adopted}
	source.Import = kept.Import
	source.Separate = kept.Separate
	s := &script{Reporter: r, content: source.Read(nil), functions: functions}
	s.input = source
	s.formerKeys = kept.SinkKeys
	s.keptEmptyTexts = kept.KeptEmptyTexts
	s.localeUses = newLocaleUses(source, s.content.Locale)
	s.content.Declarations.Zoned = s.localeUses.zone
	for _, e := range s.content.Errors {
		r.Add(s.pos(e.Offset), e.Hint, "%s", e.Msg)
	}
	s.layers = newLayers(kept.QueryPlans)
	s.storedViews = map[string]*algebra.Layer{}
	s.hints = map[string]algebra.Hints{}
	s.declaredHints = s.content.Declarations.Hints()
	s.parts = map[string][]string{}
	s.onRead = map[string]string{}
	s.content.Declarations.OnRead = map[string]*sqlquery.OnRead{}
	s.content.Declarations.Orders = map[string]sqlquery.ViewOrder{}
	for i, q := range slices.Concat(s.content.Views, s.content.Sinks) {
		s.add(&query{Query: q, sink: i >= len(s.content.Views)}, kept.QueryPlans)
	}
	slices.SortFunc(s.queries, func(a, b *query) int { return strings.Compare(a.Name, b.Name) })
	for _, q := range s.queries {
		if q.Bound != nil { // this map has an entry for each earlier view, and planTree sets it again
			q.Bound.IDs.Hints = nil
		}
	}
	return s
}

func (s *script) pos(offset int) diag.Pos {
	line, column := s.content.Position(offset)
	return diag.Pos{Line: line, Column: column}
}

// add plans a view or a sink of the file, and adds the queries that are maintained for it.
func (s *script) add(q *query, chosen []plan.QueryPlan) {
	var err error
	if q.Bound != nil {
		err = s.planOrImplyFinal(q, chosen)
	}
	switch notUpdating, _ := errors.AsType[*planner.UpdatesError](err); {
	case notUpdating != nil:
		s.reportNotUpdating(q, notUpdating)
	case err != nil && q.hasEmit():
		s.reportNotFinal(q, err)
	case planner.NeedsSplit(err) && !q.sink:
		s.computeOnRead(q, err, chosen)
		return
	case err != nil:
		s.reportUnplanned(q, err)
	case !q.sink:
		s.keepOrder(q, chosen)
	}
	s.queries = append(s.queries, q)
}

// plan gives a query its stored plan, or else a new one. It returns the error of the planner.
func (s *script) plan(q *query, chosen []plan.QueryPlan) error {
	q.history = s.historyOf(q)
	if i := slices.IndexFunc(chosen, q.history.Matches); i >= 0 {
		q.chosen = chosen[i]
		outlived := s.loadPlan(q)
		if outlived == nil {
			return nil
		}
		s.outlived = append(s.outlived, *outlived)
	}
	q.chosen = plan.QueryPlan{Name: q.Name, Query: q.history.Query}
	bound := q.Bound
	s.hints[q.Name] = s.hintsFor(bound.Root)
	root, err := s.planTree(bound.Root, bound.IDs, s.hints[q.Name])
	if err != nil {
		return err
	}
	s.layers.ofViews[bound.Root.In[0]] = root.Copy()
	root.KeepsOrder = !q.sink
	root.SinkKey = q.sinkKey
	root.Hints = s.hints[q.Name]
	if q.chosen.Plan, err = algebra.Marshal(root); err != nil {
		return err
	}
	q.root = root
	return nil
}

// hintsFor returns the hints by which a new plan of a query orders its joins.
func (s *script) hintsFor(bound *algebra.Node) algebra.Hints {
	if !anyJoin.Finds(bound) {
		return nil
	}
	return s.declaredHints.For(bound)
}

var anyJoin = &algebra.Search{Matches: func(n *algebra.Node) bool { return n.Op == algebra.Join }}

// loadPlan gives a query the stored plan that has been chosen for it, unless that is outlived.
func (s *script) loadPlan(q *query) *plan.OutlivedPlan {
	s.hints[q.Name] = algebra.StoredHints(q.chosen.Plan)
	delete(s.storedViews, q.Name)
	var fresh []*algebra.Node // empty if the planner now refuses the query
	if root, err := s.planTree(q.Bound.Root, q.Bound.IDs.Fork(), s.hints[q.Name]); err == nil {
		fresh = append(fresh, root)
	}
	root, err := s.decodePlan(q.chosen.Plan, fresh)
	if err != nil {
		s.Add(s.pos(q.At), "run the build that has written the store",
			"this build cannot run the stored plan of %s: %v", q.Name, err)
		return nil
	}
	if len(fresh) > 0 && !s.isEncodedAs(fresh[0], q) {
		if outlived := s.outlivedPlan(q, root, fresh[0]); outlived != nil {
			return outlived
		}
	}
	spellings := lower.Spellings{}
	if !algebra.HasLayers(q.chosen.Plan) { // it may have copies of the views that are layers now
		spellings = spellingsOf(fresh)
	} else if len(fresh) > 0 {
		spellings.Add(fresh[0])
	}
	q.root = spellings.Restore(root)
	if len(fresh) > 0 && lower.Fingerprint(fresh[0]) == lower.Fingerprint(root) {
		q.retraced = fresh[0]
	} else if !q.sink {
		s.offerToReaders(q)
	}
	return nil
}

// planTree plans a bound query or layer, whether or not it has a stored plan.
func (s *script) planTree(bound *algebra.Node, ids *algebra.Columns, hints algebra.Hints) (*algebra.Node, error) {
	ids.Stored = s.storedViews
	ids.Hints = map[string]algebra.Hints{}
	maps.Copy(ids.Hints, s.hints)
	ids.Hints[bound.Name] = hints
	ids.PlanLayer = func(l *algebra.Layer) (*algebra.Layer, error) { return s.planLayer(l, hints) }
	root, err := planner.Plan(bound, ids)
	if err != nil {
		return nil, err
	}
	root = planner.CompleteKeys(root, ids)
	root = planner.KeepErrorCodes(root)
	return planner.MarkTimeCalls(root), nil
}

// reportUnplanned reports an error of the planner.
func (s *script) reportUnplanned(q *query, err error) {
	at, hint := q.At, "use fewer subqueries, or split it into several pipelines"
	computed := slices.IndexFunc(q.Bound.Views, func(view string) bool { return s.onRead[view] != "" })
	switch clock, usesClock := errors.AsType[*planner.ClockError](err); {
	case planner.NeedsSplit(err) && computed >= 0:
		view := q.Bound.Views[computed]
		hint = "write the rows that it is computed from, and compute the rest in the destination"
		err = fmt.Errorf("a sink cannot read view %s, which is %s", view, s.onRead[view])
	case usesClock && clock.Through != nil:
		at = clock.Clock.At
		hint = "a sink cannot be computed on read, so compare a time or a number instead"
	case usesClock:
		at = clock.Clock.At
		hint = "a sink cannot be computed on read, so leave it out, or round it, as in date_trunc('hour', now())"
	case errors.Is(err, planner.ErrRecursive):
		hint = "a sink cannot be computed on read; for a fixed depth, join the table to itself once for each level"
	case errors.Is(err, planner.ErrImpureJoin), errors.Is(err, planner.ErrImpureRead):
		hint = "call it in the SELECT list of a materialized view, and join that"
	}
	if lookup, ok := errors.AsType[*planner.LookupError](err); ok {
		at, hint = lookup.At, lookup.Hint
	}
	s.Add(s.pos(at), hint, "%s: %v", q.Name, err)
}

func (q *query) label() string {
	if q.sink {
		return "sink " + q.Name
	}
	return "view " + q.Name
}

func (q *query) columnNames() (all []string) {
	for _, c := range q.Bound.Columns {
		all = append(all, c.Name)
	}
	return all
}

// The searches for expressions that apply to each query.
var (
	clockReads    = searchFor(sqlfunc.ReadsClock)
	assumedScales = searchFor(sqlfunc.AssumesScale)
	impureCalls   = searchFor(func(e *scalar.Expr) bool { return !e.Deterministic() })
)

// searchFor returns the search for a part of an expression for which f is true.
func searchFor(f func(*scalar.Expr) bool) *algebra.Search {
	return &algebra.Search{Matches: func(n *algebra.Node) bool {
		for _, e := range n.Expressions() {
			for x := range e.Nodes() {
				if f(x) {
					return true
				}
			}
		}
		return false
	}}
}

// reads reports whether the plan reads a column of a table.
func (q *query) reads(table, column string) bool { return readsColumn(q.root, table, column) }

// readsColumn is query.reads for any plan.
func readsColumn(root *algebra.Node, table, column string) bool {
	return root.Contains(func(t *algebra.Node) bool {
		if t.Op == algebra.Reference {
			return slices.Contains(t.Layer.ReadColumns()[table], column)
		}
		i := slices.IndexFunc(t.Into, func(c algebra.Column) bool { return c.Name == column })
		return t.Op == algebra.Table && t.Name == table && i >= 0 &&
			root.Contains(func(n *algebra.Node) bool { return slices.Contains(n.Uses(), t.Into[i].ID) })
	})
}
