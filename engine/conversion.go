package engine

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/op/gotype"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Conversion is an element of [Migration.Convert]. [Convert] and [ConvertKeyed] return one.
type Conversion struct {
	state      string
	from, to   reflect.Type
	key        reflect.Type // nil unless the function takes the key
	keyColumns []state.Column
	// call takes a pointer to the old value, and returns a pointer to the new one.
	call func(row *convertedRow, old any) (any, error)
}

// Convert keeps the rows of a state after any edit of a type that it stores, without reading the input again. The
// migration replaces each stored value with the result of f:
//
//	engine.Convert("accounts", func(old accountV1) (Account, error) { return Account{Cents: old.Euros * 100}, nil })
//
// New is a type that the state has now: that of its rows, of an accumulator, or of the values that wait in it. Old is a
// copy of that type as it was, under any name. Keys and the rows that an operator retracts cannot be converted. For the
// values of a [KeyedMap], pass TABLE.MAP as the state.
//
// An agg.Fold in session windows or with a TTL in event time also stores its input, and folds that again. A migration
// that converts its accumulator must therefore convert its input too. It is refused unless the converted input folds
// to the converted accumulator. If both have the same type, f is applied to both.
//
// The converted values are not emitted, so the states and sinks downstream keep their rows. f must depend only on its
// argument. If it fails or panics, the migration stops and leaves the store unchanged.
//
// If only the meaning of the values changes, such as their unit, also use [State.Version] or [WithRevision]. Otherwise
// the previous program can still start on the converted values.
func Convert[Old, New any](state string, f func(Old) (New, error)) Conversion {
	call := func(_ *convertedRow, old any) (any, error) {
		converted, err := f(*old.(*Old))
		return &converted, err
	}
	return Conversion{state: state, from: reflect.TypeFor[Old](), to: reflect.TypeFor[New](), call: call}
}

// planConversions finds the stored types to which each function of the migration can apply.
func (p *Pipeline) planConversions() (errs []error) {
	for i, c := range p.types.conversions {
		owner, inMap := c.state, ""
		if m := p.storedMap(c.state); m != nil {
			owner, inMap = m.table.Name, m.name
			c = c.withSetMembers()
			p.types.conversions[i] = c
		}
		from, err := c.arguments(p.storedIn(owner), inMap)
		if err == nil {
			err = c.checkKey(p)
		}
		if err != nil {
			err = fmt.Errorf("migration %s: Convert of state %s: %w", p.migration.Name, c.state, err)
			errs = append(errs, batch.NewError(batch.Permanent, batch.CodeConfiguration, "", err, ""))
			continue
		}
		p.migration.Convert[i] = plan.Conversion{State: owner, Map: inMap, GoName: c.to.String(), From: from}
	}
	return errs
}

// arguments returns plan.Conversion.From for a state, which may be nil, or for one of its maps.
func (c Conversion) arguments(s *storedState, inMap string) (map[string]*shape.Shape, error) {
	if s == nil {
		return nil, fmt.Errorf("the pipeline stores no Go values under the name %q", c.state)
	}
	from := map[string]*shape.Shape{}
	var others []string
	var obstacle string
	for _, t := range s.types {
		switch {
		case t.codec == nil || t.Map != inMap:
		case t.codec.Go != c.to:
			others = append(others, t.GoName)
		case t.Fixed != "":
			obstacle = t.Fixed
		default:
			old, err := gotype.Of(c.from, t.codec.Encoding)
			if err != nil {
				return nil, err
			}
			from[t.Name] = old.Shape
		}
	}
	switch {
	case len(from) > 0:
		return from, nil
	case obstacle != "":
		return nil, fmt.Errorf("%s; use Rebuild instead", obstacle)
	}
	return nil, fmt.Errorf("the function returns %s, but the state has %s", c.to, strings.Join(slices.Compact(others), ", "))
}

// reshape implements plan.Reshaper.
func (p *Pipeline) reshape(name string, types map[string]plan.Reshaping) map[string]plan.RewriteRow {
	s := p.storedIn(name)
	r := reshaping{state: s, types: types, conversions: p.types.conversions, row: new(convertedRow)}
	byRole := s.rewrite(r)
	if r.takesKeys() {
		byRole = r.withKeys(byRole, len(p.keyedSchema(name).Key))
	}
	return byRole.byName(name)
}

// byName returns the functions by the names of the states that belong to owner.
func (all rewriters) byName(owner string) map[string]plan.RewriteRow {
	named := map[string]plan.RewriteRow{}
	for role, rewrite := range all { // order: the result is a map
		named[role.Of(owner)] = rewrite
	}
	return named
}

// reshaping is what a migration does to the types of one state.
type reshaping struct {
	state       *storedState
	types       map[string]plan.Reshaping
	conversions []Conversion
	row         *convertedRow
	// check, unless it is nil, gets each decoded value of the types, and no value is rewritten.
	check func(t *gotype.Type, v any) error
}

// origins returns the previous position of each field of the named type, or -1.
func (r reshaping) origins(name string) []int {
	is := r.state.named(name).Shape
	if how, changes := r.types[name]; changes {
		return shape.Origins(how.Stored, is)
	}
	return shape.Origins(is, is)
}

// dropped returns the previous positions of the fields of the named type whose values are deleted.
func (r reshaping) dropped(name string) (positions []int) {
	how, changes := r.types[name]
	if !changes {
		return nil
	}
	for i, f := range how.Stored.Fields {
		if slices.Contains(how.Stored.Dropped, f.Name) {
			positions = append(positions, i)
		}
	}
	return positions
}

// values returns the function that rewrites the values of the named type. It keeps them if the type does not change.
func (r reshaping) values(name string) plan.RewriteValue {
	how, changes := r.types[name]
	if !changes {
		return func(stored []byte) ([]byte, error) { return stored, nil }
	}
	to := r.state.named(name).codec
	from := to
	convert := func(_ *convertedRow, v any) (any, error) { return v, nil }
	var restore func(stored, rewritten []byte) ([]byte, error)
	if how.Conversion < 0 {
		restore = to.RestoreRemoved(how.Stored)
	} else {
		c := r.conversions[how.Conversion]
		from, _ = gotype.Of(c.from, to.Encoding) // planConversions has checked it
		convert = c.call
	}
	return func(stored []byte) (rewritten []byte, err error) {
		defer func() {
			if v := recover(); v != nil {
				err = conversionError(to, panicError(v))
			}
		}()
		if len(stored) == 0 { // only the value's key is stored
			return stored, nil
		}
		v, err := from.Decode(how.Stored, stored)
		if err != nil {
			return nil, err
		}
		if r.check != nil {
			return stored, r.check(to, v)
		}
		if v, err = convert(r.row, v); err == nil {
			rewritten, err = to.Encode(v)
		}
		if err == nil && restore != nil {
			return restore(stored, rewritten)
		}
		return rewritten, conversionError(to, err)
	}
}

func conversionError(to *gotype.Type, err error) error {
	if err == nil {
		return nil
	}
	return batch.NewError(batch.Permanent, batch.CodeUserError, "migrate",
		fmt.Errorf("converting a stored value to %s: %w", to.Go, err), "fix the function; the store is unchanged")
}

// spellConversions returns the Go source of Migration.Convert, for use in messages.
func spellConversions(all []plan.Conversion) string {
	var calls []string
	for _, c := range all {
		calls = append(calls, fmt.Sprintf("engine.Convert(%q, func(old Old) (%s, error) { ... })", c.Target(), c.GoName))
	}
	return "[]engine.Conversion{" + strings.Join(calls, ", ") + "}"
}
