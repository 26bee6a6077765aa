package purity

import (
	"cmp"
	"encoding/gob"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/usercode"
)

// Comparer is a probe.Observer that finds the functions whose output differs for the same input. It compares the calls
// of all runs that it observes, also with those of other builds of the pipeline. The zero value is ready for use.
type Comparer struct {
	origins origins

	mu       sync.Mutex
	outcomes map[uint64]outcome // by the digest of the function and its input
	bytes    int                // of the leaves in outcomes
	repeats  map[uint64]uint64  // how often the current run has made a call that reads state
	runs     int
	calls    int
	findings []*Finding // one for each function
	foundIn  int        // the run of the first finding

	isCalibrating bool
	harmless      map[field]bool // what has differed during Calibrate
}

// field is a part of a function's output. The elements of a list or a map count as one field.
type field struct{ function, path string }

var subscript = regexp.MustCompile(`\[(\d+|"[^"]*")]`)

func fieldOf(function string, c change) field {
	return field{function, subscript.ReplaceAllString(c.path, "[]")}
}

// outcome is the output of a call.
type outcome struct {
	Digest uint64
	Leaves []leaf // nil if memory was short
}

const (
	maxOutcomeBytes = 64 << 20

	// A rare difference needs many runs to recur, which only small batches can afford.
	minRuns, maxRuns = 3, 40
	maxCalls         = 1_000_000

	// The first difference may reach no result, so some further runs look for others.
	furtherRuns = 2
)

// NextRun begins a run of the same batches, and reports whether that is worth it.
func (c *Comparer) NextRun() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.repeats)
	isExhausted := c.runs >= maxRuns || c.runs >= minRuns && c.calls > maxCalls || c.runs > 0 && c.calls == 0
	isDone := len(c.findings) > 0 && c.runs >= c.foundIn+furtherRuns
	c.runs++
	return !isDone && !isExhausted
}

// Calibrate calls runs, whose runs have equal results, and forgets their calls. A field that differs among those runs
// does not affect the results, so it will be no finding.
func (c *Comparer) Calibrate(runs func()) {
	c.setCalibrating(true)
	defer c.setCalibrating(false)
	runs()
}

func (c *Comparer) setCalibrating(isCalibrating bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isCalibrating = isCalibrating
	c.outcomes = nil
	c.bytes = 0
	if c.harmless == nil {
		c.harmless = map[field]bool{}
	}
}

// Finding returns the first difference, or nil. It also names the next functions that have differed.
func (c *Comparer) Finding() *Finding {
	c.mu.Lock()
	defer c.mu.Unlock()
	return firstOf(c.findings)
}

// Save writes the observed calls, for Load in another process of the same program.
func (c *Comparer) Save(w io.Writer) error { return gob.NewEncoder(w).Encode(c.outcomes) }

// Load reads the calls that Save has written.
func (c *Comparer) Load(r io.Reader) error { return gob.NewDecoder(r).Decode(&c.outcomes) }

// Emitted implements probe.Observer.
func (c *Comparer) Emitted(value any, from probe.Record) {
	c.origins.note(reflect.ValueOf(value).Elem(), from)
}

// Branch implements probe.Observer.
func (*Comparer) Branch([]any) {}

// Call implements probe.Observer.
func (c *Comparer) Call(f *probe.Function, plain reflect.Value, arguments []reflect.Value) []reflect.Value {
	current := &comparedCall{call: newCall(f, plain, arguments)}
	current.readInput(&c.origins)
	defer c.compare(current) // also if the function panics
	current.run()
	current.hasReturned = true
	return current.results
}

// comparedCall is a call with its input.
type comparedCall struct {
	*call
	views       []probe.View
	before      *snapshot // of the ordinary arguments
	input       snapshot  // of the views
	text        string
	record      *probe.Record
	hasReturned bool
}

func (c *comparedCall) readInput(origins *origins) {
	c.before = c.readValues(&snapshot{readsPrivate: true})
	c.input.readsPrivate = true
	c.record = origins.of(c.call)
	var shown []any
	for _, viewer := range c.viewers {
		view := viewer()
		c.views = append(c.views, view)
		c.input.add("", reflect.ValueOf([]any{view.Input, view.Hidden}))
		if view.Input != nil {
			shown = append(shown, view.Input)
		}
		if view.Record != nil {
			c.record = view.Record
		}
	}
	c.text = c.inputText(shown...)
}

