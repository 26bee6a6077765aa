package purity

import (
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/tridentd/tridentd/internal/base/probe"
)

// Guard is a probe.Observer that finds a function which modifies shared memory: a looked-up row, a value that another
// branch gets too, or a result of its own earlier call. The run must process one task at a time.
//
// It gives each branch a copy of the value, so the run has the results that the pipeline would have if no branch could
// affect another.
type Guard struct {
	origins *origins // nil unless findings have their records

	mu     sync.Mutex
	budget int // the number of leaves that it may still read
	// rows has the addresses in looked-up rows. It keeps each row, so that its memory is not reused.
	rows map[uintptr]reflect.Value
	// branched has the addresses in the values that are in a branch, with the number of those branches.
	branched map[uintptr]int
	previous map[*probe.Function]*call

	finding, suspect *Finding
}

// NewGuard returns a guard that stops observing when it has read about the given number of fields. If it locates, its
// findings have their records, which takes longer.
func NewGuard(fields int, locates bool) *Guard {
	g := &Guard{
		budget: fields, rows: map[uintptr]reflect.Value{}, branched: map[uintptr]int{},
		previous: map[*probe.Function]*call{},
	}
	if locates {
		g.origins = new(origins)
	}
	return g
}

// Finding returns the first modification that is a fault whatever the results are, or nil.
func (g *Guard) Finding() *Finding {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.finding
}

// Suspect returns the first modification of a value that other branches share, or nil. It is a fault if the results of
// the run differ from those without the guard.
func (g *Guard) Suspect() *Finding {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.suspect
}

func (g *Guard) isActive() bool { return g.budget > 0 && g.finding == nil }

// read returns a snapshot that fill has added to, and charges it to the budget.
func (g *Guard) read(fill func(*snapshot) *snapshot) *snapshot {
	s := fill(&snapshot{readsSpare: g.isInRow})
	g.budget -= len(s.leaves)
	return s
}

func (g *Guard) readValue(v reflect.Value) *snapshot {
	return g.read(func(s *snapshot) *snapshot {
		s.add("", v)
		return s
	})
}

func (g *Guard) isInRow(address uintptr) bool {
	_, ok := g.rows[address]
	return ok
}

// Emitted implements probe.Observer.
func (g *Guard) Emitted(value any, from probe.Record) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.origins != nil && g.isActive() {
		g.origins.note(reflect.ValueOf(value).Elem(), from)
	}
}

// Branch implements probe.Observer.
func (g *Guard) Branch(value any, isLast bool) (done func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	v := reflect.ValueOf(value).Elem()
	if !g.isActive() || !hasReferences(v.Type()) {
		return func() {}
	}
	// Reading a copy leaves out the memory of the variable itself.
	own := g.readValue(reflect.ValueOf(v.Interface()))
	if !isLast && !own.isCut {
		copier{keeps: g.isInRow}.unshare(v, false)
		own = g.readValue(reflect.ValueOf(v.Interface()))
	}
	count := func(n int) {
		for _, l := range own.leaves {
			addCount(g.branched, l.address, n)
		}
	}
	count(1)
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		count(-1)
		runtime.KeepAlive(value) // its addresses must not be reused before
	}
}

func addCount(counts map[uintptr]int, address uintptr, n int) {
	counts[address] += n
	if address == 0 || counts[address] == 0 {
		delete(counts, address)
	}
}

// Call implements probe.Observer.
func (g *Guard) Call(f *probe.Function, plain reflect.Value, arguments []reflect.Value) []reflect.Value {
	c := &guardedCall{call: newCall(f, plain, arguments)}
	if !g.begin(c) {
		return plain.Call(arguments)
	}
	c.run()
	g.checkArguments(c)
	g.checkPrevious(c)
	if c.record != nil {
		g.origins.passOn(c.call, *c.record)
	}
	return c.results
}

// guardedCall is a call with the memory that it must not modify.
type guardedCall struct {
	*call
	before *snapshot // of the arguments
	// previous is the last call of the function, and previousResults what its results were before this call. Both may
	// be nil.
	previous        *call
	previousResults *snapshot

	// These are set only if the guard locates.
	record *probe.Record
	text   string
}

