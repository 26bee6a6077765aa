package engine

import (
	"reflect"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

// The compiler compiles generic code again in each package and for each type that uses it. That includes every method of
// a generic type, every promoted method, and all that they call, even if the program never calls them. A closure is
// copied to each place where its function is inlined. These rules keep the builds of users fast:
//
//   - A generic type has only the methods that users call, and embeds nothing that has methods.
//   - A generic function has only the lines that need the type, and leaves the others to ordinary functions.
//   - Those take boxed values. A boxed value is an any that holds a pointer to the value. It is valid only during the call
//     that receives it.
//   - A small generic function with a closure is marked go:noinline. So is a small function that generic code calls.

// attachBoxed adds a consumer of the boxed values of s.
func (s anyStream) attachBoxed(f func(b *builder) push[any]) {
	s.attach(builtConsumer(func(b *builder) any { return s.n.of.box(s.n.of.newVariable(), f(b)) }))
}

// mover is an operator that sends the values of a stream to other tasks, which emit them unchanged.
type mover struct {
	in  anyStream
	typ reflect.Type // of the values

	out     *flow
	step    *stepName
	results *node

	// These are set by begin.
	exchange *plan.Exchange
	index    int // of the exchange
	wire     *value.AnyWire
}

// moveKind is a kind of mover with its settings.
type moveKind interface {
	declare(m *mover)
}

// move returns the parts of the stream after a mover.
//
//go:noinline
func move(in *flow, n *node, kind moveKind) (*flow, *node) {
	results := n.of.newNode("")
	m := &mover{in: anyStream{in, n}, typ: n.of.Type, step: &results.stepName, results: results}
	kind.declare(m)
	return m.out, results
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
func (m *mover) send(n int, place func(*builder) placer) {
	m.in.sendRows(m.exchange, m.index, 0, n, m.wire, place)
}

// rowChoice selects the rows of a partition to emit, and returns them in output order. vals holds the boxed values,
// indexed by row.at.
type rowChoice func(t *rowsTask, vals []any, rows []row) []row

// receive defines the tasks of the partitions. Each partition is a shard, whose only group has all its rows.
func (m *mover) receive(choose rowChoice) {
	m.exchange.Next = func() plan.StageTask {
		received := &boxedSide{typ: m.typ, wire: m.wire}
		t := &rowsTask{chains: chains{n: boxedNode{m.results}}, stage: m.exchange, sides: []side{received}}
		t.take = func(t *rowsTask, _ []byte, rows []row) error {
			t.rc.key = nil // a rejected row is identified by its own location
			return passAll(t, received.vals, choose(t, received.vals, rows))
		}
		return t
	}
}

// boxedNode starts a chain that takes boxed values.
type boxedNode struct{ n *node }

func (n boxedNode) build(b *builder) any { return n.n.buildBoxed(b) }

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
