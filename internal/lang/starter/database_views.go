package starter

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/pgsource"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/plan"
)

// declaredView is a view of the database as the file has it.
type declaredView struct {
	*pgsource.SchemaView
	statement
	indexes []*statement
	offered []string // further indexes, which are in comments

	// These are set by inspectQueries.
	beneath []string // the views that it reads, at any depth
	denial  string   // why readers must not get its rows; empty if they may
}

// statement is a CREATE VIEW or a CREATE INDEX that the file may be unable to have.
type statement struct {
	sql         string
	obstacle    string // why it is left out; empty if it is not
	warning     string // how its rows can differ from the database's; may be empty
	first, last int    // its lines in the text that was written last
}

func (s *statement) has(p diag.Problem) bool { return s.first <= p.Line && p.Line <= s.last }

func (f *databaseFile) declareView(v *pgsource.SchemaView) *declaredView {
	d := &declaredView{SchemaView: v}
	kind := "VIEW"
	if d.isStored() {
		kind = "MATERIALIZED VIEW"
	}
	d.sql = parse.EscapeCarriageReturns("CREATE " + kind + " " + qualified(v.Name) + " AS\n" + v.Query + ";")
	d.obstacle = f.obstacleOf(v)
	for _, sql := range v.Indexes {
		index := &statement{sql: parse.EscapeCarriageReturns(sql) + ";"}
		if form := sqlfile.UnsupportedIndex(sql); form != "" {
			index.obstacle = "it " + form
		}
		d.indexes = append(d.indexes, index)
	}
	return d
}

// isStored reports whether the file materializes the view. One that is only a part of others keeps its kind.
func (v *declaredView) isStored() bool { return v.Selected || v.Materialized }

func (v *declaredView) isLeftOut() bool { return v.obstacle != "" }

// isReadable is also false for a view that an import has only for others, which read it with other privileges.
func (v *declaredView) isReadable() bool { return !v.isLeftOut() && v.denial == "" }

// obstacleOf says why a view could not have the rows that it has in the database, as far as the catalog shows that.
func (f *databaseFile) obstacleOf(v *pgsource.SchemaView) string {
	for _, read := range v.Needs.Reads {
		if obstacle := f.obstacleToReading(read); obstacle != "" {
			return obstacle
		}
	}
	if v.Cast != "" {
		return fmt.Sprintf("it uses the function of CREATE CAST (%s), and user-defined casts are not supported; "+
			"add the view with calls of that function in place of the casts", v.Cast)
	}
	if v.Operator != "" {
		return fmt.Sprintf("it uses the operator %s, and user-defined operators are not supported; "+
			"add the view with calls of the operator's function", v.Operator)
	}
	if sqlfile.SpellsKeysAlike(v.Query, v.GroupingKeys) {
		return "it has grouping sets over two names of one value, which the definition that PostgreSQL prints does not " +
			"tell apart; select the two in a subquery, and group that"
	}
	if hiding := f.Schema.HidingBuiltIn(v.Needs.Functions); hiding != nil {
		return fmt.Sprintf("one of its functions may call %s in place of the built-in function, because a search path "+
			"has that schema before pg_catalog; rename it, or put pg_catalog first", hiding.SQL())
	}
	for _, oid := range v.Needs.Functions {
		if called := f.Schema.Function(oid); called != nil && called.Statement == "" {
			return fmt.Sprintf("it calls %s, and user-defined aggregates and window functions are not supported; "+
				"use built-in ones, such as array_agg or string_agg", called.Name)
		}
	}
	return ""
}

func (f *databaseFile) obstacleToReading(read pgsource.ColumnName) string {
	t := f.table(read.Name)
	switch {
	case slices.ContainsFunc(f.Schema.Views, func(v *pgsource.SchemaView) bool { return v.Name == read.Name }):
		return ""
	case t == nil:
		return fmt.Sprintf("it reads %s, which is excluded, or is not an ordinary table of the application; "+
			"read a partition through its parent", read.Name)
	case t.obstacles != nil:
		return fmt.Sprintf("it reads the table %s, which is left out", read.Name)
	case t.declaresUncomputed(read.Column): // validateViews decides
		return ""
	}
	return t.unusable[read.Column]
}

// table returns the table with a name, or nil.
func (f *databaseFile) table(name relname.Name) *declaredTable {
	if i := slices.IndexFunc(f.tables, func(t *declaredTable) bool { return t.Name == name }); i >= 0 {
		return f.tables[i]
	}
	return nil
}

// admitViews adds the views with which the file stays valid. The lines of the problems usually identify the invalid
// views. If they do not, as for a problem in the body of a function, it finds those views by bisection.
func (f *databaseFile) admitViews(views []*declaredView) {
	f.leaveOutReaders()
	views = slices.DeleteFunc(slices.Clone(views), (*declaredView).isLeftOut)
	if len(views) == 0 {
		return
	}
	all := slices.Concat(f.moved, views)
	switch outline, err := f.validateViews(all); {
	case err == nil:
		f.moved = all
		f.outline = outline
	case blame(views, err):
		f.admitViews(views)
	case len(views) == 1:
		views[0].obstacle = firstProblem(err)
	default:
		f.admitViews(views[:len(views)/2])
		f.admitViews(views[len(views)/2:])
	}
}

