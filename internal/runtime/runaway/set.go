package runaway

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Set has the suspended operators of a plan, and all that follow them. It is immutable, and nil is the empty set.
type Set struct {
	plan      *plan.Plan
	causes    []txstate.Suspension
	exchanges map[string]bool
	states    Record
	relations map[string]txstate.Suspension
}

// NewSet returns the set for some suspensions. It ignores those of operators that the plan lacks, or that follow another
// suspended one.
func NewSet(p *plan.Plan, all ...txstate.Suspension) *Set {
	if len(all) == 0 || p.Outline == nil {
		return nil
	}
	s := &Set{plan: p, exchanges: map[string]bool{}, states: Record{}, relations: map[string]txstate.Suspension{}}
	for _, x := range p.Outline.Internals {
		i := slices.IndexFunc(all, func(c txstate.Suspension) bool { return c.Operator == x.Name })
		if i >= 0 && !s.exchanges[x.Name] {
			s.add(x, all[i])
		}
	}
	if len(s.causes) == 0 {
		return nil
	}
	return s
}

func (s *Set) add(x *plan.Internal, cause txstate.Suspension) {
	s.causes = append(s.causes, cause)
	r := reachOf(s.plan, x)
	for _, name := range r.exchanges {
		s.exchanges[name] = true
	}
	for _, name := range r.states {
		s.states[name] = cause
	}
	for _, name := range x.Serves {
		s.relations[name] = cause
	}
}

// With returns the set with further suspensions. p is its plan.
func (s *Set) With(p *plan.Plan, more ...txstate.Suspension) *Set {
	return NewSet(p, slices.Concat(s.Causes(), more)...)
}

// Causes returns txstate.Entry.Suspensions, which the caller must not modify.
func (s *Set) Causes() []txstate.Suspension {
	if s == nil {
		return nil
	}
	return s.causes
}

// Skips reports whether the named exchange must not run.
func (s *Set) Skips(exchange string) bool { return s != nil && s.exchanges[exchange] }

// States returns the states of the skipped operators, which the caller must not modify.
func (s *Set) States() Record {
	if s == nil {
		return nil
	}
	return s.states
}

// Of returns why a view or a sink is suspended, or nil.
func (s *Set) Of(relation string) *Error {
	if s == nil {
		return nil
	}
	cause, suspended := s.relations[relation]
	if !suspended {
		return nil
	}
	return &Error{Suspension: cause, outline: s.plan.Outline}
}

// Errors returns an error for each suspension in Causes.
func (s *Set) Errors() (all []*Error) {
	for _, cause := range s.Causes() {
		all = append(all, &Error{Suspension: cause, outline: s.plan.Outline})
	}
	return all
}

// Check refuses a changed pipeline that would lose rows while it skips the operators.
func (s *Set) Check() error {
	for _, e := range s.Errors() {
		if canSuspend(s.plan, s.plan.Outline.InternalOf(e.Operator)) {
			continue
		}
		obstacle := "the changed pipeline combines its rows with those of a stream, which would be lost meanwhile"
		if s.plan.Cluster != nil {
			obstacle = "a cluster cannot fill it again"
		}
		return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open",
			fmt.Errorf("%s is suspended, and %s", describe(e.outline, e.Operator), obstacle),
			phrase.Of("make this change when %s no longer shows the suspension", cmdline.Status))
	}
	return nil
}
