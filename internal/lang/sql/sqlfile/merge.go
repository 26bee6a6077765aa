package sqlfile

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/plan"
)

// A file that follows the views of a database is read as one text with the imported statements. Each statement comes
// after those that it reads, and a declaration of the file replaces an imported one of the same name.

// ViewsSetting makes a file follow the views of its database.
const ViewsSetting = "connections.postgres.views"

const impliedSettings = `SET connections.postgres.follow_schema = true; SET connections.postgres.complete = true;
SET connections.postgres.store = 'used'; SET migration.auto = true;
`

// Merged is a file together with its import.
type Merged struct {
	// Import is nil if the database has not been read. The text then has only the file's settings, types and functions.
	Import *plan.Import
	// Unavailable says why a relation cannot be read, by its name.
	Unavailable map[string]string

	own        *parse.File
	statements []*mergedStatement // the imported ones, and then the file's
	declaring  map[subject][]*mergedStatement
	text       strings.Builder
	written    []*mergedStatement // in the order of text

	omittedSinks int // the number of statements that writeOmittedSinks has added
}

// mergedStatement is a statement of the file or of the import.
type mergedStatement struct {
	node     *ast.Node // nil in the result of summarize
	text     string
	imported bool
	isTable  bool
	subject  subject
	reads    []string
	// line and column are where it begins. The lines of an import are numbered after those of the file.
	line, column int

	visited bool
	offset  int // in the merged text
}

// subject is what a statement declares. It is zero if the statement names nothing.
type subject struct{ kind, name string }

const (
	aRelation = "relation"
	aSetting  = "setting"
	aType     = "type"
)

// Digest returns a short digest of some texts.
func Digest(texts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(texts, "\x00")))
	return hex.EncodeToString(sum[:12])
}

func followsViews(f *parse.File) bool {
	return slices.ContainsFunc(f.Statements, func(s *ast.RawStmt) bool {
		return s.Stmt.GetVariableSetStmt().GetName() == ViewsSetting
	})
}

// parse returns the statements to read. merged is nil unless the file follows views.
func (src Source) parse() (_ *parse.File, merged *Merged, _ []*parse.Error) {
	own, errs := parse.Script(src.Name, []byte(src.Text))
	if len(errs) > 0 || !followsViews(own) {
		return own, nil, errs
	}
	merged = merge(own, src.Import)
	merged.writeOmittedSinks()
	whole, errs := parse.Script(src.Name, []byte(merged.text.String()))
	whole.Origin = merged.position
	return whole, merged, append(errs, merged.check()...)
}

func merge(own *parse.File, i *plan.Import) *Merged {
	m := &Merged{Import: i, own: own, Unavailable: map[string]string{}, declaring: map[subject][]*mergedStatement{}}
	imported := impliedSettings
	if i != nil {
		imported += i.Statements
	}
	lastLine, _ := own.Position(len(own.Text))
	for _, s := range summarize(imported) {
		s.imported = true
		s.line += lastLine
		m.statements = append(m.statements, s)
	}
	m.statements = append(m.statements, statementsOf(own)...)
	for _, s := range m.statements {
		earlier := m.declaring[s.subject]
		if len(earlier) > 0 && earlier[0].imported != s.imported {
			earlier = nil
		}
		m.declaring[s.subject] = append(earlier, s)
	}
	if i != nil {
		for name, cause := range i.Refused { // order: it fills a map
			if !m.Declares(name) {
				m.Unavailable[name] = cause
			}
		}
	}
	for _, s := range m.statements { // a table of the file can come early, and needs its types
		if s.subject.kind == aType {
			m.declare(s.subject)
		}
	}
	for _, s := range m.statements {
		if s.subject == (subject{}) {
			m.write(s)
		} else {
			m.declare(s.subject)
		}
	}
	return m
}

// declare writes the statements of a subject. A sink can have two, and then needs both.
func (m *Merged) declare(of subject) {
	all := m.declaring[of]
	if len(all) > 0 {
		m.write(all...)
	}
}

// write adds the statements of one subject after what they read, unless they must be left out.
func (m *Merged) write(all ...*mergedStatement) {
	if all[0].visited {
		return
	}
	all[0].visited = true
	var cause string
	for _, s := range all {
		for _, name := range s.reads {
			m.declare(subject{aRelation, name})
		}
		cause = cmp.Or(cause, m.obstacleOf(s))
	}
	if cause != "" {
		if of := all[0].subject; of.kind == aRelation {
			m.Unavailable[of.name] = cause
		}
		return
	}
	for _, s := range all {
		m.appendText(s)
	}
}

