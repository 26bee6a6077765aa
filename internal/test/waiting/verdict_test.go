package waiting

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/change/changeplan"
)

// The plan says where the rows of the operator and of the view come from. checkRows runs the model on exactly that input,
// and compares it with the view and the sink. checkLosses compares the model with one that has all input, and demands a
// stated loss for each difference.

const (
	theView = "totals"
	theSink = "results"
)

// kept is the origin of rows that a change leaves as they are.
const kept changeplan.Origin = ""

// verdict judges one migration of a trial.
type verdict struct {
	*trial
	site *site
	plan *changeplan.Plan
	// tableOrigin is that of the payments which an as-of lookup finds.
	tableOrigin changeplan.Origin
}

// modelOf runs a variant on all rounds, of which the first ones have lost their events.
func (v verdict) modelOf(of variant, gone int) []outcome { return of.model(v.roundsOf(of, gone)) }

func (v verdict) roundsOf(of variant, gone int) []round {
	goneBySide := [2]int{gone, gone}
	if of.operator == asOfLookups {
		goneBySide[1] = v.goneFor(v.tableOrigin)
	}
	rounds := slices.Clone(v.rounds)
	for n := range rounds {
		rounds[n].settings = of.settings
		for side, gone := range goneBySide {
			if n < gone {
				rounds[n].sides[side] = nil
			}
		}
	}
	return rounds
}

// goneFor returns the number of rounds that rows of some origin lack.
func (v verdict) goneFor(origin changeplan.Origin) int {
	switch origin {
	case changeplan.RemainingInput:
		return v.expired
	case changeplan.NoInput:
		return roundsBefore
	default:
		return 0
	}
}

// outcomesFrom returns those of the edited operator if its rows have some origin.
func (v verdict) outcomesFrom(origin changeplan.Origin) []outcome {
	if origin != kept {
		return v.modelOf(v.is, v.goneFor(origin))
	}
	rounds := v.roundsOf(v.is, 0)
	for n := range roundsBefore {
		rounds[n].settings = v.was.settings
		rounds[n].ShowsOpen = v.is.ShowsOpen // it does not affect what the operator stores
	}
	return v.is.model(rounds)
}

// during returns the outcomes of some rounds. The end is exclusive.
func during(all []outcome, from, to int) []outcome {
	return slices.DeleteFunc(slices.Clone(all), func(o outcome) bool { return o.round < from || o.round >= to })
}

func past(all []outcome) []outcome   { return during(all, 0, roundsBefore) }
func future(all []outcome) []outcome { return during(all, roundsBefore, never) }

// tally counts equal results. No count is 0.
type tally map[pair]int

func tallyOf(lists ...[]outcome) tally {
	t := tally{}
	for _, o := range slices.Concat(lists...) {
		t[o.pair]++
		if o.isRetracted {
			t[o.pair] -= 2
		}
	}
	maps.DeleteFunc(t, func(_ pair, n int) bool { return n == 0 })
	return t
}

// current returns the outcomes that have not been retracted.
func current(all []outcome) (rest []outcome) {
	for p, n := range tallyOf(all) {
		rest = append(rest, slices.Repeat([]outcome{{pair: p}}, n)...)
	}
	return rest
}

// observe returns the rows of the view or of the sink.
func (s *site) observe(recipient string) tally {
	var rows []string
	if recipient == theView {
		rows = s.query("SELECT a, b, n FROM " + theView)
	} else {
		for _, row := range s.written(theSink, "a", "b") {
			rows = append(rows, strings.Replace(row, " ", ",", 1)+",1")
		}
	}
	t := tally{}
	for _, row := range rows {
		var numbers []int64
		for cell := range strings.SplitSeq(row, ",") {
			n, err := strconv.ParseInt(cell, 10, 64)
			s.check(err)
			numbers = append(numbers, n)
		}
		t[pair{numbers[0], numbers[1]}] += int(numbers[2])
	}
	return t
}

// expectBetween checks that a recipient has all required results, and otherwise only optional ones.
func (s *site) expectBetween(recipient, when string, required, optional tally) {
	s.t.Helper()
	got := s.observe(recipient)
	var lacks, excess []string
	for p, n := range required {
		if got[p] < n {
			lacks = append(lacks, fmt.Sprint(p))
		}
	}
	for p, n := range got {
		if n > required[p]+optional[p] {
			excess = append(excess, fmt.Sprint(p))
		}
	}
	if len(lacks)+len(excess) > 0 {
		slices.Sort(lacks)
		slices.Sort(excess)
		s.t.Errorf("%s, %s lacks %d of %d results %v, and should not have %d %v",
			when, recipient, len(lacks), len(required), lacks[:min(len(lacks), 6)], len(excess), excess[:min(len(excess), 6)])
	}
}

func recipientsOf(v variant) []string {
	if v.isUpdating() {
		return []string{theView}
	}
	return []string{theView, theSink}
}

