package engine

import (
	"reflect"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

// The compiler instantiates every method of Stream, and all generic code that it calls, for each type of value in a
// program, even if the program never calls the method. To keep builds fast, those methods have little generic code.
// The operators that only move values between tasks are written once, for boxed values. A boxed value is an any that
// holds a pointer to the value.

// mover is an operator that sends the values of a stream to other tasks, which emit them unchanged.
type mover struct {
	// in has the boxed input. A value is valid only during the call that receives it.
	in  Stream[any]
	typ reflect.Type // of the values

	out  *flow
	step *stepName
	emit boxedNode

	// These are set by begin.
	exchange *plan.Exchange
	index    int // of the exchange
	wire     *value.AnyWire
}

// moveKind is a kind of mover with its settings. These are structs, because a function that returns a closure would be
// inlined into the methods of Stream, together with that closure.
type moveKind interface {
	declare(m *mover)
}

// move returns the stream after a mover.
func move[T any](s Stream[T], kind moveKind) Stream[T] {
	out := &node[T]{}
	m := newMover(s.flow, reflect.TypeFor[T](), &out.stepName, func(b *builder) push[any] {
		next := out.build(b)
		return func(rc *rec, v any) { next(rc, *v.(*T)) }
	})
	kind.declare(m)
	for _, consumer := range m.in.n.outs {
		attach(s, func(b *builder) push[T] {
			next, box := consumer(b), new(T)
			return func(rc *rec, v T) {
				*box = v
				next(rc, box)
			}
		})
	}
	return Stream[T]{flow: m.out, n: out}
}

func newMover(in *flow, typ reflect.Type, step *stepName, emit boxedNode) *mover {
	return &mover{in: Stream[any]{flow: in, n: &node[any]{}}, typ: typ, step: step, emit: emit}
}

// begin adds the operator's exchange to the pipeline. It fails if the values cannot be sent.
func (m *mover) begin(kind string) (err error) {
	m.out, m.exchange, m.index = m.in.p.addRowsExchange(m.step, kind, "")
	after(m.out, m.in.flow)
	m.in.p.sends(m.typ)
	m.in.p.noteSent(m.exchange, m.typ)
	m.wire, err = value.AnyWireOf(m.typ)
	return err
}

// send makes the upstream tasks send each value to the partitions that place chooses, out of n.
func (m *mover) send(n int, place func(*builder) placer[any]) {
	encode := func(dst []byte, v *any) ([]byte, error) { return m.wire.Append(dst, *v) }
	sendRows(m.in, m.exchange, m.index, 0, n, encode, place)
}

// rowChoice selects the rows of a partition to emit, and returns them in output order. vals holds the boxed values,
// indexed by row.at.
type rowChoice func(t *rowsTask[any], vals []any, rows []row) []row

// receive defines the tasks of the partitions. Each partition is a shard, whose only group has all its rows.
func (m *mover) receive(choose rowChoice) {
	m.exchange.Next = func() plan.StageTask {
		received := &boxedSide{typ: m.typ, wire: m.wire}
		t := &rowsTask[any]{chains: chains[any]{n: m.emit}, stage: m.exchange, sides: []side{received}}
		t.take = func(t *rowsTask[any], _ []byte, rows []row) error {
			t.rc.key = nil // a rejected row is identified by its own location
			return passAll(t, received.vals, choose(t, received.vals, rows))
		}
		return t
	}
}

// boxedNode builds the function that passes boxed values to the consumers of a node.
type boxedNode func(*builder) push[any]

func (n boxedNode) build(b *builder) push[any] { return n(b) }

// boxedSide is like sideOf for boxed values.
type boxedSide struct {
	typ  reflect.Type
	wire *value.AnyWire
	vals []any
}

func (s *boxedSide) reset()    { s.vals = nil }
func (s *boxedSide) size() int { return len(s.vals) }

func (s *boxedSide) add(b []byte) ([]byte, int, error) {
	box := reflect.New(s.typ).Interface()
	b, err := s.wire.DecodeInto(b, box)
	s.vals = append(s.vals, box)
	return b, len(s.vals) - 1, err
}
