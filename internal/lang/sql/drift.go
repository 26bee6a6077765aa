package sql

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// This file describes a file's views and functions to its databases, which report when their own views and functions
// with the same names change.

// readIgnoreDrift checks the option sqlfile.IgnoreDrift of each view.
func (s *script) readIgnoreDrift(r *setting.Reader) {
	field := &setting.Field{Name: sqlfile.IgnoreDrift, Kind: setting.Bool}
	s.ignoresDrift = map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(s.content.ViewOptions)) {
		v, given := s.single(s.content.ViewOptions[name], field.Name)
		if !given {
			continue
		}
		if n := s.readingValues(r, []sqlfile.Literal{v})(field, field.Name, s.pos(v.At)); n != nil {
			s.ignoresDrift[name] = n.Bool
		}
	}
}

// namesakes lists the views whose drift is reported, and the functions that any view or sink calls.
func (s *script) namesakes() (all []receiver.Namesake) {
	if s.content.Merged != nil { // its views follow the database, or replace an imported one on purpose
		return nil
	}
	queries := slices.Sorted(maps.Keys(s.content.Definitions))
	readers := map[string][]string{}
	for _, name := range queries {
		for _, read := range s.content.Definitions[name].Reads {
			readers[read] = append(readers[read], name)
		}
	}
	for _, name := range queries {
		if _, isView := s.content.ViewOptions[name]; isView && !s.ignoresDrift[name] {
			all = append(all, s.viewNamesake(name, withReaders(readers, name)))
		}
	}
	routines := s.content.Declarations.Routines
	byName := func(a, b relname.Name) int { return strings.Compare(a.String(), b.String()) }
	for _, function := range slices.SortedFunc(maps.Keys(routines), byName) {
		isOverload := func(f *sqlexpr.Routine) bool { return slices.Contains(routines[function], f) }
		callers := slices.DeleteFunc(slices.Clone(queries), func(name string) bool {
			return !slices.ContainsFunc(s.content.Definitions[name].Calls, isOverload)
		})
		if len(callers) > 0 {
			all = append(all, s.functionNamesake(function, withReaders(readers, callers...)))
		}
	}
	return all
}

// withReaders returns the named queries and all queries that read them, directly or indirectly.
func withReaders(readers map[string][]string, names ...string) []string {
	for i := 0; i < len(names); i++ {
		for _, reader := range readers[names[i]] {
			if !slices.Contains(names, reader) {
				names = append(names, reader)
			}
		}
	}
	return names
}

func (s *script) viewNamesake(view string, affects []string) receiver.Namesake {
	const probe = "tridentd_view_of_the_database"
	name, _ := relname.Parse(view)
	own := s.content.QueryAfter(s.content.Definitions[view].At)
	matches := func(query string) bool {
		f := s.readWith("CREATE VIEW public." + probe + " AS " + query)
		sameOrder := parse.OrderWords(own) == parse.OrderWords(query)
		return sameOrder && computesSame(f.Definitions[view].Bound, f.Definitions[probe].Bound)
	}
	return receiver.Namesake{Name: name, Digest: digestOfText(own), Affects: affects, Matches: matches}
}

func (s *script) functionNamesake(name relname.Name, affects []string) receiver.Namesake {
	overloads := s.content.Declarations.Routines[name]
	var own []string
	for _, raw := range s.content.Statements {
		created := raw.Stmt.GetCreateFunctionStmt()
		if created != nil && slices.ContainsFunc(overloads, func(f *sqlexpr.Routine) bool { return f.Statement == created }) {
			own = append(own, s.content.Text[raw.StmtLocation:raw.StmtLocation+raw.StmtLen])
		}
	}
	matches := func(statements string) bool {
		was := s.input.Read(nil)
		is := s.readWith(strings.Repeat("DROP FUNCTION "+name.SQL()+";", len(overloads)) + statements)
		return !slices.ContainsFunc(affects, func(query string) bool {
			return !computesSame(was.Definitions[query].Bound, is.Definitions[query].Bound)
		})
	}
	digest := digestOfText(strings.Join(own, "\n;"))
	return receiver.Namesake{Name: name, Function: true, Digest: digest, Affects: affects, Matches: matches}
}

// readWith binds the file again with more statements at its end. Nothing else uses the trees of the result.
func (s *script) readWith(statements string) *sqlfile.File {
	source := s.input
	source.Text += "\n;" + statements + ";"
	return source.Read(nil)
}

// computesSame reports whether two queries are known to have the same columns and rows. Either is nil after a mistake.
func computesSame(a, b *sqlquery.Query) bool {
	same := func(a, b sqlquery.Column) bool { return a.Name == b.Name && a.Type.String() == b.Type.String() }
	return a != nil && b != nil && slices.EqualFunc(a.Columns, b.Columns, same) && digestOfTree(a.Root) == digestOfTree(b.Root)
}

// digestOfText is stored, so unlike digestOfTree it must not depend on how a release binds the text.
func digestOfText(text string) string {
	sum := sha256.Sum256([]byte(parse.Words(text)))
	return hex.EncodeToString(sum[:16])
}