// readOutput returns the results, and what the function has written through its arguments.
func (c *comparedCall) readOutput() *snapshot {
	s := &snapshot{readsPrivate: true}
	if !c.hasReturned {
		s.add("panics", reflect.ValueOf(true))
		return s
	}
	c.readResults(s)
	for _, view := range c.views {
		if view.Output != nil {
			s.add("state", reflect.ValueOf(view.Output()))
		}
	}
	after := c.readValues(&snapshot{readsPrivate: true})
	for _, modified := range changes(c.before.leaves, after.leaves) {
		s.leaves = append(s.leaves, leaf{Path: modified.path + " after the call", Text: modified.second})
	}
	return s
}

func (c *Comparer) compare(current *comparedCall) {
	output := current.readOutput()
	if current.record != nil {
		c.origins.passOn(current.call, *current.record)
	}
	f := current.function
	identity := identityOf(f)
	key := xxhash.Sum64String(fmt.Sprint(identity, current.before.digest(), current.input.digest()))

	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls++
	isKnown := slices.ContainsFunc(c.findings, func(found *Finding) bool { return identityOf(found.function) == identity })
	if isKnown || !current.before.isComplete() || !current.input.isComplete() {
		return
	}
	if slices.ContainsFunc(current.views, func(v probe.View) bool { return v.ReadsState }) {
		key += c.countRepeat(key) // an earlier call with the same input may have changed that state
	}
	now := outcome{output.digest(), output.leaves}
	switch earlier, known := c.outcomes[key]; {
	case !known:
		c.keep(key, now)
	case earlier.Digest == now.Digest:
	case earlier.Leaves == nil: // a later run can be compared with this one
		c.outcomes[key] = now
	case c.isCalibrating:
		for _, changed := range changes(earlier.Leaves, now.Leaves) {
			c.harmless[fieldOf(identity, changed)] = true
		}
	default:
		isHarmless := func(changed change) bool { return c.harmless[fieldOf(identity, changed)] }
		if all := slices.DeleteFunc(changes(earlier.Leaves, now.Leaves), isHarmless); len(all) > 0 {
			c.findings = append(c.findings, differenceOf(current, all))
			c.foundIn = cmp.Or(c.foundIn, c.runs)
		}
	}
}

// identityOf returns a name of a function that is the same in every build and process.
func identityOf(f *probe.Function) string {
	return *f.Step + f.Role + f.Site + strconv.Itoa(f.Number) + usercode.Describe(f.Declared[0])
}

func (c *Comparer) countRepeat(key uint64) uint64 {
	if c.repeats == nil {
		c.repeats = map[uint64]uint64{}
	}
	c.repeats[key]++
	return c.repeats[key]
}

func (c *Comparer) keep(key uint64, o outcome) {
	const perLeaf = 48
	if c.outcomes == nil {
		c.outcomes = map[uint64]outcome{}
	}
	for _, l := range o.Leaves {
		c.bytes += perLeaf + len(l.Path) + len(l.Text)
	}
	switch {
	case c.bytes > maxOutcomeBytes:
		o.Leaves = nil
	case len(o.Leaves) == 0:
		o.Leaves = []leaf{{Path: "output", Text: "none"}}
	}
	if len(c.outcomes) < maxEntries {
		c.outcomes[key] = o
	}
}

func differenceOf(c *comparedCall, all []change) *Finding {
	f := newFinding(c.function, "gives different results for the same input", c.record, c.text, all[0])
	f.Cause = "a variable that calls share, such as a counter; random numbers; the clock; " +
		"or the order of a map or of goroutines"
	if isReordered(all) {
		f.Cause = "the order of a map or of goroutines, because the results differ only in order; sort them"
	}
	return f
}

// isReordered reports whether the changes only move elements, or parts of a text.
func isReordered(all []change) bool {
	var first, second []string
	for _, c := range all {
		first = append(first, c.first)
		second = append(second, c.second)
	}
	hasSameElements := func(a, b []string) bool {
		return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
	}
	if hasSameElements(first, second) {
		return true
	}
	a, b := nonDigits(first), nonDigits(second) // two numbers can have the same digits by chance
	return !slices.Equal(a, b) && hasSameElements(a, b)
}

// nonDigits returns the characters of the texts, apart from digits.
func nonDigits(texts []string) []string {
	isDigit := func(character string) bool { return "0" <= character && character <= "9" }
	return slices.DeleteFunc(strings.Split(strings.Join(texts, ""), ""), isDigit)
}
