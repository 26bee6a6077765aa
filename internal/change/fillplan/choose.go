package fillplan

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// Request is a migration whose differences have been resolved.
type Request struct {
	// Is defines the new pipeline, and Operators describes it.
	Is        *plan.Definition
	Operators []plan.FillOperator
	// LookedUp names the states whose current rows are looked up.
	LookedUp []string
	// Tables names the sources whose first content a lookup must find: the tables in SQL, and those that are loaded first.
	Tables []string
	// Filled names the states that get new rows.
	Filled []string
	// HasRows reports whether a state that is not filled has all its rows after the migration.
	HasRows func(state string) bool
	// Recent names the operators that lose nothing if they get only the windows that their producers have retained.
	Recent []string

	// Corrected names the tables whose way is Corrected, if no other state needs a replay.
	Corrected []string
	// Empty names the states that the user lets start without any earlier input.
	Empty []string
	// FromInput says that the user has accepted a replay of the input that is left.
	FromInput bool
	// Retimed names the sources whose event times a replay has to compute again.
	Retimed []string

	Facts
}

// Choose returns the plan for a request.
func Choose(q Request) *Plan {
	c := newChooser(q)
	c.chooseViews()
	for _, o := range c.filled {
		c.choose(o)
	}
	c.replayNumbered()
	p := &Plan{ways: map[string]Way{}, Steps: c.steps()}
	for _, name := range q.Filled {
		o := c.operatorOf(name)
		p.ways[name] = o.way
		if o.emptied {
			p.Emptied = append(p.Emptied, name)
		}
		if o.way.replays() {
			p.Replayed = append(p.Replayed, name)
		}
	}
	if p.NeedsInput() && len(q.Corrected) > 0 {
		q.Corrected = nil
		return Choose(q)
	}
	if p.NeedsInput() || len(q.Corrected) > 0 {
		c.describeReplay(p)
	}
	if p.NeedsInput() {
		p.Lookups = c.lookups(slices.Concat(p.Replayed, p.Scratch))
	}
	return p
}

// operator is an operator with what has been chosen for it.
type operator struct {
	plan.FillOperator
	filled  []string // those of its states that are filled
	way     Way
	emptied bool // see Plan.Emptied
	level   int  // orders the steps: an operator reads only those of a lower level, or of its own step
}

type chooser struct {
	Request
	operators map[string]*operator
	filled    []*operator       // each after those that it depends on
	views     map[string]string // see plan.FillStep
}

func newChooser(q Request) *chooser {
	c := &chooser{Request: q, operators: map[string]*operator{}, views: map[string]string{}}
	for _, o := range q.Operators {
		c.operators[o.Name] = &operator{FillOperator: o}
	}
	for _, name := range q.Filled {
		o := c.operatorOf(name)
		if o == nil {
			o = c.addUndescribed(q.Is.Roles.Owner(name))
			c.filled = append(c.filled, o)
		}
		o.filled = append(o.filled, name)
	}
	for _, described := range q.Operators {
		if o := c.operators[described.Name]; len(o.filled) > 0 {
			c.filled = append(c.filled, o)
		}
	}
	return c
}

// addUndescribed adds an operator that a program has put into a compiled plan. It may depend on anything.
func (c *chooser) addUndescribed(name string) *operator {
	o := &operator{FillOperator: plan.FillOperator{Name: name}}
	for _, s := range c.Is.Sources {
		o.Sources = append(o.Sources, s.Name)
	}
	for _, s := range c.Is.States {
		o.Past = append(o.Past, c.Is.Roles.Owner(s.Schema.Name))
	}
	c.operators[name] = o
	return o
}

func (c *chooser) operatorOf(state string) *operator { return c.operators[c.Is.Roles.Owner(state)] }

// chooseViews picks, for each kept operator with closed windows, the kept view that serves most of its filled readers.
func (c *chooser) chooseViews() {
	served := map[string]int{}
	for _, o := range c.filled {
		for _, producer := range o.Rows {
			for _, view := range o.Views[producer] {
				if !c.keeps(producer) || !c.keeps(view) {
					continue
				}
				served[view]++
				if served[view] > served[c.views[producer]] {
					c.views[producer] = view
				}
			}
		}
	}
	for _, o := range c.filled { // an operator that still has all its windows serves every reader
		for _, producer := range o.Rows {
			if c.hasAllResults(c.operators[producer]) && !slices.Contains(o.Views[producer], c.views[producer]) {
				delete(c.views, producer)
			}
		}
	}
}

// keeps reports whether an operator keeps its rows.
func (c *chooser) keeps(name string) bool {
	return len(c.operators[name].filled) == 0 && c.HasRows(name)
}

