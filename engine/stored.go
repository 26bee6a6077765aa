package engine

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/op/gotype"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Each operator registers the Go types that it stores, so that the store can record their shapes. stored_operators.go
// has what differs between operators.

// goTypes collects the Go types of a pipeline.
type goTypes struct {
	states      []*storedState
	maps        []*storedMap
	decoded     map[string]*shape.Shape // by source
	sent        []*shape.Shape          // what tasks send to each other
	conversions []Conversion
	marshaled   []reflect.Type // see plan.GoTypes
}

// storedState lists the Go types in a state and its companions.
type storedState struct {
	name   *string // Stream.Name may still change it
	types  []*storedType
	folded reflect.Type   // the input of a Fold, which is encoded even if it is not stored
	listed []reflect.Type // the types in the results of aggregates that return lists
	// rewrite returns the functions that rewrite the rows. It is nil if no type can be rewritten.
	rewrite func(reshaping) rewriters
	// finish, unless it is nil, completes the types once all operators have been declared.
	finish func()
}

// rewriters has a function for each state that may hold Go values, by its role.
type rewriters map[plan.Role]plan.RewriteRow

type storedType struct {
	plan.StoredType
	codec *gotype.Type // nil for a list of aggregates
}

// The values of plan.StoredType.Name. Stores have them, so they must not change.
const (
	storedKey        = "key"
	storedValue      = "value"
	storedLeft       = "left value"
	storedRight      = "right value"
	storedInput      = "input"
	storedAggregates = "aggregates"
)

// stores registers a state with the type of its key, which is nil if the user has not chosen it.
func (p *Pipeline) stores(name *string, key reflect.Type) *storedState {
	s := &storedState{name: name}
	p.types.states = append(p.types.states, s)
	if key != nil {
		s.add(storedKey, key, gotype.Row, nil).compared("a key decides the shard and the order of its rows")
	}
	return s
}

// add registers a type. columns are those that it has in the state's schema.
func (s *storedState) add(name string, t reflect.Type, e gotype.Encoding, columns []state.Column) *storedType {
	codec, err := gotype.Of(t, e)
	if err != nil { // the operator has recorded the error
		return new(storedType)
	}
	if len(columns) == 1 {
		codec.NameColumn(columns[0].Name)
	}
	stored := s.addShape(name, codec.Shape, columns)
	stored.codec = codec
	stored.GoName = t.String()
	return stored
}

func (s *storedState) addShape(name string, of *shape.Shape, columns []state.Column) *storedType {
	t := &storedType{StoredType: plan.StoredType{Name: name, Shape: of}}
	for _, c := range columns {
		t.Columns = append(t.Columns, c.Name)
	}
	s.types = append(s.types, t)
	return t
}

// compared notes that the type's encoding must not change at all, and why.
func (t *storedType) compared(reason string) {
	t.Fixed = reason
	t.Compared = true
}

func (s *storedState) named(name string) *storedType {
	return s.types[slices.IndexFunc(s.types, func(t *storedType) bool { return t.Name == name })]
}

// planned returns the types as a plan has them.
func (s *storedState) planned() (all plan.StoredTypes) {
	for _, t := range s.types {
		all = append(all, t.StoredType)
	}
	return all
}

// storedIn returns the registration of a state, or nil.
func (p *Pipeline) storedIn(name string) *storedState {
	if i := slices.IndexFunc(p.types.states, func(s *storedState) bool { return *s.name == name }); i >= 0 {
		return p.types.states[i]
	}
	return nil
}

// sends registers a type whose values tasks may send to each other.
func (p *Pipeline) sends(t reflect.Type) {
	for _, e := range []gotype.Encoding{gotype.Wire, gotype.Row} {
		if codec, err := gotype.Of(t, e); err == nil {
			p.types.sent = append(p.types.sent, codec.Shape)
		}
	}
}

// decodes registers the type of a source's values.
func (p *Pipeline) decodes(source string, t reflect.Type) {
	if p.types.decoded == nil {
		p.types.decoded = map[string]*shape.Shape{}
	}
	if codec, err := gotype.Of(t, gotype.Wire); err == nil {
		p.types.decoded[source] = codec.Shape
	}
}

// planTypes adds the registered types to the plan's definition.
func (p *Pipeline) planTypes(pl *plan.Plan) []error {
	states := map[string]plan.StoredTypes{}
	for _, s := range p.types.states {
		if s.finish != nil {
			s.finish()
			s.finish = nil
		}
		for _, t := range s.types {
			states[*s.name] = append(states[*s.name], t.StoredType)
		}
	}
	pl.Definition.Types = plan.GoTypes{
		States: states, Decoded: p.types.decoded,
		Digest: digestOf(hashed(states)), Exchanged: digestOf(states, p.types.sent),
	}
	p.types.planMethods(pl)
	pl.Reshaper = p.reshape
	return p.planConversions()
}

func digestOf(shapes ...any) string {
	text, err := json.Marshal(shapes)
	if err != nil {
		panic(err) // a shape holds only strings and numbers
	}
	return fmt.Sprintf("%016x", xxhash.Sum64(text))
}
