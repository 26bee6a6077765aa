package changeplan

import (
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// parts returns Plan.Parts.
func (a *assessor) parts() []Part {
	list := partList{parts: []Part{}, index: map[Subject]int{}}
	for _, s := range a.words.Steps(a.Resolution.Steps) {
		if s.Kind != plandiff.State || !a.Resolution.Roles.IsCompanion(s.Subject) {
			list.add(a.partOf(&s))
		}
	}
	for _, d := range a.words.Differences(a.Resolution.Open) {
		var s Subject
		s.Kind, s.Name = d.KindAndName()
		list.add(Part{Subject: s, Outcome: Undecided, Details: []string{describeAspect(&d)}})
		if s.Kind == plandiff.State && !a.InSQL {
			s = a.subjectOf(s.Name)
		}
		isNamed := func(name string) bool { return a.Resolution.Roles.Is(name, plan.RoleNamed) }
		d.States = lists.Filter(plandiff.ShortNames(a.Is, d.States), isNamed)
		a.plan.open.add(s, Undecided, d.Text())
	}
	a.plan.keepsCounts = len(a.Resolution.Accepted()) > 0
	for _, d := range plandiff.CompareFlows(*a.Was, *a.Is) {
		kind, name := d.Flow.Subject()
		isImplied := a.InSQL && kind != plandiff.Sink && kind != "index"
		if s := (Subject{kind, name}); !isImplied && !list.has(s) {
			list.add(Part{Subject: s, Outcome: Outcome(d.Aspect), Details: []string{d.Aspect}})
		}
	}
	a.addAffected(&list)
	for _, s := range a.Is.States {
		if name := s.Schema.Name; a.Is.Roles.Is(name, plan.RoleNamed) && a.Resolution.NewName(name) == name {
			list.add(Part{Subject: a.subjectOf(name), Outcome: Kept})
		}
	}
	for _, name := range a.Is.SinkNames() {
		list.add(Part{Subject: Subject{plandiff.Sink, name}, Outcome: Kept})
	}
	return list.parts
}

// addAffected adds the states that keep their rows although their source or static table is accepted as changed.
func (a *assessor) addAffected(list *partList) {
	for _, s := range a.Resolution.Steps {
		if s.Action != plandiff.ActionAccept {
			continue
		}
		kept := slices.DeleteFunc(slices.Clone(s.Difference.States), func(name string) bool { return !a.Resolution.Keeps(name) })
		for _, subject := range a.subjectsOf(a.Is, kept) {
			list.add(Part{Subject: subject, Outcome: Changed})
		}
	}
}

// partList merges what several steps say about the same subject.
type partList struct {
	parts []Part
	index map[Subject]int
}

// precedence lists the outcomes so that each prevails over the earlier ones.
var precedence = []Outcome{Kept, Changed, Removed, Added, Filled, Undecided}

func (l *partList) has(s Subject) bool {
	_, found := l.index[s]
	return found
}

func (l *partList) add(p Part) {
	at, found := l.index[p.Subject]
	if !found {
		l.index[p.Subject] = len(l.parts)
		l.parts = append(l.parts, p)
		return
	}
	own := &l.parts[at]
	if p.Outcome == Undecided && own.Outcome != Undecided { // the other steps depend on the decision
		own.Details = nil
	}
	if slices.Index(precedence, p.Outcome) > slices.Index(precedence, own.Outcome) {
		own.Outcome = p.Outcome
		own.From = p.From
		own.Since = p.Since
	}
	for _, text := range p.Details {
		if !slices.Contains(own.Details, text) {
			own.Details = append(own.Details, text)
		}
	}
}

// partOf says what one step does to its subject.
func (a *assessor) partOf(s *plandiff.Step) Part {
	p := Part{Subject: Subject{s.Kind, s.Subject}, Outcome: Kept}
	detail := s.Means
	switch s.Action {
	case plandiff.ActionBegin:
		p.Outcome, detail = Added, "added"
	case plandiff.ActionBackfill:
		p.Outcome, detail = Filled, "added, and "+s.Means
	case plandiff.ActionRebuild:
		p.Outcome, detail = Filled, "changed, and "+s.Means
	case plandiff.ActionDrop:
		p.Outcome, detail = Removed, "removed with its rows"
	case plandiff.ActionDropField, plandiff.ActionDropMap:
		p.Outcome = Removed
	case plandiff.ActionKeep:
		p.Outcome, detail = Removed, "removed; its rows are kept until you drop them"
		if kind := s.Difference.Kind; kind == plandiff.Source || kind == plandiff.Table {
			detail = "removed; what is stored of it is kept"
		}
	case plandiff.ActionRename, plandiff.ActionRenameSource, plandiff.ActionRenameMap:
		detail = "renamed to " + s.Name
	case plandiff.ActionApply, plandiff.ActionAccept:
		p.Outcome, detail = Changed, strings.TrimSuffix(describeAspect(s.Difference)+"; "+s.Means, "; ")
	case plandiff.ActionAlter:
		if a.Resolution.Empties(s.Name) {
			p.Outcome, p.From = Filled, RemainingInput
		} else if plandiff.IsTable(a.Is, s.Name) {
			p.Outcome = Changed
		}
	}
	if s.Action == plandiff.ActionBackfill || s.Action == plandiff.ActionRebuild {
		p.From = a.originOf(s.Name)
		p.Since = a.completeSince(s.Name)
	}
	p.Details = []string{detail}
	return p
}

// originOf returns the least complete origin of a filled state and of the operators that hold rows for it.
func (a *assessor) originOf(name string) Origin {
	states := append([]string{name}, a.Is.State(name).Joins...)
	isEmptied := func(name string) bool { return slices.Contains(a.Fills.Emptied, name) }
	isReplayed := func(name string) bool { return slices.Contains(a.Fills.Replayed, name) }
	switch {
	case a.Fills.Way(name) == fillplan.Empty || slices.ContainsFunc(states, isEmptied):
		return NoInput
	case !slices.ContainsFunc(states, isReplayed):
		return StoredRows
	case a.Decisions.FromInput:
		return RemainingInput
	}
	return RecordedInput
}

// completeSince returns Part.Since for a filled state.
func (a *assessor) completeSince(name string) (since time.Time) {
	for _, e := range a.Fills.Losses {
		if !e.IsOfInput() || !slices.Contains(e.States, name) {
			continue
		}
		if e.Until.IsZero() {
			return time.Time{}
		}
		if e.Until.After(since) {
			since = e.Until.UTC()
		}
	}
	return since
}

// describeAspect says what differs. If a difference has no old or new value, its Aspect is already a full description.
func describeAspect(d *plandiff.Difference) string {
	if d.Was == "" && d.Is == "" || d.Aspect == plandiff.BackAgain || d.Aspect == "added" {
		return d.Aspect
	}
	return d.Aspect + " changed"
}