// earlier returns the outcomes before the edit.
func (v verdict) earlier() []outcome {
	v.tableOrigin = kept
	return past(v.modelOf(v.was, 0))
}

// checkUnedited checks the view and the sink before the edit. It needs no plan.
func (v verdict) checkUnedited() {
	v.site.t.Helper()
	for _, recipient := range recipientsOf(v.was) {
		v.site.expectBetween(recipient, "before the edit", tallyOf(v.earlier()), nil)
	}
}

// isOperator reports whether a subject is the operator, where the pipeline names that.
func isOperator(s changeplan.Subject) bool {
	return (s.Kind == "state" || s.Kind == "table") && strings.HasPrefix(s.Name, "op")
}

// originOf returns the origin of the first part that passes a test and has one.
func (v verdict) originOf(is func(changeplan.Subject) bool) changeplan.Origin {
	for _, p := range v.plan.Parts {
		switch {
		case !is(p.Subject):
		case p.Outcome == changeplan.Filled:
			return p.From
		case p.Outcome == changeplan.Added:
			return changeplan.NoInput
		}
	}
	return kept
}

func named(name string) func(changeplan.Subject) bool {
	return func(s changeplan.Subject) bool { return s.Name == name && s.Kind != "stream" }
}

// originBefore returns the origin of the operator that feeds a recipient. In SQL the operator is a part of that.
func (v verdict) originBefore(recipient string) changeplan.Origin {
	origin := v.originOf(isOperator)
	switch {
	case v.language != "sql", v.is.operator == expiringRows:
	case v.is.operator == dedups: // all views of the table share it
		origin = v.originOf(named("billed"))
	default:
		origin = v.originOf(named(recipient))
		switch {
		case recipient != theSink || origin != kept:
		case v.was.ShowsOpen && v.startsEmpty(theSink): // the view alone takes over the stored windows
			origin = changeplan.NoInput
		case v.was.ShowsOpen && v.states(named(theSink), changeplan.History): // likewise
			origin = changeplan.RemainingInput
		default: // it shares the operator of the view
			origin = v.originOf(named(theView))
		}
	}
	if origin != kept && origin != changeplan.StoredRows {
		return origin
	}
	// In SQL, an aggregate can keep its rows while a new join replaces the one before it.
	isReplaced := v.is.operator != v.was.operator || v.language == "sql" && v.states(named(recipient), changeplan.Missed)
	if isReplaced {
		return changeplan.NoInput
	}
	return kept
}

func (v verdict) startsEmpty(name string) bool {
	return slices.ContainsFunc(v.plan.Losses, func(l changeplan.Loss) bool {
		return l.Needs.Setting == changeplan.StartEmpty && l.Subject.Name == name
	})
}

// hasEarlierRows reports whether a recipient still has the results from before the edit.
func (v verdict) hasEarlierRows(recipient string) bool {
	if recipient == theSink {
		return !v.was.isUpdating()
	}
	own := v.originOf(named(theView))
	return own == kept || own == changeplan.StoredRows && v.language == "sql" // those of its aggregate
}

// split separates the outcomes of some origin that a gap in the input has affected, and which may thus be withheld. The
// engine may also have kept their complete versions.
func (v verdict) split(origin changeplan.Origin, from, to int) (required, optional []outcome) {
	required = during(v.outcomesFrom(origin), from, to)
	gone := v.goneFor(origin)
	if gone == 0 {
		return required, nil
	}
	isAffected := func(o outcome) bool { return o.reach != nil && *o.reach <= v.rounds[gone-1].until }
	for _, o := range slices.Concat(required, during(v.modelOf(v.is, 0), from, to)) {
		if isAffected(o) {
			optional = append(optional, o)
		}
	}
	return slices.DeleteFunc(required, isAffected), optional
}

// withoutEarlier splits the current results of an updating operator for a view that has had other ones.
func (v verdict) withoutEarlier(all []outcome) (required, optional []outcome) {
	before := tallyOf(past(all))
	for _, o := range current(all) {
		if before[o.pair] == 0 {
			required = append(required, o)
		} else {
			optional = append(optional, o)
		}
	}
	return required, optional
}

