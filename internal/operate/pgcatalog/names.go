package pgcatalog

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/operate/adhoc"
	"github.com/tridentd/tridentd/internal/operate/pgvalue"
)

// scope is the catalog as one session sees it. It implements pgvalue.Names.
type scope struct {
	*Catalog
	user    string
	written []string // the setting search_path
}

// Names returns the names of objects for a session with the given user and search_path.
func (c *Catalog) Names(user string, path []string) pgvalue.Names { return &scope{c, user, path} }

// path returns the schemas of the search path that exist. If implicit is set, it has pg_catalog in any case.
func (s *scope) path(implicit bool) []string {
	all := []string{}
	if implicit && !slices.Contains(s.written, systemSchema) {
		all = append(all, systemSchema)
	}
	for _, name := range s.written {
		if name == "$user" {
			name = s.user
		}
		if slices.Contains(s.schemas, name) && !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	return all
}

// candidates returns what a name of one, two or three parts can stand for, in the order of the search.
func (s *scope) candidates(parts []string) (all []relname.Name) {
	switch n := len(parts); {
	case n == 1:
		for _, schema := range s.path(true) {
			all = append(all, relname.Name{Schema: schema, Name: parts[0]})
		}
	case n == 2, n == 3 && parts[0] == s.database:
		all = append(all, relname.Name{Schema: parts[n-2], Name: parts[n-1]})
	}
	return all
}

func (s *scope) findClass(parts []string) *class {
	for _, name := range s.candidates(parts) {
		if k := s.byName[name]; k != nil {
			return k
		}
	}
	return nil
}

// MaterializedView returns the view that a name refers to in a session with the given user and search_path.
func (c *Catalog) MaterializedView(user string, path []string, name *ast.RangeVar) (*adhoc.Table, error) {
	parts := slices.DeleteFunc([]string{name.Catalogname, name.Schemaname, name.Relname}, func(p string) bool { return p == "" })
	switch k := (&scope{c, user, path}).findClass(parts); {
	case name.Schemaname != "" && !slices.Contains(c.schemas, name.Schemaname):
		return nil, pgerror.Errorf(pgerror.InvalidSchemaName, "there is no schema %s", name.Schemaname)
	case k == nil:
		return nil, pgerror.Errorf(pgerror.UndefinedTable, "there is no materialized view %s", strings.Join(parts, "."))
	case k.kind == tableKind:
		return nil, pgerror.Errorf(pgerror.FeatureNotSupported, "%s is a table, not a materialized view", name.Relname)
	case k.source == nil || k.source.Stored == nil && !k.source.Materialized:
		return nil, pgerror.Errorf(pgerror.WrongObjectType, "%s is not a materialized view", name.Relname)
	default:
		return k.source, nil
	}
}

func (s *scope) findType(parts []string) *dataType {
	for _, name := range s.candidates(parts) {
		if i := slices.IndexFunc(s.types, func(t *dataType) bool { return t.Name == name }); i >= 0 {
			return s.types[i]
		}
	}
	return nil
}

func (s *scope) isVisible(k *class) bool { return s.findClass([]string{k.Name.Name}) == k }

// qualified writes a name, with its schema unless it is visible without.
func (s *scope) qualified(name relname.Name, visible bool) string {
	if visible {
		return QuoteIdent(name.Name)
	}
	return QuoteIdent(name.Schema) + "." + QuoteIdent(name.Name)
}

// Name implements pgvalue.Names. An OID that names nothing is written as a number.
func (s *scope) Name(t sqlfunc.Type, oid uint32) string {
	switch {
	case oid == 0:
		return "-"
	case t == sqltype.RegClass && s.byOID[oid] != nil:
		return s.qualified(s.byOID[oid].Name, s.isVisible(s.byOID[oid]))
	case t == sqltype.RegType && s.typeOf[oid] != nil:
		return s.formatType(oid, nil)
	}
	names, oidOf := s.plainNames(t)
	for _, name := range names {
		if oidOf(name) == oid {
			return QuoteIdent(name)
		}
	}
	return strconv.FormatUint(uint64(oid), 10)
}

// plainNames returns the names of the roles, schemas or functions, and the function that gives their OIDs.
func (s *scope) plainNames(t sqlfunc.Type) ([]string, func(string) uint32) {
	switch t {
	case sqltype.RegRole:
		return []string{s.user}, func(string) uint32 { return ownerOID }
	case sqltype.RegNamespace:
		return s.schemas, schemaOID
	case sqltype.RegProc, sqltype.RegProcedure:
		return s.routines, routineOID
	}
	return nil, nil
}

// referents has what each type of references refers to, and the code for a name that does not exist.
var referents = map[sqlfunc.Type]struct {
	noun      string
	undefined pgerror.Code
}{
	sqltype.RegClass:     {"relation", pgerror.UndefinedTable},
	sqltype.RegType:      {"type", pgerror.UndefinedObject},
	sqltype.RegRole:      {"role", pgerror.UndefinedObject},
	sqltype.RegNamespace: {"schema", pgerror.InvalidSchemaName},
	sqltype.RegProc:      {"function", pgerror.UndefinedFunction},
	sqltype.RegProcedure: {"function", pgerror.UndefinedFunction},
}

// Find implements pgvalue.Names.
func (s *scope) Find(t sqlfunc.Type, text string) (uint32, error) {
	if oid, err := strconv.ParseUint(text, 10, 32); err == nil || text == "-" {
		return uint32(oid), nil
	}
	name := text
	if t == sqltype.RegProcedure { // no two functions have the same name, so the parameters do not matter
		name, _, _ = strings.Cut(text, "(")
	}
	parts, _ := parse.SplitIdentifiers(name, '.') // a malformed name names nothing
	var oid uint32
	switch names, oidOf := s.plainNames(t); {
	case t == sqltype.RegType:
		oid = s.parseType(text)
	case t == sqltype.RegClass && s.findClass(parts) != nil:
		oid = s.findClass(parts).oid
	case len(parts) > 0 && slices.Contains(names, parts[len(parts)-1]):
		oid = oidOf(parts[len(parts)-1])
	}
	if oid == 0 {
		return 0, pgerror.Errorf(referents[t].undefined, "%s %.200q does not exist", referents[t].noun, text)
	}
	return oid, nil
}

// parseType returns the OID of a type as SQL spells it, such as "character varying(5)[]", or 0.
func (s *scope) parseType(text string) uint32 {
	const longest = 256
	if len(text) > longest {
		return 0
	}
	file, _ := parse.Verbatim("type", "SELECT NULL::"+text)
	if len(file.Statements) != 1 {
		return 0
	}
	results := file.Statements[0].Stmt.GetSelectStmt().GetTargetList()
	if len(results) != 1 {
		return 0
	}
	name := results[0].GetResTarget().GetVal().GetTypeCast().GetTypeName()
	t := s.findType(parse.Names(name.GetNames()))
	if t != nil && len(name.GetArrayBounds()) > 0 {
		t = t.array
	}
	if t == nil {
		return 0
	}
	return t.oid
}

var plainIdentifier = regexp.MustCompile(`^[a-z_][a-z0-9_]*$`)

// QuoteIdent is quote_ident.
func QuoteIdent(name string) string {
	if plainIdentifier.MatchString(name) && parse.Keywords()[name] <= ast.KeywordKind_UNRESERVED_KEYWORD {
		return name
	}
	return relname.Quote(name)
}

func quoteLiteral(text string) string {
	quoted := "'" + strings.NewReplacer(`'`, `''`, `\`, `\\`).Replace(text) + "'"
	if strings.Contains(quoted, `\`) {
		return "E" + quoted
	}
	return quoted
}
