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
	// Window is the window with which Context.Key begins. It is zero if the updater has none.
	Window Window

	firing  Timer  // the timer that is being handled; its time is txstate.NoTime for a record
	value   []byte // empty if the key has none
	edits   []timerEdit
	results []byte // each with its length
	failure error  // follows the bad-record policy
	fatal   error  // fails the batch

	table    string   // the name of the updater's table
	windows  *Windows // nil if it has none
	maps     *mapSet  // nil until a function uses a map
	buf      []byte   // holds a value that has been set
	measured int      // the size of the effects that is known to fit in memory
}

type timerEdit struct {
	Timer
	cancels bool
}

func (c *Call) begin(context *plan.KeyContext, value []byte, at int64) {
	c.Context = context
	c.Time = at
	c.firing.At = txstate.NoTime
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

// SetTimer sets a timer. A timer can set only later ones on its clock, so that they fire in order of time.
func (c *Call) SetTimer(t Timer) {
	switch {
	case t.Clock == c.firing.Clock && t.At <= c.firing.At:
		c.Fail(fmt.Errorf("SetTimer(%s): a timer can only set timers after its own time", plan.TimeText(t.At)))
	case c.windows != nil && t.Clock == c.windows.Clock && t.At > c.Window.End:
		c.Fail(fmt.Errorf("SetTimer(%s): the timer would never fire, because its window ends at %s; set it for that time at the latest",
			plan.TimeText(t.At), plan.TimeText(c.Window.End)))
	default:
		c.edit(timerEdit{Timer: t})
	}
}

// CancelTimer removes a timer, if it exists.
func (c *Call) CancelTimer(t Timer) { c.edit(timerEdit{Timer: t, cancels: true}) }

// Key returns the encoded key without its window.
func (c *Call) Key() []byte { return c.Context.Key[c.Window.keyBytes:] }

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
	const editBytes, step = 24, 256 << 10
	if size := len(c.value) + len(c.results) + editBytes*len(c.edits); size > c.measured+step {
		c.measured = size
		c.Abort(c.Context.Index.Pin(size))
	}
}

// Effects returns what the call has done so far, for a determinism check: its encoded results, the timers that it has
// set (true) or cancelled (false), and its failure.
func (c *Call) Effects() (results [][]byte, timers map[Timer]bool, failure error) {
	for r := enc.NewReader(c.results); len(r.Rest()) > 0 && r.Err() == nil; {
		results = append(results, r.Bytes())
	}
	timers = map[Timer]bool{}
	for _, e := range c.edits {
		timers[e.Timer] = !e.cancels
	}
	return results, timers, c.failure
}
