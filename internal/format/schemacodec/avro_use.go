package schemacodec

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
)

// avroUse says which parts of a value the pipeline reads, by the reader's names. It is nil for an unused value.
type avroUse struct {
	each    *avroUse            // the use of every member or element, or nil
	members map[string]*avroUse // the used members, if each is nil
}

// wholeUse is the use of a value with all its parts.
var wholeUse = func() *avroUse {
	u := new(avroUse)
	u.each = u
	return u
}()

// member returns the use of a record's field or of a map's entry.
func (u *avroUse) member(name string) *avroUse {
	if u == nil {
		return nil
	}
	return cmp.Or(u.each, u.members[name])
}

// field returns the use of a writer's field that the reader has under the given names.
func (u *avroUse) field(names []string) (use *avroUse) {
	for _, name := range names {
		if m := u.member(name); m != nil && use != nil {
			return wholeUse
		} else if m != nil {
			use = m
		}
	}
	return use
}

// elements returns the use of an array's elements.
func (u *avroUse) elements() *avroUse {
	if u == nil {
		return nil
	}
	return cmp.Or(u.each, wholeUse)
}

// useOfColumns returns the parts that fill the columns at and below n.
func useOfColumns(n *node) *avroUse {
	if n.col != nil {
		return wholeUse
	}
	u := &avroUse{members: map[string]*avroUse{}}
	for _, m := range n.members {
		u.members[m.name] = useOfColumns(m)
	}
	return u
}

// goUses finds the parts of a value that a Go type has fields for. It caches the result by type, because types may be
// recursive.
type goUses map[reflect.Type]*avroUse

func (g goUses) of(t reflect.Type) *avroUse {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if u, ok := g[t]; ok {
		return u
	}
	u := new(avroUse)
	g[t] = u
	switch t.Kind() {
	case reflect.Struct:
		u.members = map[string]*avroUse{}
		g.addFields(u, []reflect.Type{t})
	case reflect.Slice, reflect.Array, reflect.Map:
		u.each = g.of(t.Elem())
	default:
		u.each = wholeUse
	}
	return u
}

// addFields adds the fields of the last struct in path, which the earlier ones embed. It may add more than the library
// decodes, but never less.
func (g goUses) addFields(u *avroUse, path []reflect.Type) {
	for f := range path[len(path)-1].Fields() {
		tag := strings.Split(f.Tag.Get("avro"), ",")
		if name := cmp.Or(tag[0], f.Name); u.members[name] != nil {
			u.members[name] = wholeUse
		} else if f.IsExported() || f.Anonymous {
			u.members[name] = g.of(f.Type)
		}
		inner := f.Type
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		flat := f.Anonymous || strings.Contains(f.Tag.Get("avro"), "inline")
		if flat && inner.Kind() == reflect.Struct && !slices.Contains(path, inner) {
			g.addFields(u, append(path, inner))
		}
	}
}