// leaveOutReaders leaves out the views that read one that is left out.
func (f *databaseFile) leaveOutReaders() {
	leftOut := map[relname.Name]bool{}
	for _, v := range f.views {
		i := slices.IndexFunc(v.Needs.Reads, func(read pgsource.ColumnName) bool { return leftOut[read.Name] })
		if i >= 0 && !v.isLeftOut() {
			v.obstacle = fmt.Sprintf("it reads the view %s, which is left out", v.Needs.Reads[i].Name)
		}
		leftOut[v.Name] = v.isLeftOut()
	}
}

// blame leaves out the materialized views and the indexes in whose lines there are problems, and reports whether it has
// found any. A problem in a plain view may be that of just one of its readers.
func blame(views []*declaredView, err error) (found bool) {
	problems, _ := errors.AsType[diag.Problems](err)
	for _, v := range views {
		for _, s := range v.statements() {
			i := slices.IndexFunc(problems, s.has)
			if i >= 0 && v.isStored() && s.obstacle == "" {
				s.obstacle = firstProblem(problems[i:])
				found = true
			}
		}
	}
	return found
}

// firstProblem returns an error of Database.Validate in one line without a position.
func firstProblem(err error) string {
	if problems, ok := errors.AsType[diag.Problems](err); ok {
		return strings.TrimSuffix(problems[0].Msg+"; "+problems[0].Hint, "; ")
	}
	return err.Error()
}

func writeViews(t *text, views []*declaredView) {
	if len(views) > 0 {
		t.line("\n-- The database's views. Without MATERIALIZED and indexes, one stores nothing, but each read may scan its tables.")
	}
	for _, v := range views {
		t.line("")
		v.write(t)
		for _, index := range v.indexes {
			if v.isLeftOut() {
				t.comment(index.sql)
			} else {
				index.write(t)
			}
		}
		if v.offered != nil {
			t.comment("Its tables have these indexes too. Each would take about as much space as the view.")
			t.comment(strings.Join(v.offered, "\n"))
		}
	}
}

func (s *statement) write(t *text) {
	if s.obstacle != "" {
		t.comment(wrapped("Left out: " + s.obstacle))
		t.comment(s.sql)
		return
	}
	if s.warning != "" {
		t.comment(wrapped("Warning: " + s.warning + "."))
	}
	s.first = strings.Count(t.String(), "\n") + 1
	s.last = s.first + strings.Count(s.sql, "\n")
	t.line("%s", s.sql)
}

// readsTable reports whether one of some views is in the file and reads a table.
func (f *databaseFile) readsTable(views []*declaredView) bool {
	isTable := func(read pgsource.ColumnName) bool { return f.table(read.Name) != nil }
	return slices.ContainsFunc(views, func(v *declaredView) bool {
		return !v.isLeftOut() && slices.ContainsFunc(v.Needs.Reads, isTable)
	})
}

// summary counts the selected views that have moved.
func (f *databaseFile) summary() string {
	var selected, moved int
	for _, v := range f.views {
		if !v.Selected {
			continue
		}
		selected++
		if !v.isLeftOut() {
			moved++
		}
	}
	switch {
	case selected == 0:
		return ""
	case moved < selected:
		return fmt.Sprintf("moved %d of %d views; the file has the others in comments, with the causes", moved, selected)
	}
	return fmt.Sprintf("moved %d of %d views", moved, selected)
}

// costNotes lists the costly steps of the views. It reads the final text, whose comments have moved their lines.
func (f *databaseFile) costNotes(text []byte) (all []string, _ error) {
	isCostly := func(r *plan.Relation) bool { return len(r.Costs) > 0 }
	if f.outline == nil || !slices.ContainsFunc(f.outline.Relations, isCostly) {
		return nil, nil
	}
	outline, err := f.Validate(text)
	if err != nil {
		return nil, err
	}
	for _, r := range outline.Relations {
		for _, c := range r.Costs {
			all = append(all, fmt.Sprintf("%s gets slower as the tables grow: %s", r.Label(), c))
		}
	}
	return all, nil
}

// viewNotes lists the views that are left out, have a warning, or are not maintained entirely.
func (f *databaseFile) viewNotes() (all []string) {
	for _, v := range f.views {
		if v.isLeftOut() || v.Selected && !v.isReadable() {
			all = append(all, fmt.Sprintf("left out: view %s: %s", v.Name, cmp.Or(v.obstacle, v.denial)))
			continue
		}
		if v.warning != "" {
			all = append(all, fmt.Sprintf("view %s: %s", v.Name, v.warning))
		}
		if r := f.outline.Relation(v.String()); r != nil && r.OnRead != "" {
			all = append(all, fmt.Sprintf("view %s is computed on read; tridentd validate says why, and from what", v.Name))
		}
	}
	return all
}
