package pgcatalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/operate/pgvalue"
)

const varcharOID = 1043

// dataType is a row of pg_type.
type dataType struct {
	relname.Name
	oid            uint32
	kind, category string // typtype and typcategory
	size           int
	collation      uint32
	element, array *dataType
	labels         []string // of an enum
}

func (c *Catalog) addType(t *dataType) *dataType {
	c.types = append(c.types, t)
	c.typeOf[t.oid] = t
	for _, suffix := range routineSuffixes {
		if name := t.routine(suffix); !slices.Contains(c.routines, name) {
			c.routines = append(c.routines, name)
		}
	}
	return t
}

func (c *Catalog) addWithArray(t *dataType, arrayOID uint32) {
	c.addType(t).array = c.addType(&dataType{
		Name: relname.Name{Schema: t.Schema, Name: "_" + t.Name.Name}, oid: arrayOID, kind: "b", category: "A", size: -1,
		collation: t.collation, element: t,
	})
}

func (c *Catalog) addBuiltInTypes() {
	named := func(name string) relname.Name { return relname.Name{Schema: systemSchema, Name: name} }
	for _, b := range pgvalue.BuiltIns {
		sql := sqltype.Opaque(b.Name) // which has the OIDs of the name
		t := &dataType{Name: named(b.Name), oid: sql.OID(), kind: "b", category: b.Category, size: int(b.Size), collation: collationOf(sql)}
		if strings.HasSuffix(b.Name, "multirange") {
			t.kind = "m"
		} else if b.Category == "R" {
			t.kind = "r"
		}
		c.addWithArray(t, sql.ArrayOf().OID())
	}
	c.addType(&dataType{Name: named("unknown"), oid: pgvalue.UnknownOID, kind: "p", category: "X", size: -2})
	for _, p := range pseudoTypes {
		c.addType(&dataType{Name: named(p.name), oid: p.oid, kind: "p", category: "P", size: p.size})
	}
}

// pseudoTypes are those that only functions take or return. Clients name them when they list functions.
var pseudoTypes = []struct {
	name string
	oid  uint32
	size int
}{
	{"record", pgvalue.RecordOID, -1},
	{"void", pgvalue.VoidOID, 4},
	{"cstring", 2275, -2},
	{"any", 2276, 4},
	{"anyarray", 2277, -1},
	{"trigger", 2279, 4},
	{"language_handler", 2280, 4},
	{"internal", 2281, 8},
	{"anyelement", 2283, 4},
	{"anynonarray", 2776, 4},
	{"fdw_handler", 3115, 4},
	{"anyenum", 3500, 4},
	{"anyrange", 3831, -1},
	{"event_trigger", 3838, 4},
}

func (c *Catalog) addEnum(t sqlfunc.Type) {
	if oid := pgvalue.OID(t); c.typeOf[oid] == nil {
		name := nameOf(t.Name())
		c.addSchema(name.Schema)
		c.addWithArray(&dataType{Name: name, oid: oid, kind: "e", category: "E", size: 4, labels: t.Labels()}, pgvalue.OID(t.ArrayOf()))
	}
}

// routine returns the name of a function that reads or writes the type. Drivers recognize arrays and enums by these.
func (t *dataType) routine(suffix string) string {
	family, generic := map[string]string{"e": "enum", "r": "range", "m": "multirange"}[t.kind]
	switch {
	case t.element != nil:
		return "array_" + suffix
	case generic:
		return family + "_" + suffix
	case t.Name.Name == "money":
		return "cash_" + suffix
	case t.Name.Name == "polygon":
		return "poly_" + suffix
	case t.Name.Name == "refcursor":
		return "text" + suffix
	case strings.Contains("BZSNAX", t.category) && t.Name.Name != "numeric",
		strings.Contains(" bytea tid xid cid xid8 aclitem tsvector tsquery ", " "+t.Name.Name+" "):
		return t.Name.Name + suffix
	}
	return t.Name.Name + "_" + suffix
}

var routineSuffixes = []string{"in", "out", "recv", "send"}

func routineOID(name string) uint32 { return pgvalue.StableOID("function", name) }

// standardNames has the names that format_type uses for built-in types. %s stands for the modifier.
var standardNames = map[string]string{
	"bool": "boolean", "int2": "smallint", "int4": "integer", "int8": "bigint", "float4": "real", "float8": "double precision",
	"char": `"char"`, "bpchar": "character%s", "varchar": "character varying%s", "numeric": "numeric%s",
	"bit": "bit%s", "varbit": "bit varying%s", "time": "time%s without time zone", "timetz": "time%s with time zone",
	"timestamp": "timestamp%s without time zone", "timestamptz": "timestamp%s with time zone", "any": `"any"`,
}

// formatType is format_type. A nil modifier is null, which is not the same as none.
func (s *scope) formatType(oid uint32, modifier *int64) string {
	t := s.typeOf[oid]
	switch {
	case oid == 0:
		return "-"
	case t == nil:
		return "???"
	case t.element != nil:
		return s.formatType(t.element.oid, modifier) + "[]"
	case t.Schema != systemSchema:
		return s.qualified(t.Name, s.findType([]string{t.Name.Name}) == t)
	}
	name, suffix := t.Name.Name, ""
	switch {
	case modifier == nil:
	case *modifier < 0 && name == "bpchar":
		return name
	case *modifier < 0 && name == "bit":
		return `"bit"`
	case *modifier < 0:
	case name == "numeric":
		suffix = fmt.Sprintf("(%d,%d)", (*modifier-4)>>16, (*modifier-4)&0xffff)
	case t.category == "S":
		suffix = fmt.Sprintf("(%d)", *modifier-4)
	default:
		suffix = fmt.Sprintf("(%d)", *modifier)
	}
	if standard, ok := standardNames[name]; ok {
		return strings.Replace(standard, "%s", suffix, 1)
	}
	return name
}
