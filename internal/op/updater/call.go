package updater

import (
	"fmt"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Call collects the effects of one call of a user's function. Its methods copy their arguments.
type Call struct {
	// Context has the key, the batch and the clock.
	Context *plan.KeyContext
	// Time is the time of the call; txstate.NoTime for a record without an event time.
	Time int64

	firing  int64  // the time of the timer that is being handled; txstate.NoTime for a record
	value   []byte // empty if the key has none
	edits   []timerEdit
	results []byte // each with its length
	failure error  // follows the bad-record policy
	fatal   error  // fails the batch

	table    string  // the name of the updater's table
	maps     *mapSet // nil until a function uses a map
	buf      []byte  // holds a value that has been set
	measured int     // the size of the effects that is known to fit in memory
}

type timerEdit struct {
	at      int64
	cancels bool
}

func (c *Call) begin(context *plan.KeyContext, value []byte, at int64) {
	c.Context = context
	c.Time = at
	c.firing = txstate.NoTime
	c.value = value
	c.edits = c.edits[:0]
	c.results = c.results[:0]
	c.failure, c.fatal = nil, nil
	c.measured = 0
}

// end takes the function's error, and reverts what a failed call has done to its maps.
func (c *Call) end(err error) {
	c.Fail(err)
	if c.maps != nil {
		c.maps.endCall(c.Context.Index, c.failure != nil)
	}
}

// Map returns the key's map with the given name.
func (c *Call) Map(name string) *Map {
	if c.maps == nil {
		c.maps = &mapSet{table: c.table}
	}
	return c.maps.get(c.Context.Index, name)
}

// Value returns the key's row, which is empty if it has none.
func (c *Call) Value() []byte { return c.value }

// Set replaces the key's row. An empty one deletes it.
func (c *Call) Set(row []byte) {
	c.buf = append(c.buf[:0], row...)
	c.value = c.buf
	c.measure()
}

// Emit adds a result.
func (c *Call) Emit(result []byte) {
	if c.fatal == nil {
		c.results = enc.AppendBytes(c.results, result)
		c.measure()
	}
}

// SetTimer sets a timer. A timer can set only later ones, so that they fire in order of time.
func (c *Call) SetTimer(at int64) {
	if at <= c.firing {
		c.Fail(fmt.Errorf("SetTimer(%s): a timer can only set timers after its own time", plan.TimeText(at)))
		return
	}
	c.edit(timerEdit{at: at})
}

// CancelTimer removes a timer, if it exists.
func (c *Call) CancelTimer(at int64) { c.edit(timerEdit{at: at, cancels: true}) }

func (c *Call) edit(e timerEdit) {
	if c.fatal == nil {
		c.edits = append(c.edits, e)
		c.measure()
	}
}

// Fail makes the call fail as if the function had returned err, unless that is nil. The first failure counts.
func (c *Call) Fail(err error) {
	if c.failure == nil {
		c.failure = err
	}
}

// Abort fails the batch under every policy, unless err is nil.
func (c *Call) Abort(err error) {
	if c.fatal == nil {
		c.fatal = err
	}
}

// measure refuses the batch if the effects, which cannot spill, have outgrown the memory.
func (c *Call) measure() {
	const editBytes, step = 16, 256 << 10
	if size := len(c.value) + len(c.results) + editBytes*len(c.edits); size > c.measured+step {
		c.measured = size
		c.Abort(c.Context.Index.Pin(size))
	}
}

// Effects returns what the call has done so far, for a determinism check: its encoded results, the timers that it has
// set (true) or cancelled (false), and its failure.
func (c *Call) Effects() (results [][]byte, timers map[int64]bool, failure error) {
	for r := enc.NewReader(c.results); len(r.Rest()) > 0 && r.Err() == nil; {
		results = append(results, r.Bytes())
	}
	timers = map[int64]bool{}
	for _, e := range c.edits {
		timers[e.at] = !e.cancels
	}
	return results, timers, c.failure
}
