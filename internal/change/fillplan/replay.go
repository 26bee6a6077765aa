package fillplan

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// lineage is a set of operators and sources.
type lineage struct{ operators, sources map[string]bool }

func newLineage() lineage { return lineage{map[string]bool{}, map[string]bool{}} }

func (l lineage) add(other lineage) {
	maps.Copy(l.operators, other.operators)
	maps.Copy(l.sources, other.sources)
}

// reach returns some operators and sources, with all that those operators depend on.
func (c *chooser) reach(operators, sources []string) lineage {
	l := newLineage()
	var visit func(operators, sources []string)
	visit = func(operators, sources []string) {
		for _, name := range sources {
			l.sources[name] = true
		}
		for _, name := range operators {
			if name == "" || l.operators[name] {
				continue
			}
			l.operators[name] = true
			if o := c.operators[name]; o != nil {
				visit(slices.Concat(o.Rows, o.Past, []string{o.Index}), o.Sources)
			}
		}
	}
	visit(operators, sources)
	return l
}

// upstream returns an operator with all that it depends on.
func (c *chooser) upstream(o *operator) lineage { return c.reach([]string{o.Name}, nil) }

// pastOf is like upstream, but leaves out what stored rows can replace.
func (c *chooser) pastOf(o *operator) lineage {
	l := c.reach(o.Past, o.Sources)
	l.operators[o.Name] = true
	return l
}

// isUnread reports whether no batch has read any source of a lineage.
func (c *chooser) isUnread(l lineage) bool {
	for name := range l.sources { // order: any one decides
		if !slices.Contains(c.Unread, name) {
			return false
		}
	}
	return true
}

// concerns reports whether a loss changes what a replay computes for a lineage.
func (c *chooser) concerns(loss Loss, l lineage) bool {
	switch {
	case loss.State != "":
		return l.operators[c.Is.Roles.Owner(loss.State)]
	case loss.Source != "":
		return l.sources[loss.Source]
	}
	return len(l.operators) > 0
}

// describeReplay adds to a plan what its replay needs, and what it loses.
func (c *chooser) describeReplay(p *Plan) {
	all := c.reach(c.Corrected, c.Retimed) // a correction tries a replay if the stored rows leave a doubt
	replayedFor := map[string]lineage{}    // the part of the replay on which the new rows of each operator depend
	for _, o := range c.filled {
		l := newLineage()
		switch o.way {
		case FromReplay:
			l = c.upstream(o)
			p.Replaceable = append(p.Replaceable, c.replaceable(o)...)
		case FromBoth:
			l = c.pastOf(o)
		case NotFilled, FromRows, Corrected, Empty:
		}
		for _, name := range o.Rows {
			l.add(replayedFor[name])
		}
		replayedFor[o.Name] = l
		all.add(l)
	}
	p.Sources = slices.Sorted(maps.Keys(all.sources))
	for _, s := range c.Is.States {
		if name := s.Schema.Name; all.operators[c.Is.Roles.Owner(name)] && !p.Way(name).replays() {
			p.Scratch = append(p.Scratch, name)
		}
	}
	for _, loss := range c.Losses {
		e := Effect{Loss: loss}
		for _, o := range c.filled {
			if c.concerns(loss, replayedFor[o.Name]) {
				e.States = append(e.States, o.filled...)
			}
		}
		if len(e.States) > 0 {
			p.Losses = append(p.Losses, e)
		}
	}
}

// replaceable returns the Plan.Replaceable of a replayed operator.
func (c *chooser) replaceable(o *operator) []string {
	if !c.canUseRows(o) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(o.Rows), func(name string) bool { return c.operators[name].way == FromReplay })
}

// StaleReaders names the operators that disagree with a state whose rows have changed without being emitted, and that
// can be filled from those rows. keeps reports whether an operator keeps its own.
func StaleReaders(operators []plan.FillOperator, changed string, keeps func(name string) bool) (stale []string) {
	affected := map[string]bool{changed: true}
	isAffected := func(name string) bool { return affected[name] }
	isStale := func(name string) bool { return slices.Contains(stale, name) }
	for _, o := range operators {
		if o.FromRows == plan.NeverFromRows || !slices.ContainsFunc(o.Rows, isAffected) {
			continue
		}
		affected[o.Name] = true
		if keeps(o.Name) || slices.ContainsFunc(o.Rows, isStale) {
			stale = append(stale, o.Name)
		}
	}
	return stale
}