func (m *Merged) appendText(s *mergedStatement) {
	s.offset = m.text.Len()
	m.text.WriteString(s.text + "\n;\n")
	m.written = append(m.written, s)
}

// obstacleOf says why a statement is left out, or returns "".
func (m *Merged) obstacleOf(s *mergedStatement) string {
	switch {
	case s.subject.kind != aRelation && len(s.reads) == 0, readsOtherConnector(s, m.declaring[s.subject]):
		return ""
	case m.Import == nil:
		return "the database's definitions have not been read yet"
	}
	for _, name := range s.reads {
		declared := m.declaring[subject{aRelation, name}]
		isWritten := len(declared) > 0 && slices.Contains(m.written, declared[0])
		switch cause := m.Unavailable[name]; {
		case isWritten && (s.imported || s.node.GetIndexStmt() != nil): // a refused view stays until the changes have settled
		case cause != "":
			return "it reads " + name + ", which is not available: " + cause
		case declared == nil:
			return "it reads " + name + ", which the file does not declare, and the last import has not found"
		}
	}
	return cmp.Or(m.Import.Omitted[Digest(s.text)], m.Import.Held[s.subject.name])
}

// check reports the statements that such a file cannot have.
func (m *Merged) check() (errs []*parse.Error) {
	for _, s := range m.written {
		switch {
		case s.imported:
		case s.node.GetVariableSetStmt().GetName() == searchPath:
			errs = append(errs, &parse.Error{
				Offset: s.offset, Msg: "search_path cannot be set together with " + ViewsSetting,
				Hint: "write each name with its schema",
			})
		case readsOtherConnector(s, m.declaring[s.subject]): // a migration could drop the only copy of its rows
			errs = append(errs, &parse.Error{
				Offset: s.offset, Msg: "a file with " + ViewsSetting + " can read only tables of PostgreSQL",
				Hint: "read this table in another pipeline, or copy the views into the file with tridentd init --views",
			})
		}
	}
	return errs
}

// at returns the statement at an offset of the merged text.
func (m *Merged) at(offset int) *mergedStatement {
	after, _ := slices.BinarySearchFunc(m.written, offset+1, func(s *mergedStatement, at int) int { return s.offset - at })
	return m.written[max(after-1, 0)]
}

// position implements parse.File.Origin.
func (m *Merged) position(offset int) (line, column int) {
	s := m.at(offset)
	before := s.text[:min(max(offset-s.offset, 0), len(s.text))]
	lineEnd := strings.LastIndexByte(before, '\n')
	if lineEnd < 0 {
		return s.line, s.column + len([]rune(before))
	}
	return s.line + strings.Count(before, "\n"), len([]rune(before[lineEnd:]))
}

// Declares reports whether the file itself declares a relation.
func (m *Merged) Declares(name string) bool {
	all := m.declaring[subject{aRelation, name}]
	return len(all) > 0 && !all[0].imported
}

// With returns the same file with another import.
func (m *Merged) With(i *plan.Import) *Merged { return merge(m.own, i) }

// DigestAt returns the key in plan.Import.Omitted of the statement at a position, or "".
func (m *Merged) DigestAt(line, column int) string {
	var last *mergedStatement
	precedes := func(s *mergedStatement, line, column int) bool { return cmp.Or(s.line-line, s.column-column) <= 0 }
	for _, s := range m.written {
		if precedes(s, line, column) && (last == nil || precedes(last, s.line, s.column)) {
			last = s
		}
	}
	if last == nil {
		return ""
	}
	return Digest(last.text)
}

// Demands is what an import must know of the file.
type Demands struct {
	// Digest covers all statements but the settings.
	Digest string
	// Statements has the texts of those statements.
	Statements []string
	// Reads names the relations that the file reads.
	Reads []string
	// Sinks has the destinations in PostgreSQL.
	Sinks []SinkTable
}

// SinkTable is the destination of a sink. URL is as it is written, and empty for that of the connection.
type SinkTable struct{ Table, URL string }

// Demands describes the file's own statements.
func (m *Merged) Demands() (d Demands) {
	for _, s := range m.statements {
		if s.imported || s.subject.kind == aSetting {
			continue
		}
		d.Digest = Digest(d.Digest, s.text)
		d.Statements = append(d.Statements, s.text)
		d.Reads = append(d.Reads, s.reads...)
		if optionOf(s.node, "connector") == "postgres" && !isSourceTable(s, m.declaring[s.subject]) {
			table := cmp.Or(optionOf(s.node, "table"), s.subject.name)
			d.Sinks = append(d.Sinks, SinkTable{Table: relname.Canonical(table), URL: optionOf(s.node, "url")})
		}
	}
	return d
}
