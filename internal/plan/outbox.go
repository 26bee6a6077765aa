package plan

import (
	"slices"
	"sync"

	"github.com/tridentd/tridentd/internal/base/hotkey"
	"github.com/tridentd/tridentd/internal/base/spill"
)

// Outbox provides TaskContext.Out to one task after another. The Deltas of an exchange get their memory when the task
// first adds to them, so a task costs nothing for the exchanges that it sends nothing to.
type Outbox struct {
	// Keys is the TaskContext.Keys of those tasks. It is kept here because it also has an element for each exchange.
	Keys *hotkey.Sampler

	exchanges []*Exchange
	shards    int
	out       []*Deltas
	// freed has the buffers of the previous task whose deltas have spilled, by exchange.
	freed map[int]deltaBuffers

	// These belong to the current task.
	space  *spill.Space
	spares *Spares
	opened Outgoing
}

// usualTargets is the number of exchanges that most tasks send to at most.
const usualTargets = 3

// NewOutbox returns an outbox for the exchanges of a plan with the given number of shards.
func NewOutbox(exchanges []*Exchange, shards int) *Outbox {
	o := &Outbox{exchanges: exchanges, shards: shards, out: make([]*Deltas, len(exchanges))}
	adjacent := make([]Deltas, len(exchanges))
	for i := range adjacent {
		o.out[i] = &adjacent[i]
		o.empty(i)
	}
	return o
}

func (o *Outbox) empty(exchange int) {
	*o.out[exchange] = Deltas{shards: o.shards, outbox: o, exchange: exchange}
}

// Begin returns the TaskContext.Out of a task, whose deltas take their memory from spares and spill to space. The
// previous task must have reached Finish, so the outbox of a failed task cannot be used again.
func (o *Outbox) Begin(space *spill.Space, spares *Spares) []*Deltas {
	o.space, o.spares = space, spares
	return o.out
}

// open prepares the deltas for an exchange for their first entry.
func (o *Outbox) open(exchange int) {
	d := o.spares.take(exchange)
	d.Reset(o.shards)
	if free, ok := o.freed[exchange]; ok {
		d.deltaBuffers = free
	}
	d.Bind(o.space, o.exchanges[exchange].IsLookup())
	*o.out[exchange] = *d
	if o.opened == nil {
		o.opened = make(Outgoing, 0, usualTargets)
	}
	o.opened = append(o.opened, DeltasFor{To: exchange, Deltas: d})
}

// Finish moves the task's deltas out of the outbox, and returns them finished.
func (o *Outbox) Finish() Outgoing {
	sent := o.opened
	reused := o.freed
	o.freed = nil
	for _, d := range sent {
		*d.Deltas = *o.out[d.To]
		o.empty(d.To)
		free := d.finish()
		if _, ok := reused[d.To]; ok && d.runs == nil {
			d.shrink() // they stay in memory, and their account does not cover the spare room
		}
		if free.arena == nil {
			continue
		}
		if o.freed == nil {
			o.freed = map[int]deltaBuffers{}
		}
		o.freed[d.To] = free
	}
	slices.SortFunc(sent, func(a, b DeltasFor) int { return a.To - b.To })
	o.space = nil
	o.spares = nil
	o.opened = nil
	return sent
}

// Release frees the buffers that the outbox keeps for its next task.
func (o *Outbox) Release() { o.freed = nil }

// Outgoing holds the deltas of a finished task, in the order of the exchanges. It lists only those that have any.
type Outgoing []DeltasFor

// DeltasFor are the deltas that a task has for one exchange.
type DeltasFor struct {
	To int // an index in Plan.Exchanges
	*Deltas
}

// For returns the deltas for an exchange, or nil if there are none.
func (o Outgoing) For(exchange int) *Deltas {
	for _, d := range o {
		if d.To == exchange {
			return d.Deltas
		}
	}
	return nil
}

// Spares keeps the memory of deltas for later tasks of the same source or stage. The zero value is empty. It is safe
// for concurrent use.
type Spares struct {
	mu         sync.Mutex        // guards byExchange; a leaf
	byExchange map[int][]*Deltas // in one list for all exchanges, each buffer would grow to the needs of all
}

func (s *Spares) take(exchange int) *Deltas {
	s.mu.Lock()
	defer s.mu.Unlock()
	free := s.byExchange[exchange]
	if len(free) == 0 {
		return new(Deltas)
	}
	last := len(free) - 1
	d := free[last]
	free[last], s.byExchange[exchange] = nil, free[:last]
	return d
}

// Put takes back deltas to which nothing refers any more.
func (s *Spares) Put(sent Outgoing) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byExchange == nil {
		s.byExchange = map[int][]*Deltas{}
	}
	for _, d := range sent {
		s.byExchange[d.To] = append(s.byExchange[d.To], d.Deltas)
	}
}
