package purity

import (
	"reflect"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/internal/base/probe"
)

// Guard is a probe.Observer that finds a function which modifies shared memory: a looked-up row, a value that another
// branch gets too, or a result of its own earlier call. The run must process one task at a time.
//
// It changes no value, so the functions behave as in any other run.
type Guard struct {
	origins *origins // nil unless findings have their records

	mu     sync.Mutex
	budget int // the number of leaves that it may still read
	// rows has the addresses in looked-up rows. It keeps each row, so that its memory is not reused.
	rows map[uintptr]reflect.Value
	// branched has the addresses in the values that several branches have got. A branch can keep a value until the end of
	// its batch, so they are never removed.
	branched map[uintptr]*branchedMemory
	previous map[*probe.Function]*call

	finding *Finding
	// suspects modify branched memory that is in use, and appenders use its spare capacity first.
	suspects, appenders []*Finding
	// modified has the types of the pointers, slices and maps that lead to what those have written.
	modified map[reflect.Type]bool
}

// branchedMemory is the memory of a leaf that several branches can reach.
type branchedMemory struct {
	value  any      // keeps the address from being reused
	routes []*route // those that are not yet in Guard.modified
	isUsed bool     // false for spare capacity that no function has written
}

// NewGuard returns a guard that stops observing when it has read about the given number of fields. If it locates, its
// findings have their records, which takes longer.
func NewGuard(fields int, locates bool) *Guard {
	g := &Guard{
		budget: fields, rows: map[uintptr]reflect.Value{}, branched: map[uintptr]*branchedMemory{},
		previous: map[*probe.Function]*call{}, modified: map[reflect.Type]bool{},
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

// Suspect returns the first modification of a value that other branches share, or nil. Whether that is a fault shows in
// the runs of [Guard.Copiers].
func (g *Guard) Suspect() *Finding {
	g.mu.Lock()
	defer g.mu.Unlock()
	return firstOf(slices.Concat(g.suspects, g.appenders))
}

func (g *Guard) isActive() bool { return g.budget > 0 && g.finding == nil }

// read returns a snapshot that fill has added to, and charges it to the budget.
func (g *Guard) read(fill func(*snapshot) *snapshot) *snapshot {
	s := fill(&snapshot{readsSpare: g.isInRow})
	g.budget -= len(s.leaves)
	return s
}

// readArguments is read for the arguments of a call, with the spare capacity of all shared slices.
func (g *Guard) readArguments(c *guardedCall) *snapshot {
	s := c.readValues(&snapshot{readsSpare: g.isShared})
	g.budget -= len(s.leaves)
	return s
}

// readWithSpare is read for a value, with the spare capacity of all its slices.
func (g *Guard) readWithSpare(v reflect.Value) *snapshot {
	s := &snapshot{readsSpare: func(uintptr) bool { return true }}
	s.add("", v)
	g.budget -= len(s.leaves)
	return s
}

func (g *Guard) isShared(address uintptr) bool {
	return g.isInRow(address) || g.branched[address] != nil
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
func (g *Guard) Branch(variables []any) {
	g.mu.Lock()
	defer g.mu.Unlock()
	v := reflect.ValueOf(variables[0]).Elem()
	if !g.isActive() || !hasReferences(v.Type()) {
		return
	}
	value := v.Interface() // a copy, which leaves out the memory of the variable itself
	for _, l := range g.readWithSpare(reflect.ValueOf(value)).leaves {
		if l.address == 0 {
			continue
		}
		memory := g.branched[l.address]
		if memory == nil {
			memory = &branchedMemory{value: value}
			g.branched[l.address] = memory
		}
		memory.routes = append(memory.routes, l.via)
		memory.isUsed = memory.isUsed || !isSpare(l.Path)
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
	c.before = g.readArguments(c)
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
	g.rows[row.Pointer()] = row
	for _, l := range g.readWithSpare(row).leaves {
		if l.address != 0 {
			g.rows[l.address] = row
		}
	}
}

// checkArguments reports a change of shared memory that the call has reached through its arguments.
func (g *Guard) checkArguments(c *guardedCall) {
	g.mu.Lock()
	defer g.mu.Unlock()
	isShared := func(l leaf) bool { return g.isShared(l.address) }
	if g.finding != nil || !slices.ContainsFunc(c.before.leaves, isShared) {
		return
	}
	for _, changed := range changes(c.before.leaves, g.readArguments(c).leaves) {
		switch {
		case g.isInRow(changed.address):
			g.finding = c.modifiesRow(changed)
			return
		case g.branched[changed.address] != nil:
			g.addSuspect(c, changed)
		}
	}
}

// addSuspect notes that a call has changed branched memory.
func (g *Guard) addSuspect(c *guardedCall, changed change) {
	memory := g.branched[changed.address]
	for _, r := range memory.routes {
		for ; r != nil; r = r.outer {
			g.modified[r.reference] = true
		}
	}
	memory.routes = nil
	isSame := func(f *Finding) bool { return f.function == c.function }
	switch {
	case slices.ContainsFunc(g.suspects, isSame):
	case memory.isUsed:
		g.appenders = slices.DeleteFunc(g.appenders, isSame)
		g.suspects = append(g.suspects, c.modifiesBranches(changed))
	case !slices.ContainsFunc(g.appenders, isSame):
		g.appenders = append(g.appenders, c.modifiesBranches(changed))
	}
	memory.isUsed = true
}

func (c *guardedCall) modifiesRow(changed change) *Finding {
	f := newFinding(c.function, "modifies a row that was looked up", c.record, c.text, changed)
	f.Cause = "all values with that key share the row; modify a copy"
	if isSpare(changed.path) {
		f.Cause = "append to a slice of the row, which all values with that key share; use slices.Concat"
	}
	return f
}

func (c *guardedCall) modifiesBranches(changed change) *Finding {
	f := newFinding(c.function, "modifies a value that another branch gets too", c.record, c.text, changed)
	f.Cause = "the branches of a stream share the slices, maps and pointers of each value; modify a copy"
	if isSpare(changed.path) {
		f.Cause = "append to a slice that the branches of a stream share; use slices.Concat"
	}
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
