package waiting

import (
	"testing"
	"time"

	"github.com/tridentd/tridentd/engine"
)

// reminder is an unnamed anti join with a sink of its own.
type reminder struct {
	sink    string
	takes   string // the key of its invoices; a FlatMap drops the others
	wait    int
	filters int // further steps before it
}

// reminders returns a program with some of them. It begins with steps that feed none.
func (s *site) reminders(unrelated int, all ...reminder) func(*engine.Pipeline) {
	return func(p *engine.Pipeline) {
		invoices, payments := s.source(p, "invoices"), s.source(p, "payments")
		for range unrelated {
			invoices.Filter(isBilled)
		}
		for _, r := range all {
			own := invoices.Filter(func(e event) bool { return e.Key == r.takes })
			for range r.filters {
				own = own.Filter(isBilled)
			}
			sink(s, engine.AntiJoin(own, payments, time.Duration(r.wait)*time.Minute, keyOf, keyOf), r.sink)
		}
	}
}

var (
	ofA = reminder{sink: "first", takes: "a", wait: 60}
	ofB = reminder{sink: "second", takes: "b", wait: 60}
)

func (r reminder) after(filters int) reminder {
	r.filters = filters
	return r
}

func startingEmpty(state string) engine.Migration {
	return engine.Migration{StartEmpty: []string{state}}
}

// remind starts a site at which invoice 1 waits for ofA, and invoice 2 for ofB.
func (s *site) remind(program func(*engine.Pipeline)) {
	s.program = program
	s.bill([]event{{1, "a", minute(0)}, {2, "b", minute(1)}}, nil, 10)
}

func (s *site) expectReminders() {
	s.t.Helper()
	s.bill(nil, nil, 1000)
	s.expect("the sink first", s.written("first", "id"), "1")
	s.expect("the sink second", s.written("second", "id"), "2")
}

// A reminder takes two steps, so two more steps give the first join the name of the second.
func TestUnnamedJoinsKeepTheirRows(t *testing.T) {
	onBothStores(t, "steps elsewhere", func(s *site, age func()) {
		s.remind(s.reminders(0, ofA, ofB))
		age()
		s.check(s.deploy(s.reminders(2, ofA, ofB)))
		s.check(s.deploy(s.reminders(1, ofA, ofB)))
		s.expectReminders()
	})
	onBothStores(t, "added steps", func(s *site, age func()) {
		s.remind(s.reminders(0, ofA, ofB))
		age()
		s.refuses(s.deploy(s.reminders(0, ofA.after(2), ofB)), "Accept")
		s.check(s.deploy(s.reminders(0, ofA.after(2), ofB), accepted))
		s.expectReminders()
	})
	onBothStores(t, "removed steps and another interval", func(s *site, age func()) {
		s.remind(s.reminders(0, ofA.after(2), ofB))
		age()
		longer := ofA
		longer.wait = 500
		s.check(s.deploy(s.reminders(0, longer, ofB), accepted))
		s.expectReminders()
	})
	t.Run("another order", func(t *testing.T) {
		s := newSite(t)
		s.remind(s.reminders(0, ofA, ofB))
		s.check(s.deploy(s.reminders(0, ofB, ofA)))
		s.expectReminders()
	})
	t.Run("a new join in front", func(t *testing.T) {
		s := newSite(t)
		s.remind(s.reminders(0, ofA, ofB))
		s.check(s.deploy(s.reminders(0, reminder{sink: "third", takes: "c", wait: 60}, ofA, ofB), startingEmpty("anti_join_2.join")))
		s.expectReminders()
		s.expect("the sink third", s.written("third", "id"))
	})
}

func TestAnUnnamedJoinGetsNoRowsOfARemovedOne(t *testing.T) {
	s := newSite(t)
	s.remind(s.reminders(0, ofA, ofB))
	s.check(s.deploy(s.reminders(0, ofB)))
	third := reminder{sink: "third", takes: "c", wait: 60}
	s.check(s.deploy(s.reminders(2, ofB)))
	s.check(s.deploy(s.reminders(0, ofB, third), startingEmpty("anti_join_4.join")))
	s.bill(nil, nil, 1000)
	s.expect("the sink second", s.written("second", "id"), "2")
	s.expect("the sink third", s.written("third", "id"))
}

// The released definition does not say which sink each join feeds. So the joins may have changed places, or the step may
// have moved.
func TestUnnamedJoinsThatCannotBeToldApartAreRefused(t *testing.T) {
	s := newSite(t)
	s.remind(s.reminders(0, ofA.after(1), ofB))
	s.forgetSettings()
	edited := s.reminders(0, ofA, ofB.after(1))
	s.refuses(s.deploy(edited, accepted), "it may be the stored join")
	s.check(s.deploy(s.reminders(0, ofA.after(1), ofB)))
	s.check(s.deploy(edited, accepted))
	s.expectReminders()
}

func TestANewUnnamedJoinDoesNotGetTheRowsOfARemovedOne(t *testing.T) {
	s := newSite(t)
	s.remind(s.reminders(0, ofA, ofB))
	edited := s.reminders(0, ofB, reminder{sink: "third", takes: "c", wait: 60})
	s.refuses(s.deploy(edited), "it may be the stored join")
}

func TestAnUnnamedJoinThatReturnsNeedsADecision(t *testing.T) {
	s := newSite(t)
	s.remind(s.reminders(0, ofA, ofB))
	s.check(s.deploy(s.reminders(0, ofA)))
	s.bill(nil, nil, 20)
	s.refuses(s.deploy(s.reminders(0, ofA, ofB)), "back again")
	s.refuses(s.deploy(s.reminders(0, ofA, ofB), accepted), "sink second may miss matches with earlier rows")
	s.check(s.deploy(s.reminders(0, ofA, ofB), engine.Migration{Accept: true, AcceptLoss: []string{"second"}}))
	s.expectReminders()
}
