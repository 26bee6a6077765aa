package starter

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/collation"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/pgsource"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/plan"
)

// URLVariable is the environment variable from which a file that was written for a database takes its URL.
const URLVariable = "DATABASE_URL"

// Database describes the file to write for a PostgreSQL database.
type Database struct {
	Name   string
	File   string // the pipeline file, for the commands in its comments
	Schema *pgsource.Schema
	// IgnoreRowSecurity takes the tables with policies, and the views whose rows depend on those.
	IgnoreRowSecurity bool
	// Stated is sql.Followed.Stated.
	Stated []string
	// Validate checks a whole file.
	Validate func(text []byte) (*plan.Outline, error)
}

// Written is a file for a database.
type Written struct {
	Text []byte
	// Commands are command lines with which the user can try the file.
	Commands []string
	// Notes repeat those of its comments that ask the user to do something.
	Notes []string
	// Summary says how many views have moved. It is empty if none was selected.
	Summary string
}

// SQL writes the file. A table or a view that it cannot have yet is in comments, after the reason and the remedy. It
// fails if no table can be read.
func (d *Database) SQL() (Written, error) {
	f := &databaseFile{Database: d, types: newTypes(d.Schema.Types)}
	var candidates []*declaredTable
	for _, t := range d.Schema.Tables {
		table := f.declareTable(t)
		f.tables = append(f.tables, table)
		if table.obstacles == nil {
			candidates = append(candidates, table)
		}
	}
	f.admit(candidates)
	if len(f.admitted) == 0 {
		return Written{}, errors.New("no table can be read yet:\n  " + strings.Join(f.obstacles(), "\n  "))
	}
	for _, v := range d.Schema.Views {
		f.views = append(f.views, f.declareView(v))
	}
	f.admitViews(f.views)
	f.inspectQueries(f.bind())
	if err := f.updateOutline(); err != nil {
		return Written{}, err
	}
	text := f.text(f.tables, f.admitted, f.views)
	costs, err := f.costNotes(text)
	if err != nil {
		return Written{}, err
	}
	return Written{
		Text: text, Commands: f.commands(f.admitted), Notes: append(f.notes(), costs...), Summary: f.summary(),
	}, nil
}

// databaseFile is one call of Database.SQL.
type databaseFile struct {
	*Database
	isImport bool // a run takes the statements, and no person reviews them
	types    *types
	tables   []*declaredTable
	admitted []*declaredTable // the tables that are valid together
	views    []*declaredView  // nil while the tables are being admitted
	moved    []*declaredView  // the views that are valid together
	outline  *plan.Outline    // the outline of the file with those tables and views
}

// updateOutline takes the views that inspectQueries has left out into account, whose tables may no longer be stored.
func (f *databaseFile) updateOutline() (err error) {
	isOutdated := func(v *declaredView) bool { return v.isLeftOut() && f.outline.Relation(v.String()) != nil }
	if len(f.moved) > 0 && slices.ContainsFunc(f.views, isOutdated) {
		f.outline, err = f.validateViews(f.moved)
	}
	return err
}

// admit adds the tables with which the file stays valid. It finds the invalid tables by bisection.
func (f *databaseFile) admit(tables []*declaredTable) {
	if len(tables) == 0 {
		return
	}
	all := slices.Concat(f.admitted, tables)
	switch _, err := f.Validate(f.text(all, all, nil)); {
	case err == nil:
		f.admitted = all
	case len(tables) == 1:
		tables[0].obstacles = []string{fmt.Sprintf("%s cannot be declared like this: %s", tables[0].Name, firstProblem(err))}
	default:
		f.admit(tables[:len(tables)/2])
		f.admit(tables[len(tables)/2:])
	}
}

func (f *databaseFile) obstacles() (all []string) {
	for _, t := range f.tables {
		all = append(all, t.obstacles...)
	}
	return all
}

func (f *databaseFile) notes() (all []string) {
	for _, err := range f.Schema.Faults {
		all = append(all, withRemedy(err))
	}
	if statement := f.publication(f.admitted); statement != "" {
		all = append(all, "this user cannot publish the tables; have an administrator run: "+statement)
	}
	for _, t := range f.tables {
		all = append(all, t.Warnings...)
	}
	for _, obstacle := range f.obstacles() {
		all = append(all, "left out: "+obstacle)
	}
	return append(all, f.viewNotes()...)
}

func withRemedy(err error) string {
	found := doctor.Of("", err)
	return found.Text + "; " + found.Remedy
}

func (f *databaseFile) commands(tables []*declaredTable) []string {
	file := argument(f.File)
	export := "export " + URLVariable + "=postgres://…"
	if i := slices.IndexFunc(f.moved, func(v *declaredView) bool { return v.Selected }); i >= 0 {
		query := "SELECT * FROM " + qualified(f.moved[i].Name) + " LIMIT 10"
		quoted := "'" + strings.ReplaceAll(query, "'", `'\''`) + "'"
		return []string{export, "tridentd run " + file + " &", "psql -h 127.0.0.1 -p 8543 -c " + quoted}
	}
	return []string{
		export,
		"tridentd doctor " + file,
		"tridentd run " + file + " --until caught-up",
		"tridentd query " + file + " " + f.viewName(tables),
	}
}

// publication returns the statements that an administrator must run, or "" if the pipeline can publish the tables.
func (f *databaseFile) publication(tables []*declaredTable) string {
	members, mayPublish := []string{}, f.Schema.MayPublish
	for _, t := range tables {
		members = append(members, t.Member)
		mayPublish = mayPublish && t.Owned
	}
	if mayPublish {
		return ""
	}
	return pgsource.Script(pgsource.CreatePublication(parse.Identifier(f.publicationName()), members))
}

