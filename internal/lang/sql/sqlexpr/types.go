package sqlexpr

import (
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/pgtext"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// Types holds the types that are not built in. The Schema of a name is never empty.
type Types map[relname.Name]*DeclaredType

// DeclaredType is an enum, a domain, or a type that is carried as text.
type DeclaredType struct {
	// Type is the type of the values. For a domain it is the base type.
	Type sqlfunc.Type
	// Collation is the name of the collation that a domain declares, or empty.
	Collation string

	// The constraints of a domain, which a cast to it checks. Base is the declared type that it is based on, or nil.
	NotNull bool
	Checks  []*ast.Constraint
	Base    *DeclaredType

	Fields []Field // the fields of a composite type

	// At is the offset of the declaring statement.
	At int
	// Misread is the Binder.MisreadType of its base type or of a field, or nil.
	Misread *parse.Error

	origin *origin // nil if it is declared in the file that is being bound
}

// origin is the file in which the constraints of a domain are written.
type origin struct {
	file   *parse.File
	locale sqlfunc.Locale
	types  Types
}

// Exported returns the types of a file for use in other texts. Their constraints mean there what they do in the file.
func (all Types) Exported(file *parse.File, locale sqlfunc.Locale) Types {
	from, exported := &origin{file, locale, all}, Types{}
	for name, t := range all { // order: each is copied by itself
		own := *t
		own.origin = from
		exported[name] = &own
	}
	return exported
}

// Add declares the enum or the opaque type of a column, so that a cast can name it.
func (all Types) Add(t sqlfunc.Type) {
	t = t.Elem().Plain()
	if !t.IsEnum() && !t.IsOpaque() {
		return
	}
	if name, ok := relname.Parse(t.Name()); ok && all[name] == nil {
		all[name] = &DeclaredType{Type: t}
	}
}

// replacements has what to write for the types of other systems, and for those that only a column can have.
var replacements = map[string]string{
	"string": "text", "variant": "jsonb", "map": "jsonb", "datetime": "timestamp", "timestamp_ltz": "timestamptz",
	"number": "numeric", "double": "double precision", "float64": "double precision",
	"serial": "integer", "bigserial": "bigint", "smallserial": "smallint", "tinyint": "smallint", "long": "bigint",
	"int64": "bigint", "blob": "bytea", "bytes": "bytea", "binary": "bytea",
}

var typeNames = []string{
	"boolean", "smallint", "integer", "bigint", "real", "numeric", "decimal", "text", "varchar", "bytea", "uuid", "date",
	"timestamp", "timestamptz", "interval", "jsonb",
}

// extensionTypes are the types of extensions whose names resemble one of typeNames, and are no typing mistakes.
var extensionTypes = []string{"citext"}

// maxLength is the longest that a char can be.
const maxLength = 10 << 20

// unqualified returns a name without the schema pg_catalog, in which all built-in names are.
func unqualified(list []*ast.Node) string {
	return strings.TrimPrefix(strings.Join(parse.Names(list), "."), "pg_catalog.")
}

// FindType returns the declared type that a name refers to, with its full name. If there is none, it returns nil and the
// name that a new one would have.
func (b *Binder) FindType(list []*ast.Node) (relname.Name, *DeclaredType) {
	parts := parse.Names(list)
	name, schemas := parts[len(parts)-1], b.SearchPath
	if len(parts) > 1 {
		schemas = parts[len(parts)-2 : len(parts)-1]
	} else if len(schemas) == 0 {
		schemas = []string{relname.Public}
	}
	if _, builtIn := sqltype.BuiltIn(unqualified(list)); !builtIn {
		for _, schema := range schemas {
			if full := (relname.Name{Schema: schema, Name: name}); b.Types[full] != nil {
				return full, b.Types[full]
			}
		}
	}
	return relname.Name{Schema: schemas[0], Name: name}, nil
}

// ColumnType is Type for the declaration of a column or a domain. A type that is not known is carried as text, unless
// its name looks like a mistake.
func (b *Binder) ColumnType(n *ast.TypeName) (sqlfunc.Type, bool) {
	name := unqualified(n.Names)
	_, builtIn := sqltype.BuiltIn(name)
	misspelled := !builtIn && len(n.Names) == 1 && Suggest(name, typeNames) != "" && !slices.Contains(extensionTypes, name)
	if full, declared := b.FindType(n.Names); declared == nil && !builtIn && !misspelled && replacements[name] == "" {
		b.Types[full] = &DeclaredType{Type: sqltype.Opaque(full.String())}
	}
	return b.Type(n)
}

// Type resolves the name of a type.
func (b *Binder) Type(n *ast.TypeName) (sqlfunc.Type, bool) {
	name, at := unqualified(n.Names), int(n.Location)
	t, ok := sqltype.BuiltIn(name)
	b.checkTypeName(n)
	system, isSystem := b.extendedType(name)
	switch full, declared := b.FindType(n.Names); {
	case isSystem:
		t = system
	case declared != nil:
		t = declared.Type
		b.useType(n, full)
	case full.Name == sqltype.Citext.Name(), full.Name == sqltype.Hstore.Name():
		t = sqltype.Opaque(full.String())
	case !ok && b.refusesFeature(name, at):
		return t, false
	case replacements[name] != "":
		b.Errorf(pgerror.FeatureNotSupported, at, "use "+replacements[name], "the type %s is not supported", name)
		return t, false
	case !ok || n.Setof || n.PctType:
		code := pgerror.UndefinedObject
		if b.lacksSchema(n.Names) {
			code = pgerror.InvalidSchemaName
		}
		b.Errorf(code, at, SuggestSpelled(name, typeNames, AsIs), "there is no type %s", name)
		return t, false
	}
	switch {
	case len(n.ArrayBounds) > 1:
		return t, !b.report(at, pgtext.ErrDimensions)
	case len(n.ArrayBounds) == 1 && (t.Array || t == sqltype.Opaque("box")): // its text is not that of a plain array
		t = sqltype.Opaque(name + "[]")
	case len(n.ArrayBounds) == 1:
		t.Array = true
	}
	if len(n.Typmods) == 0 {
		return t, true
	}
	return b.withModifiers(t, name, modifiers(n), at)
}

func (b *Binder) withModifiers(t sqlfunc.Type, name string, m []int, at int) (sqlfunc.Type, bool) {
	hasLength := name == "varchar" || name == "bit" || name == "bpchar" && m[0] <= maxLength
	switch {
	case name == "numeric" && len(m) <= 2:
		t.Precision = m[0]
		t.Scale = append(m, 0)[1]
		if t.Precision >= 1 && t.Precision <= decimal.MaxDigits && t.Scale >= 0 && t.Scale <= t.Precision {
			return t, true
		}
		b.Errorf(pgerror.InvalidParameterValue, at, "",
			"numeric needs a precision from 1 to %d, and a scale from 0 to the precision", decimal.MaxDigits)
		return t, false
	case hasLength && len(m) == 1 && m[0] > 0:
		t.Precision = m[0]
	case slices.Contains([]string{"time", "timestamp", "timestamptz"}, name) && len(m) == 1 && m[0] >= 0:
		if m[0] < 6 {
			t.Precision, t.Scale = 6, m[0]
		}
	case t.Elem().IsOpaque(): // as in geometry(Point, 4326)
	default:
		b.Errorf(codeOfModifier(name, m), at, "write "+t.String()+" alone",
			"this modifier of the type %s is not supported", t)
		return t, false
	}
	return t, true
}

// modifiers returns the numbers after the name of a type, with -1 for anything else.
func modifiers(n *ast.TypeName) (all []int) {
	for _, m := range n.Typmods {
		if i := m.GetAConst().GetIval(); i != nil {
			all = append(all, int(i.Ival))
		} else {
			all = append(all, -1)
		}
	}
	return all
}

// Ordered returns a value that is compared, sorted or grouped by. It reports one whose type does not allow that.
func (b *Binder) Ordered(v sqlfunc.Value, at int) sqlfunc.Value {
	return b.at(at)(b.Locale.Ordered(v))
}

// codeOfModifier returns the SQLSTATE for the modifiers of a type that have been refused.
func codeOfModifier(name string, m []int) pgerror.Code {
	switch {
	case name == "interval", name == "bpchar" && m[0] > maxLength:
		return pgerror.FeatureNotSupported
	case slices.Contains([]string{"numeric", "varchar", "bpchar", "time", "timestamp", "timestamptz"}, name):
		return pgerror.InvalidParameterValue
	}
	return pgerror.SyntaxError // the type takes none
}
