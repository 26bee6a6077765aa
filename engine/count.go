package engine

import (
	"reflect"

	"github.com/tridentd/tridentd/internal/plan"
)

// attachExchange is like attach for a consumer that sends the values to the exchange with the given index. It also
// counts the values that are sent, and gives them order keys if the exchange needs those.
func attachExchange[T any](s Stream[T], index int, f func(b *builder) push[T]) {
	s.p.inflows.add(index, s.at)
	s.p.sends(reflect.TypeFor[T]())
	attach(s, func(b *builder) push[T] {
		var rows int64
		b.begin = append(b.begin, func(*rec) { rows = 0 })
		b.end = append(b.end, func(rc *rec) { rc.tc.Rows.Add(plan.SentRows{To: index, Rows: rows}) })
		b.reachExchange(index)
		send := f(b)
		if keys := s.p.newOrderKeys(b, s.p.inflows.order.byExchange[index]); keys != nil {
			return func(rc *rec, v T) {
				rows++
				keys.beginSend(rc, index)
				send(rc, v)
				rc.order.endSend()
			}
		}
		return func(rc *rec, v T) {
			rows++
			send(rc, v)
		}
	})
}

// forward passes a source's value, or an operator's result, to the task's chain.
func (c *chains[T]) forward(v T) {
	c.rc.tc.Rows.Emitted++
	c.cur.push(&c.rc, v)
}
