package starter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/pgsource"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/sql"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/plan"
)

// A run that follows the views of a database does what init does, and takes the statements instead of a file.

// Validate is a Database.Validate.
func Validate(text []byte) (*plan.Outline, error) {
	env := func(name string) (string, bool) { return "postgres://localhost/any", name == URLVariable }
	p, err := sql.Parse("init.sql", text, pipeline.Options{Env: env})
	if err != nil {
		return nil, err
	}
	compiled, err := p.Compile()
	if err != nil {
		return nil, err
	}
	return compiled.Outline, nil
}

// Following writes the short file that follows the views which match some patterns.
func (d *Database) Following(patterns []string) Written {
	f, _ := d.forImport(nil)
	var literals []string
	for _, pattern := range patterns {
		literals = append(literals, sqldb.Literal(pattern))
	}
	commands := []string{"export " + URLVariable + "=postgres://…", "tridentd run " + argument(d.File)}
	if slices.ContainsFunc(f.moved, func(v *declaredView) bool { return v.Selected }) {
		commands = f.commands(f.admitted)
	}
	t := new(text)
	t.comment("Written by tridentd init. To try it:\n  " + strings.Join(commands, "\n  "))
	t.comment("\nThe server keeps its log for a stopped pipeline. To end that:\n  tridentd detach " + argument(d.File))
	t.line("SET pipeline = %s;", sqldb.Literal(d.Name))
	t.line("SET connections.postgres.url = '${%s}';", URLVariable)
	if statement := f.publication(f.admitted); statement != "" {
		t.comment("This user cannot publish the tables. Before the first run, have an administrator run:\n  " + statement)
		t.line("SET connections.postgres.publication = %s;", sqldb.Literal(f.publicationName()))
	}
	t.line("\n-- These views are created, changed and dropped here whenever they are in the database.")
	t.line("SET %s = %s;", sqlfile.ViewsSetting, strings.Join(literals, ", "))
	t.comment("A view that multiplies the rows of a change for this long is suspended, so that the others continue.")
	t.line("SET view_timeout = '30s';")
	f.sessionPath(t)
	t.line("")
	t.writesNumbers()
	t.line("-- Add your own indexes, sinks and further views below.")
	var matching, taken int
	for _, v := range f.views {
		if v.Selected {
			matching++
		}
		if v.Selected && v.isReadable() {
			taken++
		}
	}
	summary := fmt.Sprintf("following %d of the %d views that match now", taken, matching)
	return Written{Text: []byte(t.String()), Commands: commands, Notes: f.notes(), Summary: summary}
}

// forImport selects the tables and views that can be taken without a review.
// known has the verdicts that an earlier call has returned, if any.
func (d *Database) forImport(known verdicts) (*databaseFile, verdicts) {
	f := &databaseFile{Database: new(*d), isImport: true, types: newTypes(d.Schema.Types)}
	var candidates []*declaredTable
	for _, t := range d.Schema.Tables {
		table := f.declareTable(t)
		table.remarks = nil
		f.tables = append(f.tables, table)
		if table.obstacles == nil {
			candidates = append(candidates, table)
		}
	}
	a := newAdmission(f, known)
	a.admitTables(candidates)
	for _, v := range d.Schema.Views {
		view := f.declareView(v)
		view.obstacle = cmp.Or(f.obstacleToImport(v), view.obstacle)
		if len(f.admitted) == 0 {
			view.obstacle = cmp.Or(view.obstacle, "none of the views reads a table that can be replicated")
		}
		f.views = append(f.views, view)
	}
	a.admitViews()
	bound := f.bind()
	if len(bound.Errors) > 0 && len(known) > 0 { // statements that are valid separately are in conflict
		return d.forImport(nil)
	}
	f.inspectQueries(bound)
	return f, a.found
}

// obstacleToImport returns why a view cannot be imported, beyond the checks of obstacleOf. Its text must be complete,
// because an import has no file whose comments could explain more.
func (f *databaseFile) obstacleToImport(v *pgsource.SchemaView) string {
	for _, read := range v.Needs.Reads {
		if t := f.table(read.Name); t != nil && t.obstacles != nil {
			return fmt.Sprintf("it reads the table %s: %s", read.Name, t.obstacles[0])
		}
	}
	return ""
}

// causeOf says why a view is left out, down to the view beneath it that is to blame.
func (f *databaseFile) causeOf(v *declaredView) string {
	if v.denial != "" {
		return v.denial
	}
	for _, inner := range f.views[:slices.Index(f.views, v)] {
		isInner := func(read pgsource.ColumnName) bool { return read.Name == inner.Name }
		if inner.isLeftOut() && slices.ContainsFunc(v.Needs.Reads, isInner) {
			return fmt.Sprintf("it reads the view %s: %s", inner.Name, f.causeOf(inner))
		}
	}
	return v.obstacle
}

// NewViewSource is a sql.Importer.
func NewViewSource(followed sql.Followed) plan.ViewSource {
	var named []relname.Name
	for _, text := range followed.Reads {
		if name, ok := relname.Parse(text); ok {
			named = append(named, name)
		}
	}
	s := &viewSource{Followed: followed, checked: validations{compile: Validate}}
	s.watcher = followed.Database.NewWatcher(s.matches, named, strings.Join(followed.Statements, "\n"))
	return s
}

type viewSource struct {
	sql.Followed
	watcher *pgsource.Watcher
	reading *pgsource.Reading // the last one
	last    *plan.Import      // the import of that reading
	checked validations
	known   verdicts // those of that import

	assumesPublished bool
}

