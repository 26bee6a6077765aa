package watermark

import (
	"cmp"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// stallAfter is how long a watermark must stand still to be reported, unless its source's idle timeout is shorter.
const stallAfter = 10 * time.Second

// Wait is a state that holds results back until the watermark reaches a time.
type Wait struct {
	Name    string
	Sources []int // as in plan.State.TimeSources
	Until   int64 // for the first of the results
	State   *plan.State
}

// Progress is the condition of a run's watermarks at one moment. It explains to the user what they hold up.
type Progress struct {
	Plan  *plan.Plan
	Times *Times
	Now   time.Time
	// Raised holds, by index in Plan.Sources, a time since which the source's watermark has not risen.
	Raised []time.Time
	// Idle is that of the last batch.
	Idle Idleness
	// Unreadable lists the partitions that cannot be read at present.
	Unreadable []batch.Partition
}

// stall collects the states that wait for one source.
type stall struct {
	states phrase.Names
	until  int64
	table  string // the source of a table that follows this one, or ""
	// isFuture says that the result that needs until waits because of future rows.
	isFuture bool
}

// Stalls returns a warning for each source whose watermark stands still while states wait for it.
func (p *Progress) Stalls(waits []Wait) (warnings []string) {
	stalls := make([]stall, len(p.Plan.Sources))
	horizons := HorizonsAt(p.Plan, p.Times, p.Now)
	for _, w := range waits {
		clock := p.Times.Least(w.Sources)
		for _, source := range w.Sources {
			if p.Times.Marks[source] != clock || !p.standsStill(source) {
				continue
			}
			for _, holder := range p.holders(source, w.Until) {
				stalls[holder].add(w, horizons.Of(w.State))
				if holder != source {
					stalls[holder].table = p.Plan.Sources[source].ID
				}
			}
		}
	}
	for source, s := range stalls {
		if len(s.states) == 0 || !p.standsStill(source) {
			continue
		}
		if cause := p.cause(source, s); cause != nil {
			warnings = append(warnings, p.Plan.Speller().Sprintf("%s holds back %s: %s, and %s",
				phrase.Source(p.Plan.Sources[source].ID), s.states, p.describeMark(source), cause))
		}
	}
	return warnings
}

func (s *stall) add(w Wait, horizon Horizon) {
	if len(s.states) == 0 || w.Until < s.until {
		s.until = w.Until
		s.isFuture = horizon.IsFuture(w.Until)
	}
	if !slices.Contains(s.states, w.Name) {
		s.states = append(s.states, w.Name)
	}
}

func (p *Progress) standsStill(source int) bool {
	rule := p.Plan.Sources[source].Time
	return rule != nil && p.Now.Sub(p.Raised[source]) >= min(cmp.Or(rule.Idle, plan.DefaultIdle), stallAfter)
}

// holders returns the sources that must advance for a source's watermark to reach a time. That is the source itself,
// unless it is a healthy table and none of its readers has reached the time either.
func (p *Progress) holders(source int, until int64) []int {
	var readers []int
	for _, e := range p.Plan.Exchanges {
		if st := e.OwnState(); st != nil && st.AsOf != nil && slices.Contains(st.AsOf.Table, source) {
			readers = append(readers, st.AsOf.Readers...)
		}
	}
	hasReached := func(reader int) bool { return p.Times.Marks[reader] >= until }
	if len(readers) == 0 || slices.ContainsFunc(readers, hasReached) || p.fault(source) != nil {
		return []int{source}
	}
	return readers
}

// fault says why a source can neither advance nor become idle, with a remedy. It returns nil if the source is healthy.
func (p *Progress) fault(source int) phrase.Phrase {
	id := p.Plan.Sources[source].ID
	if i := slices.IndexFunc(p.Unreadable, func(q batch.Partition) bool { return q.Source == id }); i >= 0 {
		return phrase.Of("%s cannot be read (restore access to it)", p.Plan.NamePartition(p.Unreadable[i]))
	}
	if p.Times.Holder(id, p.Idle).Topic == "" {
		return phrase.Plain("it has no partition (check its topics or paths)")
	}
	return nil
}

// cause says why a source's watermark stands still, with a remedy. It returns nil if time alone will raise it.
func (p *Progress) cause(source int, s stall) phrase.Phrase {
	if fault := p.fault(source); fault != nil {
		return fault
	}
	src := p.Plan.Sources[source]
	if p.Times.AllIdle(p.Plan).Marks[source] >= s.until {
		return phrase.Of("%s becomes idle only after %s without records (send it a later record, or shorten %s)",
			p.Plan.NamePartition(p.Times.Holder(src.ID, p.Idle)), plan.Duration(cmp.Or(src.Time.Idle, plan.DefaultIdle)),
			idleOption)
	}
	isBehind := func(i int) bool { return p.Times.ownMark(p.Plan, i) < s.until }
	hasReached := func(mark int64) bool { return mark >= s.until }
	if HoldsJoin(p.Plan, source, isBehind) && slices.ContainsFunc(p.Times.Marks, hasReached) {
		return phrase.Of("a join waits for it to reach %s (%s)", plan.TimeText(s.until), remedy.SilentSide)
	}
	if s.isFuture {
		return phrase.Of("all that waits is from future rows, which do not raise it (%s)", remedy.FutureStall)
	}
	if src.Time.Advances && p.Times.Marks[source] != txstate.NoTime {
		return nil
	}
	need := phrase.Of("the next result needs %s", plan.TimeText(s.until))
	if s.table != "" {
		need = phrase.Of("%s from it or from %s", need, phrase.Source(s.table))
	}
	return phrase.Of("%s (%s)", need, p.howToAdvance(source))
}

func (p *Progress) describeMark(source int) string {
	if mark := p.Times.Marks[source]; mark != txstate.NoTime {
		return "its watermark is " + plan.TimeText(mark)
	}
	return "it has no watermark"
}

func (p *Progress) howToAdvance(source int) phrase.Phrase {
	if p.Times.Marks[source] == txstate.NoTime || p.Plan.Sources[source].Time.Advances {
		return phrase.Plain("send it a later record")
	}
	advance := phrase.Option("time.on_idle", "advance").InSQL("on_idle").InGo("engine.AdvanceWhenIdle")
	return phrase.Of("send it a later record, or %s", phrase.Set(advance))
}

// Pins returns a warning for each reader that makes a table keep more than twice its history, or a lookup more than
// twice its retention.
func (p *Progress) Pins() (warnings []string) {
	for _, e := range p.Plan.Exchanges {
		st := e.OwnState()
		if st == nil || st.AsOf == nil || st.AsOf.Keep == 0 {
			continue
		}
		table := p.Times.Least(st.AsOf.Table)
		for _, reader := range st.AsOf.Readers {
			if p.lags(reader, table, st.AsOf.Keep) {
				warnings = append(warnings, p.Plan.Speller().Sprintf(
					"%s pins the history of %s: %s, and that of the table is %s, so old rows are kept beyond %s "+
						"(let it catch up; if it is quiet, %s)",
					phrase.Source(p.Plan.Sources[reader].ID), phrase.Name(e.Rows().Schema.Name), p.describeMark(reader),
					plan.TimeText(table), plan.Duration(st.AsOf.Keep), p.howToAdvance(reader)))
			}
		}
	}
	return warnings
}

// lags reports whether a reader's watermark is more than keep behind that of a table.
func (p *Progress) lags(reader int, table int64, keep time.Duration) bool {
	mark := p.Times.Marks[reader]
	if mark == txstate.NoTime {
		// A history that reaches back before 1970 is meant to keep everything.
		return p.standsStill(reader) && table > int64(keep)
	}
	return time.Unix(0, table).Sub(time.Unix(0, mark)) > keep
}
