package pgcatalog

import (
	_ "embed"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

//go:embed relations.txt
var relationsText string

// relation is a table or a view of the system catalog.
type relation struct {
	*sqlquery.Relation
	name relname.Name
	oid  uint32 // 0 for a view
	kind string
}

var relations = sync.OnceValue(func() (all []*relation) {
	for _, paragraph := range strings.Split(relationsText, "\n\n")[1:] {
		all = append(all, parseRelation(paragraph))
	}
	return all
})

// keywords is the relation that the function of this name returns.
var keywords = sync.OnceValue(func() *relation {
	return parseRelation("pg_catalog.pg_get_keywords() view word:text catcode:char barelabel:bool catdesc:text baredesc:text")
})

func parseRelation(text string) *relation {
	words := strings.Fields(text)
	r := &relation{Relation: &sqlquery.Relation{Name: words[0]}, name: nameOf(words[0]), kind: viewKind}
	if oid, err := strconv.Atoi(words[1]); err == nil {
		r.oid, r.kind = uint32(oid), tableKind
	}
	for _, word := range words[2:] {
		word, notNull := strings.CutSuffix(word, "!")
		name, typeName, _ := strings.Cut(word, ":")
		r.Columns = append(r.Columns, sqlquery.Column{Name: name, Type: columnType(typeName), NotNull: notNull})
	}
	return r
}

// columnType returns the type of a column in relations.txt. It is text for those that only PostgreSQL can read.
func columnType(name string) sqlfunc.Type {
	name, array := strings.CutSuffix(name, "[]")
	t, known := sqltype.System(name)
	if !known {
		t, known = sqltype.Named(name)
	}
	switch {
	case name == "xid":
		t = sqltype.OID
	case !known:
		t = sqlfunc.Text
	}
	t.Array = t.Array || array
	return t
}

// row has the values of a row by the names of their columns. The others are null, or zero if they are never null.
type row map[string]any

func (r *relation) values(rows []row) [][]value.Value {
	all := make([][]value.Value, len(rows))
	for i, fields := range rows {
		all[i] = make([]value.Value, len(r.Columns))
		used := 0
		for k, column := range r.Columns {
			if field, given := fields[column.Name]; given {
				all[i][k], used = valueOf(field), used+1
			} else if column.NotNull {
				all[i][k] = zero(column.Type)
			}
		}
		if used != len(fields) {
			panic(fmt.Sprintf("pgcatalog: %s lacks a column of %v", r.Name, fields))
		}
	}
	return all
}

func zero(t sqlfunc.Type) value.Value {
	return map[vec.Kind]value.Value{
		vec.Bool: value.BoolOf(false), vec.Int: value.IntOf(0), vec.Float: value.FloatOf(0), vec.String: value.StringOf(""),
		vec.List: value.ListOf(nil),
	}[t.Column().Kind]
}

func valueOf(field any) value.Value {
	switch f := field.(type) {
	case nil:
		return value.Value{}
	case bool:
		return value.BoolOf(f)
	case int:
		return value.IntOf(int64(f))
	case uint32:
		return value.IntOf(int64(f))
	case float64:
		return value.FloatOf(f)
	case string:
		return value.StringOf(f)
	case time.Time:
		return value.TimeOf(f.Truncate(time.Microsecond).UnixNano())
	case []int:
		return listOf(f)
	case []uint32:
		return listOf(f)
	case []string:
		return listOf(f)
	}
	panic(fmt.Sprintf("pgcatalog: a field is a %T", field))
}

func listOf[T any](fields []T) value.Value {
	list := slices.Grow([]value.Value(nil), len(fields))
	for _, f := range fields {
		list = append(list, valueOf(f))
	}
	return value.ListOf(list)
}
