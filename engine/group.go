package engine

import (
	"reflect"
	"strings"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// Grouped is a stream whose values are grouped by key.
type Grouped[K comparable, T any] struct {
	s       Stream[T]
	key     *func(T) K // see Pipeline.watch
	codec   *value.Codec[K]
	windows *windows // nil without windows
	late    *lateRecords
}

// GroupBy groups values with equal keys. A key is a scalar (string, integer, float, bool, decimal, time.Time) or a
// struct. The column of a scalar is called name (default "key"). The columns of a struct are its exported fields, in
// snake case unless tagged. All NaN keys form one group, as do -0 and 0. Null is a group of its own.
func GroupBy[K comparable, T any](s Stream[T], key func(T) K, name ...string) Grouped[K, T] {
	g := Grouped[K, T]{s: s, key: &key, late: new(lateRecords)}
	var err error
	if g.codec, err = value.KeyOf[K](name...); err != nil {
		s.p.errorf("GroupBy: %w", err)
		return g
	}
	s.p.declareGroup(g.codec.Any(), probe.Func1(&key))
	return g
}

func (p *Pipeline) declareGroup(keys value.AnyKey, function *probe.Function) {
	columns := columnNames(keys.Columns())
	p.sends(keys.Type())
	p.watchKey(new("group by "+columns), function)
	p.describe("  group by %s", columns)
}

// keyOf returns the key function of g, which calls that of a determinism check once there is one.
func keyOf[K comparable, T any](g Grouped[K, T]) func(T) K { return func(v T) K { return (*g.key)(v) } }

// group is a Grouped of any type.
type group struct {
	in      anyStream
	key     keyFunction
	codec   value.AnyKey
	isValid bool // otherwise an error has been recorded, and codec is not set
	windows *windows
	late    *lateRecords
}

//go:noinline
func groupOf[K comparable, T any](g Grouped[K, T]) *group {
	out := &group{in: anyStream{g.s.flow, g.s.n}, key: keysOf(g.key), isValid: g.codec != nil, windows: g.windows, late: g.late}
	if out.isValid {
		out.codec = g.codec.Any()
	}
	return out
}

func (g *group) newWriter(b *builder) *keyWriter { return g.key.newWriter(g.codec, b) }

// keyFunction is a user's function that returns the key of a value.
type keyFunction struct {
	typ reflect.Type // of the keys
	// call stores the key of a boxed value in a variable.
	call func(box, variable any)
}

// keysOf takes the variable that holds the function: see Pipeline.watch.
//
//go:noinline
func keysOf[K, T any](key *func(T) K) keyFunction {
	return keyFunction{reflect.TypeFor[K](), func(box, variable any) { *variable.(*K) = (*key)(*box.(*T)) }}
}

// keyWriter computes and encodes the keys of one task.
type keyWriter struct {
	call     func(box, variable any)
	variable any
	codec    *value.KeyVariable
	careful  bool
	encoded  []byte
}

func (f keyFunction) newWriter(codec value.AnyKey, b *builder) *keyWriter {
	variable := reflect.New(f.typ).Interface()
	return &keyWriter{call: f.call, variable: variable, codec: codec.Bind(variable), careful: b.careful}
}

// compute stores the key of a boxed value in the variable. If it returns false, the value is a bad record of the step.
func (w *keyWriter) compute(rc *rec, step string, box any) bool {
	if w.careful {
		return rc.guard(step, func() { w.call(box, w.variable) })
	}
	w.call(box, w.variable)
	return true
}

// encode is like compute, and also sets w.encoded.
func (w *keyWriter) encode(rc *rec, step string, box any) bool {
	if !w.compute(rc, step, box) {
		return false
	}
	var err error
	if w.encoded, err = w.codec.Append(w.encoded[:0]); err != nil {
		rc.bad(step, err)
	}
	return err == nil
}

func columnNames(cols []state.Column) string {
	names := make([]string, len(cols))
	for i, c := range cols {
		names[i] = c.Name
	}
	return "[" + strings.Join(names, ", ") + "]"
}
