package engine

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/op/gotype"
	"github.com/tridentd/tridentd/internal/op/updater"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// storedMap is a KeyedMap of one updater. Its types are registered with those of the updater's table.
type storedMap struct {
	table state.Schema
	name  string
	key   []state.Column // of an entry
}

func (m *storedMap) fullName() string { return plan.MapName(m.table.Name, m.name) }

// storedMap returns the map with a full name, or nil.
func (p *Pipeline) storedMap(name string) *storedMap {
	if i := slices.IndexFunc(p.types.maps, func(m *storedMap) bool { return m.fullName() == name }); i >= 0 {
		return p.types.maps[i]
	}
	return nil
}

// storesMap registers a map with the types of its entries.
func (p *Pipeline) storesMap(m *storedMap, key, value reflect.Type) {
	p.types.maps = append(p.types.maps, m)
	s := p.storedIn(m.table.Name)
	keys := s.add(plan.MapKeyType(m.name), key, gotype.Row, nil)
	keys.compared("the keys of a map decide the order of its entries")
	keys.Map = m.name
	s.add(plan.MapValueType(m.name), value, gotype.Row, nil).Map = m.name

	rewriteOthers := s.rewrite
	s.rewrite = func(r reshaping) rewriters {
		all := rewriteOthers(r)
		if _, changes := r.types[plan.MapValueType(m.name)]; changes {
			all[plan.RoleTimers] = updater.RewriteMap(m.name, len(m.table.Key), m.rewriter(r), all[plan.RoleTimers])
		}
		return all
	}
}

func (m *storedMap) rewriter(r reshaping) updater.RewriteEntry {
	r.row = new(convertedRow) // deleting an entry does not delete the updater's key
	rewrite := r.values(plan.MapValueType(m.name))
	return func(key, stored []byte) ([]byte, error) {
		*r.row = convertedRow{key: key}
		rewritten, err := rewrite(stored)
		if r.row.deleted {
			return nil, plan.ErrRowDeleted
		}
		return rewritten, err
	}
}

// checkKey returns an error unless a function of ConvertKeyed takes the updater's key together with the entry's.
func (m *storedMap) checkKey(c Conversion) error {
	want := slices.Concat(m.table.Key, m.key)
	if slices.EqualFunc(c.keyColumns, want, func(a, b state.Column) bool { return a.Type == b.Type }) {
		return nil
	}
	var fields []string
	for _, column := range want {
		fields = append(fields, column.Name+" "+column.Type)
	}
	return fmt.Errorf("the function takes the key %s, but needs a struct with the updater's key and the entry's: %s",
		c.key, strings.Join(fields, ", "))
}

// withSetMembers lets the conversion of a map take or return struct{}, which is stored as a bool: see setMember.
func (c Conversion) withSetMembers() Conversion {
	member := reflect.TypeFor[struct{}]()
	if c.from == member {
		convert := c.call
		c.from = reflect.TypeFor[bool]()
		c.call = func(row *convertedRow, _ any) (any, error) { return convert(row, new(struct{})) }
	}
	if c.to == member {
		convert := c.call
		c.to = reflect.TypeFor[bool]()
		c.call = func(row *convertedRow, old any) (any, error) {
			_, err := convert(row, old)
			return new(true), err
		}
	}
	return c
}
