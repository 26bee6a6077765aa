package effort

import (
	"bytes"
	"context"
)

const (
	// checkRows is the number of rows after which a meter checks its context. It is low because a user's function can
	// take milliseconds for a row.
	checkRows = 32
	// reportRows is the number of rows after which a meter takes the tally's lock.
	reportRows = 4096
	// pauseChecks is the number of checks after which a meter calls the function of WithPause.
	pauseChecks = 16
)

// Meter counts the work of one goroutine on one stage. Examine, Expand, Emit, Tick and Check may end that work: see the package
// comment. They have no effect on a nil Meter, or outside Run.
type Meter struct {
	examined, emitted, ticks counter
	records, timers          int64      // since the last report
	expanded                 expansions // likewise

	ctx      context.Context
	tally    *Tally // nil if the context has none
	stage    *stage
	reported rows
	checks   int

	key       []byte
	inKey     bool
	beforeKey rows
	topKey    []byte
	topRows   int64
}

// counter counts down to the next check, so that a row costs one subtraction and one branch.
type counter struct {
	left  int
	limit int64 // the count at which left is 0
}

func (c *counter) count() int64 { return c.limit - int64(c.left) }

func (c *counter) rewind() {
	c.limit = c.count() + checkRows
	c.left = checkRows
}

// rows are the counts of a meter at some time.
type rows struct{ examined, emitted int64 }

func (m *Meter) rows() rows { return rows{m.examined.count(), m.emitted.count()} }

func (r rows) since(earlier rows) int64 {
	return max(r.examined-earlier.examined, r.emitted-earlier.emitted)
}

// interrupt is the value of the panic that unwinds a cancelled computation.
type interrupt struct{}

// Run calls work, and counts it for a stage of the context's tally, if there is one. Calls of different meters may be
// nested. If ctx is cancelled, it returns the cause.
func (m *Meter) Run(ctx context.Context, stage int, disk Disk, work func() error) error {
	fresh := counter{left: checkRows, limit: checkRows}
	*m = Meter{examined: fresh, emitted: fresh, ticks: fresh, ctx: ctx, topKey: m.topKey[:0]}
	m.tally, _ = ctx.Value(tallyKey{}).(*Tally)
	if m.tally != nil {
		m.stage = m.tally.enter(stage, disk)
	}
	defer m.end()
	return m.Catch(work)
}

// Catch calls a part of the work of Run, and turns its interrupt into an error. That keeps the interrupt from unwinding
// a caller that does not expect it, such as a connector.
//
// After a cancellation it returns the cause however work ends: a guard around a user's function may have recovered the
// interrupt, or the batch's spilled rows may have become unreadable halfway.
func (m *Meter) Catch(work func() error) (err error) {
	defer func() {
		if m.ctx.Err() != nil {
			_ = recover() // the result is discarded, and another attempt would meet a real fault again
			err = context.Cause(m.ctx)
		}
	}()
	return work()
}

func (m *Meter) end() {
	if m.tally != nil {
		m.tally.mu.Lock()
		m.report()
		m.stage.leave()
		m.tally.mu.Unlock()
	}
	*m = Meter{topKey: m.topKey}
}

// Examine counts n rows that the stage receives, reads or compares.
func (m *Meter) Examine(n int) {
	if m != nil {
		m.examined.left -= n
		if m.examined.left < 0 {
			m.Check()
		}
	}
}

// Emit counts a result or a retraction.
func (m *Meter) Emit() {
	if m != nil {
		m.emitted.left--
		if m.emitted.left < 0 {
			m.Check()
		}
	}
}

// Tick checks for cancellation every few calls, without counting a row. It is for loops over rows that are already
// counted.
func (m *Meter) Tick() {
	if m != nil {
		m.ticks.left--
		if m.ticks.left < 0 {
			m.Check()
		}
	}
}

// Expand is like Examine, for n rows that a step has produced from the elements of lists. It also records the step,
// which can belong to a different view than the stage does.
func (m *Meter) Expand(step string, n int) {
	if m == nil {
		return
	}
	m.expanded.add(step, int64(n))
	m.Examine(n)
}

// Read counts n records of a source.
func (m *Meter) Read(n int) {
	m.records += int64(n)
	m.Examine(n)
}

// Timer counts a key that is due.
func (m *Meter) Timer() { m.timers++ }

// BeginKey attributes the next rows to a key, which must stay valid until EndKey.
func (m *Meter) BeginKey(key []byte) {
	m.key, m.inKey = key, true
	m.beforeKey = m.rows()
}

// EndKey ends the rows of a key.
func (m *Meter) EndKey() { m.inKey = false }

// Check ends the work at once if it has been cancelled. It is for steps that take far longer than a row.
func (m *Meter) Check() {
	if m == nil || m.ctx == nil {
		return
	}
	if m.ctx.Err() != nil {
		panic(interrupt{}) // the counters stay as they are, so the next row repeats this if a guard recovers it
	}
	m.examined.rewind()
	m.emitted.rewind()
	m.ticks.rewind()
	now := m.rows()
	if n := now.since(m.beforeKey); m.inKey && n > max(m.topRows, checkRows) {
		m.topKey = append(m.topKey[:0], m.key...)
		m.topRows = n
	}
	// The first reports come sooner, so that a stage with a few slow rows shows progress too.
	step := min(m.reported.since(rows{})+4*checkRows, reportRows)
	if m.tally != nil && now.since(m.reported) > step {
		m.tally.mu.Lock()
		m.report()
		m.tally.mu.Unlock()
	}
	m.checks++
	if m.checks%pauseChecks == 0 && m.tally != nil && m.tally.pause != nil {
		m.tally.pause()
	}
}

// report adds what is new to the tally, whose lock the caller holds.
func (m *Meter) report() {
	now, u := m.rows(), &m.stage.usage
	u.Examined += now.examined - m.reported.examined
	u.Emitted += now.emitted - m.reported.emitted
	m.reported = now
	u.Records += m.records
	u.Timers += m.timers
	m.records = 0
	m.timers = 0
	for step, rows := range m.expanded { // order: no result depends on it
		if total := m.stage.expanded.add(step, rows); total > u.Expanded {
			u.Expander, u.Expanded = step, total
		}
	}
	clear(m.expanded)
	if m.topRows > u.KeyRows {
		u.KeyRows = m.topRows
		if !bytes.Equal(u.Key, m.topKey) {
			u.Key = bytes.Clone(m.topKey)
		}
	}
}