func (s *viewSource) Close() { s.watcher.Close() }

// AssumePublished makes the source ignore the publication and the owners of tables, which a test database lacks. Call it
// before Read.
func (s *viewSource) AssumePublished() { s.assumesPublished = true }

func (s *viewSource) Read(ctx context.Context) (*plan.Import, error) {
	found, err := s.watcher.Read(ctx)
	if err != nil {
		return nil, err
	}
	if found == s.reading {
		return s.last, nil
	}
	for _, v := range found.Views {
		v.Selected = s.matches(v.Name)
	}
	for _, t := range found.Tables {
		if fault := s.faultOf(t); fault != nil {
			t.Faults = []error{fault}
		}
	}
	s.reading = found
	s.last = s.importOf(found)
	return s.last, nil
}

func (s *viewSource) matches(view relname.Name) bool {
	return slices.ContainsFunc(s.Patterns, func(pattern string) bool { return pgsource.Matches(pattern, view) })
}

// faultOf returns why this pipeline must not read a table, or nil.
func (s *viewSource) faultOf(t *pgsource.SchemaTable) error {
	name, _ := pgsource.Qualified(t.SQL())
	writesIt := func(sink sqlfile.SinkTable) bool {
		return s.Database.IsTable(name, cmp.Or(sink.URL, s.Database.URL), sink.Table)
	}
	refuse := func(cause, remedy string) error {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "", errors.New(cause), remedy)
	}
	switch {
	case pgsource.IsOwnTable(t.Name.Name) || slices.ContainsFunc(s.Sinks, writesIt):
		return refuse("the pipeline writes to it, so each batch would cause another", "read that view in the database")
	case s.assumesPublished:
	case !t.Published && s.Database.Publication != "":
		return refuse("the publication "+s.Database.Publication+" lacks it",
			"have an administrator run ALTER PUBLICATION "+sqldb.QuoteColumn(s.Database.Publication)+" ADD TABLE "+t.Member)
	case !t.Owned && s.Database.Publication == "":
		return refuse("this user does not own it, and so cannot publish it",
			"make the user a member of its owner's role, or set connections.postgres.publication")
	}
	return nil
}

func (s *viewSource) importOf(found *pgsource.Reading) *plan.Import {
	s.checked.begin()
	d := &Database{Name: "imported", Schema: found.Schema, Stated: s.Stated, Validate: s.checked.validate}
	f, known := d.forImport(s.known)
	s.known = known
	views := f.viewsInUse(s.Reads)
	types := f.types.declarable(found.WantedTypes)
	i := &plan.Import{
		Server: found.Server, Timeline: found.Timeline,
		File:      sqlfile.Digest(append([]string{s.Digest}, s.Patterns...)...),
		Relations: map[string]string{}, Refused: map[string]string{},
		Statements: f.statements(f.admitted, views, types...), NoSpareTable: true,
	}
	for _, t := range f.tables {
		if slices.Contains(f.admitted, t) {
			i.Relations[t.String()] = f.digestOfTable(t)
		} else if t.obstacles != nil && slices.Contains(s.Reads, t.String()) {
			i.Refused[t.String()] = t.obstacles[0]
		}
	}
	for _, v := range f.views {
		if slices.Contains(views, v) {
			i.Relations[v.String()] = f.digestOf(v, i.Relations)
		}
		if !v.isReadable() && (v.Selected || slices.Contains(s.Reads, v.String())) {
			i.Refused[v.String()] = f.causeOf(v)
		}
		if v.Selected && v.isReadable() {
			i.Views = append(i.Views, v.String())
		}
	}
	declarations := f.types.declarations(types)
	i.Types = sqlfile.Digest(declarations)
	i.Digest = sqlfile.Digest(fmt.Sprint(i.Server, i.Timeline, i.File, i.Relations, i.Refused) + declarations)
	return i
}

// viewsInUse returns the moved views that readers see or that the file reads, and those beneath them. A view that only
// refused ones read would keep its tables published for nothing.
func (f *databaseFile) viewsInUse(exposed []string) (used []*declaredView) {
	needed := map[string]bool{}
	for _, v := range slices.Backward(f.moved) { // each follows those that it reads
		isRead := v.isReadable() && (v.Selected || slices.Contains(exposed, v.String()))
		if !isRead && !needed[v.String()] {
			continue
		}
		used = append(used, v)
		for _, name := range v.beneath {
			needed[name] = true
		}
	}
	slices.Reverse(used)
	return used
}

// digestOf returns the entry of plan.Import.Relations for a view. earlier has those of the views that it reads.
func (f *databaseFile) digestOf(v *declaredView, earlier map[string]string) string {
	parts := []string{f.statements(nil, []*declaredView{v})}
	for _, name := range v.Needs.Relations() {
		if f.table(name) == nil {
			parts = append(parts, earlier[name.String()])
		}
	}
	return sqlfile.Digest(parts...)
}

// statements declares some tables and views, with what they need, and some further types.
func (f *databaseFile) statements(tables []*declaredTable, views []*declaredView, types ...uint32) string {
	needs := f.needsOf(tables, views)
	needs.Add(pgsource.Needs{Types: types})
	t := new(text)
	f.locale(t)
	t.WriteString(f.prerequisites(needs))
	for _, table := range tables {
		t.WriteString(table.statement())
	}
	writeViews(t, views)
	f.writeAggregates(t)
	f.writeDomainOperators(t)
	return t.String()
}