func (f *databaseFile) publicationName() string { return f.Name[:min(len(f.Name), maxIdentifier)] }

// text returns a file with some tables and views. The tables that are not among the active ones are in comments.
func (f *databaseFile) text(tables, active []*declaredTable, views []*declaredView) []byte {
	t := new(text)
	t.comment("Written by tridentd init. To try it:\n  " + strings.Join(f.commands(active), "\n  "))
	t.comment("\nThe first run creates a publication and a replication slot. Both outlive a stopped pipeline, and the server\n" +
		"keeps its log for the slot. To remove them:\n  tridentd detach " + argument(f.File))
	for _, err := range f.Schema.Faults {
		t.comment("\n" + wrapped("Before the first run: "+withRemedy(err)))
	}
	t.line("SET pipeline = %s;\n", sqldb.Literal(f.Name))
	t.migratesAutomatically()
	t.writesNumbers()
	t.line("SET connections.postgres.url = '${%s}';", URLVariable)
	t.line("")
	t.comment("When the database's schema changes, wider types are adopted, and only the views that need something that is\n" +
		"gone give an error. Tables whose changes were missed are copied again.")
	t.line("SET connections.postgres.follow_schema = true;")
	t.comment("A view that multiplies the rows of a change for this long is suspended, so that the others continue.")
	t.line("SET view_timeout = '30s';")
	t.comment("It is an error if a view would miss a column or an inheritance child that this file lacks.")
	t.line("SET connections.postgres.complete = true;")
	if f.views != nil {
		t.comment("Only the tables and columns that views and sinks read are published, copied and stored.")
		t.line("SET connections.postgres.store = 'used';")
	} else {
		t.comment("To publish, copy and store only the tables and columns that views and sinks read:\n" +
			"SET connections.postgres.store = 'used';")
	}
	if statement := f.publication(active); statement != "" {
		t.line("")
		t.comment("This user cannot publish the tables. Before the first run, have an administrator run:\n  " + statement)
		t.line("SET connections.postgres.publication = %s;", sqldb.Literal(f.publicationName()))
	}
	f.locale(t)
	f.sessionPath(t)
	t.WriteString(f.prerequisites(f.needsOf(tables, views)))
	for _, table := range tables {
		t.line("")
		if slices.Contains(active, table) {
			t.WriteString(table.statement())
			continue
		}
		t.comment(wrapped("Left out: " + strings.Join(table.obstacles, ". Also, ")))
		t.comment(strings.TrimSuffix(table.statement(), "\n"))
	}
	writeViews(t, views)
	if !f.readsTable(views) {
		f.exampleView(t, active)
	}
	f.writeAggregates(t)
	f.writeDomainOperators(t)
	return []byte(t.String())
}

// locale writes the settings that make expressions mean what they mean in the database.
func (f *databaseFile) locale(t *text) {
	s := f.Schema
	t.line("\n-- The database's time zone, case rules and collation.")
	if _, err := (sqlfunc.Locale{}).WithZone(s.TimeZone); err == nil {
		t.line("SET timezone = %s;", sqldb.Literal(s.TimeZone))
	} else {
		t.comment("Its time zone " + s.TimeZone + " is not supported, so queries use UTC. Name a zone, as in SET timezone = 'Europe/Paris'.")
	}
	collate := s.Collation
	if s.Case.Full && !collation.IsLinguistic(collate) {
		collate = collation.UnicodeFast
	}
	isFull := collation.HasFullCase(collate)
	switch {
	case s.Case.Unicode && isFull && !s.Case.Full && !s.Case.Turkish: // some C libraries have only the order of ICU
		t.line("SET lc_ctype = 'en_US.UTF-8';")
		isFull = false
	case s.Case.Unicode:
		t.line("SET lc_ctype = 'C.UTF-8';")
	default:
		t.line("SET lc_ctype = 'C';")
	}
	if s.Case.Unicode && s.Case.Full != isFull {
		t.line("-- A few letters, such as ß, have another capital than in the database.")
	}
	if s.Case.Turkish && !isFull {
		t.line("-- Unlike in the database, the capital of i is I.")
	}
	t.line("SET lc_collate = %s;", sqldb.Literal(collate))
	if s.OrderDiffers {
		t.line("-- The database orders some texts differently. doctor names the views whose rows can differ for that.")
	}
}

// sessionPath writes the setting that lets readers name views as they do in the database.
func (f *databaseFile) sessionPath(t *text) {
	if path := f.Schema.SearchPath; path != "" && path != relname.Public {
		t.line("\n-- Sessions begin with the database's search path.")
		t.line("SET tridentd.search_path = %s;", parse.EscapeCarriageReturns(path))
	}
}

// comment writes any text as comments.
func (t *text) comment(s string) {
	for line := range strings.SplitSeq(strings.ReplaceAll(s, "\r", "\n"), "\n") {
		t.line("%s", strings.TrimRight("-- "+line, " "))
	}
}

// wrapped breaks a sentence into lines for comment.
func wrapped(sentence string) string {
	const width = 117
	var lines []string
	for word := range strings.SplitSeq(sentence, " ") {
		if last := len(lines) - 1; last >= 0 && len(lines[last])+1+len(word) <= width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return strings.Join(lines, "\n")
}

// qualified returns the name of a table or a type for a statement.
func qualified(n relname.Name) string {
	if n.Schema == relname.Public {
		return parse.Identifier(n.Name)
	}
	return parse.Identifier(n.Schema) + "." + parse.Identifier(n.Name)
}