// begin reads the memory that a call must not modify, and reports whether to observe it.
func (g *Guard) begin(c *guardedCall) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.isActive() {
		return false
	}
	if row := c.arguments[len(c.arguments)-1]; c.function.TakesRow && !row.IsNil() && !g.isInRow(row.Pointer()) {
		g.addRow(row)
	}
	c.before = g.read(c.readValues)
	c.previous = g.previous[c.function]
	if c.previous != nil {
		c.previousResults = g.read(c.previous.readResults)
	}
	if g.origins != nil {
		c.record = g.origins.of(c.call)
		c.text = c.inputText()
	}
	return true
}

func (g *Guard) addRow(row reflect.Value) {
	s := snapshot{readsSpare: func(uintptr) bool { return true }}
	s.add("", row)
	g.budget -= len(s.leaves)
	g.rows[row.Pointer()] = row
	for _, l := range s.leaves {
		if l.address != 0 {
			g.rows[l.address] = row
		}
	}
}

// checkArguments reports a change of shared memory that the call has reached through its arguments.
func (g *Guard) checkArguments(c *guardedCall) {
	g.mu.Lock()
	defer g.mu.Unlock()
	isShared := func(l leaf) bool { return g.isInRow(l.address) || g.branched[l.address] > 0 }
	if g.finding != nil || !slices.ContainsFunc(c.before.leaves, isShared) {
		return
	}
	for _, changed := range changes(c.before.leaves, g.read(c.readValues).leaves) {
		switch {
		case g.isInRow(changed.address):
			g.finding = c.modifiesRow(changed)
			return
		case g.branched[changed.address] > 0 && g.suspect == nil:
			g.suspect = c.modifiesBranches(changed)
		}
	}
}

func (c *guardedCall) modifiesRow(changed change) *Finding {
	f := newFinding(c.function, "modifies a row that was looked up", c.record, c.text, changed)
	f.Cause = "all values with that key share the row; modify a copy"
	if strings.Contains(changed.path, spareSuffix) {
		f.Cause = "append to a slice of the row, which all values with that key share; use slices.Concat"
	}
	return f
}

func (c *guardedCall) modifiesBranches(changed change) *Finding {
	f := newFinding(c.function, "modifies a value that another branch gets too", c.record, c.text, changed)
	f.Cause = "the branches of a stream share the slices, maps and pointers of each value; modify a copy"
	return f
}

// checkPrevious reports a call whose result has overwritten that of the previous call.
func (g *Guard) checkPrevious(c *guardedCall) {
	changed, ok := g.overwritten(c)
	if !ok {
		return
	}
	// Memory from a pool can also be that of an earlier result, if a later step has put it back. A pool does not hand
	// it out again at once.
	again := c.repeat()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.finding == nil && again.readResults(new(snapshot)).covers(changed.address) {
		changed.path = "previous " + changed.path
		g.finding = newFinding(c.function, "overwrites the result of its previous call", c.record, c.text, changed)
		g.finding.Cause = "append to a slice that the calls share, or a buffer that they reuse; " +
			"return new memory, as slices.Concat does"
	}
}

// overwritten returns a leaf of the previous results that has changed and is part of the new results, although the call
// did not get it as an argument.
func (g *Guard) overwritten(c *guardedCall) (_ change, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	canShare := func(v reflect.Value) bool { return v.Type() != reflect.TypeFor[error]() && hasReferences(v.Type()) }
	if slices.ContainsFunc(c.results, canShare) || slices.ContainsFunc(c.emitted, canShare) {
		g.previous[c.function] = c.call
	}
	if c.previous == nil {
		return change{}, false
	}
	for _, changed := range changes(c.previousResults.leaves, g.read(c.previous.readResults).leaves) {
		isOwn := changed.address == 0 || c.before.isCut || c.before.covers(changed.address)
		if !isOwn && g.read(c.readResults).covers(changed.address) {
			return changed, true
		}
	}
	return change{}, false
}
