package command

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/state"
)

// This file lists what the command query can read, and helps with a name that it cannot.

var readableColumns = []state.Column{
	{Name: "name", Type: "string"}, {Name: "kind", Type: "string"}, {Name: "columns", Type: "string"},
}

// listing collects what can be read.
type listing struct {
	internals bool       // include the states of operators and of the engine
	roles     plan.Roles // as far as they are known: the API lists only schemas
	rows      [][]value.Value
	notes     []string // about what cannot be read
}

// add adds a line, unless the name has one.
func (l *listing) add(name, kind string, columns []string) {
	if !slices.ContainsFunc(l.rows, func(row []value.Value) bool { return row[0].Str() == name && kind != "query" }) {
		l.rows = append(l.rows, []value.Value{
			value.StringOf(name), value.StringOf(kind), value.StringOf(strings.Join(columns, ", ")),
		})
	}
}

func columnNames(columns []state.Column) (all []string) {
	for _, c := range columns {
		all = append(all, c.Name)
	}
	return all
}

func (l *listing) addStates(kind string, all []state.Schema) {
	roles := l.roles.Covering(all)
	for _, s := range all {
		if roles.Is(s.Name, plan.RoleTimers) {
			l.add(s.Name, "timers", columnNames(query.TimerColumns(s)))
		} else if l.internals || s.Kind != "opaque" && !query.IsInternal(roles, s.Name) {
			l.add(s.Name, kind, columnNames(query.Columns(s)))
		}
	}
}

func (l *listing) addPlan(pl *plan.Plan) {
	if pl.Outline != nil {
		l.addOutline(pl.Outline)
		if !l.internals {
			return
		}
	}
	l.roles = pl.Roles()
	l.addStates("state", compute.SchemasOf(pl))
	for _, s := range query.NewAnswers(pl).Streams() {
		if s.Unreadable == nil {
			l.addStates("stream", []state.Schema{s.Schema})
		}
	}
	for _, q := range pl.Queries {
		l.add(q.Name, "query", nil)
	}
}

func (l *listing) addOutline(o *plan.Outline) {
	for _, r := range o.Relations {
		var columns []string
		for _, c := range r.Columns {
			columns = append(columns, c.Name)
		}
		switch {
		case r.Unreadable == "":
			l.add(r.Name, string(r.Kind), columns)
		case r.Kind != plan.KindSink && !r.Hidden:
			l.notes = append(l.notes, r.Name+" cannot be read: it "+r.Unreadable)
		}
	}
	if !slices.ContainsFunc(o.Relations, func(r *plan.Relation) bool { return r.Imported }) { // see query.Answers.Hides
		l.add(compute.RejectedState, "rejected rows", columnNames(query.Columns(compute.RejectedSchema())))
	}
}

// list writes what can be read: from the pipeline's plan if t has one, and otherwise from its daemon or its store. t is
// nil with --server.
func (c *catalog) list(ctx context.Context, t *datadir.Target, w server.RowWriter) error {
	l := listing{internals: c.internals}
	var stored []state.Schema
	var err error
	switch {
	case t == nil:
		if o := remoteOutline(ctx, c.client); o != nil {
			l.addOutline(o)
		}
		if l.rows == nil || l.internals {
			stored, err = c.client.States(ctx)
		}
	case t.Plan == nil:
		stored, err = datadir.States(ctx, t.Dir)
	default:
		err = t.TakeImport(ctx)
		l.addPlan(t.Plan)
	}
	if err != nil {
		return err
	}
	l.addStates("state", stored)
	if err := w.Begin(0, readableColumns); err != nil {
		return err
	}
	for _, row := range l.rows {
		if err := w.Row(row); err != nil {
			return err
		}
	}
	for _, text := range l.notes {
		c.notify("note: " + text)
	}
	return nil
}

// remoteOutline returns the relations of a daemon's pipeline, as far as a listing needs them. It returns nil if that is
// not in SQL, or if the daemon cannot say, as one of an earlier release cannot.
func remoteOutline(ctx context.Context, client *server.Client) *plan.Outline {
	declared, err := client.Catalog(ctx)
	if err != nil || len(declared.Relations) == 0 {
		return nil
	}
	o := new(plan.Outline)
	for _, d := range declared.Relations {
		r := &plan.Relation{Name: d.Name, Kind: plan.RelationKind(d.Kind), Unreadable: d.Unreadable}
		for _, c := range d.Columns {
			r.Columns = append(r.Columns, plan.RelationColumn{Name: c.Name})
		}
		o.Relations = append(o.Relations, r)
	}
	return o
}

// selectFromPlainView returns the query that reads the plain view which args name, or "" if they name none.
func selectFromPlainView(t *datadir.Target, args []string) string {
	if t.Plan == nil || len(args) != 1 {
		return ""
	}
	r := t.Plan.Outline.Relation(relname.Canonical(args[0]))
	if r == nil || !r.IsComputed() {
		return ""
	}
	n, _ := relname.Parse(r.Name)
	return "TABLE " + n.SQL()
}

var beginsQuery = regexp.MustCompile(`(?i)^[\s(]*(select|with|values|table|explain)[\s*(]`)

// suggestSQL replaces the error for a name that is a query, which may also have been split into words by the shell.
func suggestSQL(err error, args []string) error {
	text := strings.Join(args, " ")
	if !cmdline.IsUsageError(cmdline.UsageIfConfiguration(err)) || !beginsQuery.MatchString(text) {
		return err
	}
	return cmdline.UsageErrorf("a query needs --sql, and quotes around it: --sql %s", cmdline.Quote(text))
}

// isInternal reports whether a pipeline is in SQL, and a state of it is not one that users read. roles covers the states
// that the pipeline no longer has.
func isInternal(o *plan.Outline, roles plan.Roles, name string) bool {
	return o != nil && o.Relation(name) == nil && (o.InternalOf(name) != nil || query.IsInternal(roles, name))
}

// withoutInternalStates removes the internal ones from the states of a ledger entry or a savepoint.
func withoutInternalStates[S any](o *plan.Outline, states []S, nameOf func(S) string) []S {
	var names []string
	for _, s := range states {
		names = append(names, nameOf(s))
	}
	roles := plan.LedgerRoles(names)
	return slices.DeleteFunc(states, func(s S) bool { return isInternal(o, roles, nameOf(s)) })
}
