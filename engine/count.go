package engine

import "github.com/tridentd/tridentd/internal/plan"

// attachExchange is like attach for a consumer that sends the values to the exchange with the given index. It also
// counts the values that are sent, and gives them order keys if the exchange needs those.
//
//go:noinline
func attachExchange[T any](s Stream[T], index int, f func(b *builder) push[T]) {
	anyStream{s.flow, s.n}.attachSender(index, func(b *builder, c *sendCounter) any {
		send := f(b)
		return push[T](func(rc *rec, v T) {
			c.begin(rc)
			send(rc, v)
			c.end(rc)
		})
	})
}

// sendBoxed is attachExchange for boxed values. They are all in the variable that f gets.
func (s anyStream) sendBoxed(index int, f func(b *builder, variable any) func(rc *rec)) {
	s.attachSender(index, func(b *builder, c *sendCounter) any {
		variable := s.n.of.newVariable()
		send := f(b, variable)
		return s.n.of.box(variable, func(rc *rec, _ any) {
			c.begin(rc)
			send(rc)
			c.end(rc)
		})
	})
}

// attachSender adds a consumer that sends to an exchange. build returns its push, which must call the counter.
func (s anyStream) attachSender(index int, build func(b *builder, c *sendCounter) any) {
	s.p.inflows.add(index, s.at)
	s.p.sends(s.n.of.Type)
	s.attach(builtConsumer(func(b *builder) any {
		c := &sendCounter{index: index}
		b.begin = append(b.begin, func(*rec) { c.rows = 0 })
		b.end = append(b.end, func(rc *rec) { rc.tc.Rows.Add(plan.SentRows{To: index, Rows: c.rows}) })
		b.reachExchange(index)
		send := build(b, c)
		c.keys = s.p.newOrderKeys(b, s.p.inflows.order.byExchange[index])
		return send
	}))
}

// sendCounter surrounds each value that a task sends to one exchange.
type sendCounter struct {
	index int // of the exchange
	rows  int64
	keys  *orderKeys // nil if the exchange needs none
}

func (c *sendCounter) begin(rc *rec) {
	c.rows++
	if c.keys != nil {
		c.keys.beginSend(rc, c.index)
	}
}

func (c *sendCounter) end(rc *rec) {
	if c.keys != nil {
		rc.order.endSend()
	}
}

// forward passes a source's value, or an operator's result, to the task's chain. T must be the type of its first node.
func forward[T any](c *chains, v T) {
	c.rc.tc.Rows.Emitted++
	c.cur.push.(push[T])(&c.rc, v)
}