// choose sets the way and the level of an operator. Those upstream have theirs.
func (c *chooser) choose(o *operator) {
	for _, name := range o.Rows {
		if from := c.operators[name]; from.way == FromBoth {
			o.level = max(o.level, from.level+1)
		} else {
			o.level = max(o.level, from.level)
		}
	}
	o.way = c.wayOf(o)
	if slices.Contains(c.Empty, o.Name) {
		readsEmptied := slices.ContainsFunc(o.Rows, func(name string) bool { return c.operators[name].emptied })
		o.emptied = o.way == Empty || readsEmptied || !c.isUnread(c.pastOf(o))
	}
	if o.way == FromBoth { // its level is odd, so no step that computes from rows alone has it
		o.level++
	}
}

func (c *chooser) wayOf(o *operator) Way {
	startsEmpty := slices.Contains(c.Empty, o.Name)
	usesRows := c.canUseRows(o)
	switch {
	case slices.Contains(c.Corrected, o.Name):
		return Corrected
	case !usesRows && (startsEmpty || c.isUnread(c.upstream(o))):
		return Empty
	case !usesRows || !startsEmpty && c.prefersReplay(o):
		return FromReplay
	case startsEmpty || c.isUnread(c.pastOf(o)):
		return FromRows
	}
	return FromBoth
}

// canUseRows reports whether an operator can get all its plan.FillOperator.Rows without a replay.
func (c *chooser) canUseRows(o *operator) bool {
	lacks := func(name string) bool {
		from := c.operators[name]
		if view, replaced := c.views[name]; replaced {
			return !slices.Contains(o.Views[name], view)
		}
		if from.Results == plan.RetainedWindows && c.keeps(name) && slices.Contains(c.Recent, o.Name) {
			return false
		}
		inSameStep := from.way == FromRows && from.level == o.level && len(o.Past)+len(o.Sources) == 0
		return !inSameStep && !c.hasAllResults(from)
	}
	return o.FromRows != plan.NeverFromRows && !slices.ContainsFunc(o.Rows, lacks)
}

// hasAllResults reports whether all results of an operator can be read from its states, once those are filled.
func (c *chooser) hasAllResults(o *operator) bool {
	if o.Results == plan.NoResults || len(o.filled) == 0 && !c.HasRows(o.Name) {
		return false
	}
	return o.Results == plan.AllResults || o.way == Empty || o.way == FromRows || slices.Contains(c.WholeWindows, o.Name)
}

// prefersReplay reports whether an operator that could use stored rows is replayed, because that gives it the same ones.
func (c *chooser) prefersReplay(o *operator) bool {
	isNotReplayed := func(name string) bool { return c.operators[name].way != FromReplay }
	if len(o.Rows) > 0 && !slices.ContainsFunc(o.Rows, isNotReplayed) {
		return true
	}
	isFilled := func(name string) bool { return !c.keeps(name) }
	if slices.Contains(c.Recent, o.Name) && !o.ReadsSessions && !slices.ContainsFunc(o.Rows, isFilled) && len(c.Retimed) == 0 {
		return false // after a longer retention, a replay would give it windows that the other readers have forgotten
	}
	lacksView := func(name string) bool { return c.views[name] == "" }
	readsViews := !o.ClosesWindows && !slices.ContainsFunc(o.Rows, lacksView)
	if (o.FromRows == plan.AlwaysFromRows || readsViews) && len(c.Retimed) == 0 {
		return false
	}
	above := c.reach(o.Rows, nil)
	isLost := func(l Loss) bool { return c.concerns(l, above) }
	isEmptied := func(name string) bool {
		return above.operators[name] && c.operators[name] != nil && c.operators[name].emptied
	}
	return !c.FromInput && !c.isUnread(above) && !slices.ContainsFunc(c.Losses, isLost) && !slices.ContainsFunc(c.Empty, isEmptied)
}

// replayNumbered replays the filled operators whose results a replayed one remembers by their identities. Computed in
// another order, those results could not be retracted.
func (c *chooser) replayNumbered() {
	for _, o := range slices.Backward(c.filled) {
		for _, name := range o.Rows {
			from := c.operators[name]
			if o.way == FromReplay && from.NumbersRows && from.Results == plan.AllResults && from.way.hasStep() {
				from.way = FromReplay
			}
		}
	}
}

// steps groups the operators that use stored rows by their levels.
func (c *chooser) steps() (steps []Step) {
	byLevel := map[int][]*operator{}
	for _, o := range c.filled {
		if o.way.hasStep() {
			byLevel[o.level] = append(byLevel[o.level], o)
		}
	}
	for _, level := range slices.Sorted(maps.Keys(byLevel)) {
		steps = append(steps, c.stepOf(byLevel[level]))
	}
	return steps
}

func (c *chooser) stepOf(operators []*operator) Step {
	s := Step{Way: operators[0].way, Views: c.views}
	for _, o := range operators {
		s.States = append(s.States, o.filled...)
		if o.ClosesWindows {
			s.Closing = append(s.Closing, o.Name)
		}
		for _, name := range o.Rows {
			from := c.operators[name]
			if from.ClosesWindows && c.views[name] == "" && !slices.Contains(operators, from) {
				s.Closed = append(s.Closed, name)
			}
			if o.Forgets {
				s.Expiring = append(s.Expiring, name)
			}
		}
	}
	return s
}