// checkRows checks the view and the sink after a number of rounds.
func (v verdict) checkRows(rounds int) {
	v.site.t.Helper()
	for _, recipient := range recipientsOf(v.is) {
		origin := v.originBefore(recipient)
		required, optional := v.split(origin, roundsBefore, rounds)
		switch own := v.originOf(named(recipient)); {
		case v.is.isUpdating(): // the view must follow the operator's current results
			required, optional = v.split(origin, 0, rounds)
			if v.states(named(theView), changeplan.Missed) { // it has only the later ones for certain
				required, optional = v.withoutEarlier(required)
				if own == kept {
					optional = append(optional, current(v.earlier())...)
				} else {
					optional = append(optional, current(past(v.outcomesFrom(own)))...)
				}
			}
		case v.hasEarlierRows(recipient):
			closed := v
			closed.trial = new(*v.trial)
			closed.was.ShowsOpen = false // the rows of open windows are replaced
			required = append(required, closed.earlier()...)
			if v.states(named(recipient), changeplan.Repeated) { // a source that had no watermark has released nothing
				optional = append(optional, past(v.outcomesFrom(origin))...)
			}
		case recipient == theSink: // it is new, and may get the results that the last batch before the edit has made due
			optional = append(optional, during(v.outcomesFrom(origin), roundsBefore-1, roundsBefore)...)
		case recipient == theView:
			if own == changeplan.StoredRows {
				own = origin
			}
			filling := v
			filling.tableOrigin = own // a fill finds only the payments that it reads
			filled, affected := filling.split(own, 0, roundsBefore)
			required = append(required, filled...)
			optional = append(optional, affected...)
		}
		v.site.expectBetween(recipient, fmt.Sprintf("after round %d", rounds), tallyOf(required), tallyOf(optional))
	}
}

// states reports whether the plan has one of some kinds of loss for a subject.
func (v verdict) states(is func(changeplan.Subject) bool, kinds ...changeplan.LossKind) bool {
	return slices.ContainsFunc(v.plan.Losses, func(l changeplan.Loss) bool { return is(l.Subject) && slices.Contains(kinds, l.What) })
}

// checkLosses checks that the plan states every loss that the model has.
func (v verdict) checkLosses() {
	t := v.site.t
	t.Helper()
	complete := v.modelOf(v.is, 0)
	if own := v.originOf(named(theView)); v.goneFor(own) > 0 && !v.was.isUpdating() {
		isPartial := !maps.Equal(tallyOf(past(v.outcomesFrom(own))), tallyOf(past(complete)))
		if isPartial && !v.states(named(theView), changeplan.History) {
			t.Errorf("the plan does not say that %s loses history", theView)
		}
	}
	for _, recipient := range recipientsOf(v.is) {
		origin := v.originBefore(recipient)
		if origin == kept {
			if !v.is.canContinue(v.was) {
				t.Errorf("the operator before %s keeps rows that it cannot use", recipient)
			}
			continue
		}
		later := future(v.outcomesFrom(origin))
		isChain := func(s changeplan.Subject) bool { return isOperator(s) || named(recipient)(s) }
		isNew := recipient == theSink && v.was.isUpdating()
		if v.lacksResults(later) && !isNew && !v.states(isChain, changeplan.History, changeplan.Missed) {
			t.Errorf("the plan does not say that the operator before %s lacks earlier input", recipient)
		}
		if !v.hasEarlierRows(recipient) {
			continue
		}
		missed, repeated := v.handOver(later)
		if len(missed) > 0 && !v.states(named(recipient), changeplan.Missed) {
			t.Errorf("the plan does not say that %s misses the results of the events %v", recipient, missed)
		}
		if len(repeated) > 0 && !v.states(named(recipient), changeplan.Repeated) {
			t.Errorf("the plan does not say that %s gets the results of the events %v twice", recipient, repeated)
		}
	}
}

// lacksResults reports whether the later outcomes differ from those with all input. An added operator over one stream
// may apply from now on, because the earlier rows of that stream have had their results.
func (v verdict) lacksResults(later []outcome) bool {
	appliesFromNowOn := v.is.operator != v.was.operator && v.is.operator != intervalJoins
	return !appliesFromNowOn && !maps.Equal(tallyOf(later), tallyOf(future(v.modelOf(v.is, 0))))
}

// covered returns the ids that some outcomes account for.
func covered(all []outcome, onlyHeld bool) map[int64]bool {
	ids := map[int64]bool{}
	for _, o := range all {
		for _, id := range o.covers {
			ids[id] = ids[id] || o.isHeld || !onlyHeld
		}
	}
	return ids
}

// handOver compares the later outcomes of a new operator with those that the old one had emitted, and had yet to emit.
// An event is missed if it waited for a result, should have one under the new settings, and gets none. It is repeated if
// it was done with, and waits for a result again.
func (v verdict) handOver(later []outcome) (missed, repeated []int64) {
	old := v.modelOf(v.was, 0)
	had, waited := covered(past(old), false), covered(future(old), true)
	deserves, gets, waits := covered(v.modelOf(v.is, 0), false), covered(later, false), covered(later, true)
	for _, r := range v.rounds[:roundsBefore] {
		for _, id := range idsOf(slices.Concat(r.sides[:]...)) {
			if waited[id] && deserves[id] && !gets[id] {
				missed = append(missed, id)
			}
			if had[id] && !waited[id] && waits[id] {
				repeated = append(repeated, id)
			}
		}
	}
	return missed, repeated
}
