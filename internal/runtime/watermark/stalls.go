package watermark

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// This file is the one place that decides why a watermark does not rise, and what helps. The log, the commands and the
// console only show its result.

const (
	// stallAfter is how long a watermark must stand still to be reported, unless its source's idle timeout is shorter.
	stallAfter = 10 * time.Second
	// busyFor is how long a partition counts as busy after a record, unless it becomes idle sooner.
	busyFor = time.Minute
)

// Cause says why a watermark does not rise.
type Cause string

// The causes. They are part of the HTTP API, and openapi.yaml describes them.
const (
	Paused          Cause = "paused"
	Unreadable      Cause = "unreadable"
	NoPartition     Cause = "no_partition"
	OldRecords      Cause = "old_records"
	Backlog         Cause = "backlog"
	OpenTransaction Cause = "open_transaction"
	SameTime        Cause = "same_time"
	NoEventTimes    Cause = "no_event_times"
	QuietPartition  Cause = "quiet_partition"
	SilentSide      Cause = "silent_side"
	FutureRows      Cause = "future_rows"
	QuietSource     Cause = "quiet_source"
)

// Stall explains a watermark that stands still or is far behind. engine.Stall documents its fields.
type Stall struct {
	Cause          Cause
	Partition      batch.Partition
	NeedsAttention bool
	Message        string
	Remedy         string
}

// Wait is a state that holds results back until the watermark reaches a time.
type Wait struct {
	Name    string
	Sources []int // as in plan.State.TimeSources
	Until   int64 // for the first of the results
	State   *plan.State
}

// Reading is the condition in which a run finds a partition.
type Reading struct {
	Partition    batch.Partition
	IsUnreadable bool
	IsThrottled  bool // see emitter.Status.Throttled
	// HasBacklog says that it has more unprocessed records than a run that keeps up would leave.
	HasBacklog bool
	// InTransaction says that all its readable records are processed, and that an open transaction hides the next.
	InTransaction bool
	// ArrivedAt is the timestamp of the run's last batch that has found an event time in it, or zero.
	ArrivedAt time.Time
	// Latest is the largest event time that this batch has found in it, or zero. Earlier batches may have found larger ones.
	Latest time.Time
	// TimelessAt is the timestamp of a later batch that has read only records whose event times do not count, or zero.
	TimelessAt time.Time
	// IsLate says that the batch of ArrivedAt has rejected some of its records as late.
	IsLate bool
	// IsLive says that this batch came after the run had caught up with the partition.
	IsLive bool
}

// Progress is the condition of a run's watermarks at one moment. It explains to the user what they hold up.
type Progress struct {
	Plan  *plan.Plan
	Times *Times
	Now   time.Time
	// Raised holds, by index in Plan.Sources, a time since which the source's watermark has not risen.
	Raised []time.Time
	// Idle has the partitions that are idle now.
	Idle Idleness
	// Readings holds the partitions of each source, by index in Plan.Sources.
	Readings [][]Reading
	// IsPaused says that an operator has paused the pipeline.
	IsPaused bool
	// Blocked lists the sources that a failure keeps from being read. That failure is reported with its own remedy.
	Blocked []int
}

// Overview describes the event times, with the stall of each source that has one.
func (p *Progress) Overview(waits []Wait) *Overview {
	o := p.describe(waits)
	timed := p.Times.timedSources(p.Plan)
	sources := make([]suspect, len(p.Plan.Sources))
	for i := range o.Sources {
		s := &o.Sources[i]
		sources[timed[s.Source]] = suspect{SourceTime: s, index: timed[s.Source], until: math.MaxInt64}
	}
	p.addWaits(sources, waits)
	for i := range sources {
		if s := &sources[i]; p.isHeld(s) && (len(s.states) > 0 || s.isSkewed()) {
			s.Stall = p.stallOf(s)
		}
	}
	o.Pins = p.pins(sources)
	return o
}

// suspect is a source with the states that wait for it. It is the zero value if the source has no event time.
type suspect struct {
	*SourceTime
	index  int // in Plan.Sources
	states phrase.Names
	until  int64
	table  string // the source of a table that follows this one, or ""
	// isFuture says that the result that needs until waits because of future rows.
	isFuture bool
}

// isSkewed reports whether the partition that holds the watermark is far behind others.
func (s *suspect) isSkewed() bool { return s.Notice != "" }

// addWaits assigns each waiting state to the sources that must advance for it.
func (p *Progress) addWaits(sources []suspect, waits []Wait) {
	horizons := HorizonsAt(p.Plan, p.Times, p.Now)
	for _, w := range waits {
		clock := p.Times.Least(w.Sources)
		for _, source := range w.Sources {
			if p.Times.Marks[source] != clock || !p.isHeld(&sources[source]) {
				continue
			}
			for _, holder := range p.holders(&sources[source], w.Until) {
				sources[holder].add(w, horizons.Of(w.State))
				if holder != source {
					sources[holder].table = p.Plan.Sources[source].ID
				}
			}
		}
	}
}

func (s *suspect) add(w Wait, horizon Horizon) {
	if len(s.states) == 0 || w.Until < s.until {
		s.until = w.Until
		s.isFuture = horizon.IsFuture(w.Until)
	}
	if !slices.Contains(s.states, w.Name) {
		s.states = append(s.states, w.Name)
	}
}

// isHeld reports whether a source's watermark stands still or is far behind.
func (p *Progress) isHeld(s *suspect) bool {
	return s.SourceTime != nil && (p.IsPaused || s.isSkewed() || p.standsStill(s.index))
}

func (p *Progress) standsStill(source int) bool {
	return p.Plan.Sources[source].Time != nil && !p.isRecent(source, p.Raised[source])
}

// isRecent reports whether too little time has passed since an event in a source to speak of a stall.
func (p *Progress) isRecent(source int, at time.Time) bool {
	return p.Now.Sub(at) < min(p.Plan.Sources[source].Time.IdleTimeout(), stallAfter)
}

// holders returns the sources that must advance for a source's watermark to reach a time. That is the source itself,
// unless it is a healthy table and none of its readers has reached the time either.
func (p *Progress) holders(s *suspect, until int64) []int {
	var readers []int
	for _, e := range p.Plan.Exchanges {
		if st := e.OwnState(); st != nil && st.AsOf != nil && slices.Contains(st.AsOf.Table, s.index) {
			readers = append(readers, st.AsOf.Readers...)
		}
	}
	hasReached := func(reader int) bool { return p.Times.Marks[reader] >= until }
	if len(readers) == 0 || slices.ContainsFunc(readers, hasReached) || p.outage(s) != nil {
		return []int{s.index}
	}
	return readers
}

// finding is a Stall before it is spelled.
type finding struct {
	cause     Cause
	partition batch.Partition
	isFault   bool
	reason    phrase.Phrase
	remedy    phrase.Phrase
}

// stallOf returns nil if time alone will raise the watermark, or if a failure is the cause.
func (p *Progress) stallOf(s *suspect) *Stall {
	f := p.find(s)
	if f == nil {
		return nil
	}
	effect := phrase.Of("holds back %s", s.states)
	if len(s.states) == 0 {
		effect = phrase.Plain("is held back")
	}
	speller := p.Plan.Speller()
	return &Stall{
		Cause: f.cause, Partition: f.partition, NeedsAttention: f.isFault, Remedy: f.remedy.Spell(speller),
		Message: speller.Sprintf("%s %s: %s, and %s", phrase.Source(s.Source), effect, p.describeMark(s.index), f.reason),
	}
}

// find returns the first cause that applies. The remedy of a later one would not help while it lasts.
func (p *Progress) find(s *suspect) *finding {
	if p.IsPaused {
		return &finding{cause: Paused, reason: phrase.Plain("the pipeline is paused"), remedy: cmdline.Resume.Run()}
	}
	if f := p.outage(s); f != nil || slices.Contains(p.Blocked, s.index) {
		return f
	}
	holder := p.readingOf(s, func(r Reading) bool { return r.Partition == s.HeldBy })
	isBusy := !s.Idle && p.Now.Sub(holder.ArrivedAt) < busyFor
	name := p.Plan.NamePartition(s.HeldBy)
	isFrozen := isBusy && holder.ArrivedAt.After(p.Raised[s.index])
	if isFrozen && p.isWatermarkAhead(s, holder) {
		return p.recordAhead(s)
	}
	if isFrozen && holder.IsLate {
		return oldRecords(s.HeldBy, phrase.Of("%s delivers only old records, which are rejected as late", name))
	}
	if f := p.backlog(s, holder); f != nil {
		return f
	}
	hasRecords := p.isRecent(s.index, holder.ArrivedAt)
	switch {
	case holder.InTransaction && !hasRecords:
		return &finding{
			cause: OpenTransaction, partition: s.HeldBy, isFault: s.isSkewed(),
			reason: phrase.Of("an open transaction hides the next records of %s", name),
			remedy: phrase.Plain("its producer must commit or abort it"),
		}
	case isBusy && holder.IsLive && s.isSkewed():
		return p.olderRecords(s, holder)
	case isFrozen && holder.IsLive:
		return &finding{
			cause: SameTime, partition: s.HeldBy,
			reason: phrase.Of("%s delivers records whose event times do not pass %s", name, ShortTime(timeOf(p.Times.PartTime(s.HeldBy)))),
			remedy: phrase.Plain("if they should have advanced, correct the event times that its producer writes"),
		}
	}
	return p.silence(s)
}

// readingOf returns the first of a source's partitions that matches, or the zero value.
func (p *Progress) readingOf(s *suspect, matches func(Reading) bool) Reading {
	if i := slices.IndexFunc(p.Readings[s.index], matches); i >= 0 {
		return p.Readings[s.index][i]
	}
	return Reading{}
}

// outage says why a source can neither advance nor become idle. It returns nil if the source is healthy.
func (p *Progress) outage(s *suspect) *finding {
	if r := p.readingOf(s, func(r Reading) bool { return r.IsUnreadable }); r.IsUnreadable {
		return &finding{
			cause: Unreadable, partition: r.Partition, isFault: true,
			reason: phrase.Of("%s cannot be read", p.Plan.NamePartition(r.Partition)), remedy: phrase.Plain("restore access to it"),
		}
	}
	if r := p.readingOf(s, func(r Reading) bool { return r.IsThrottled }); r.IsThrottled {
		return &finding{
			cause: Unreadable, partition: r.Partition, isFault: true,
			reason: phrase.Of("%s is throttled by its broker", p.Plan.NamePartition(r.Partition)),
			remedy: phrase.Plain("raise the broker's quota for this client"),
		}
	}
	if s.HeldBy.Topic == "" {
		return &finding{
			cause: NoPartition, isFault: true,
			reason: phrase.Plain("it has no partition"), remedy: phrase.Plain("check its topics or paths"),
		}
	}
	return nil
}

// oldRecords advises no setting. A busy partition never becomes idle, and a longer lateness does not lower a watermark.
func oldRecords(holder batch.Partition, reason phrase.Phrase) *finding {
	return &finding{
		cause: OldRecords, partition: holder, isFault: true, reason: reason,
		remedy: phrase.Plain("correct the event times that its producer writes, or let that producer catch up"),
	}
}

// olderRecords says how far the holder's most recent records are behind. That can be much more than they hold the
// watermark back, because neither the watermark nor a partition's time ever falls.
func (p *Progress) olderRecords(s *suspect, holder Reading) *finding {
	peers, _ := peersOf(p.Plan, s.index)
	leader, ahead := p.leader(peers, s.HeldBy)
	reason := phrase.Of("%s delivers no record as recent as those of %s", p.Plan.NamePartition(s.HeldBy), p.Plan.NamePartition(leader))
	if recent := cmp.Or(holder.Latest, timeOf(p.Times.PartTime(s.HeldBy))); !recent.IsZero() {
		reason = phrase.Of("%s delivers records that are %s older than those of %s", p.Plan.NamePartition(s.HeldBy),
			plan.Duration(timeOf(ahead).Sub(recent).Round(time.Second)), p.Plan.NamePartition(leader))
	}
	return oldRecords(s.HeldBy, reason)
}

// isWatermarkAhead reports whether the holder's records agree with the clock, while the watermark is further than any such
// record could have raised it.
func (p *Progress) isWatermarkAhead(s *suspect, holder Reading) bool {
	rule := p.Plan.Sources[s.index].Time
	offBy := timeOf(rule.Clock(holder.ArrivedAt)).Sub(holder.Latest)
	isOnTime := -skewMargin <= offBy && offBy-skewMargin <= rule.Lateness
	return isOnTime && s.Watermark.Add(rule.Lateness).After(timeOf(rule.Clock(p.Now)))
}

// recordAhead blames the record that has raised a watermark beyond the clock. It names no partition as the holder.
func (p *Progress) recordAhead(s *suspect) *finding {
	peers, _ := peersOf(p.Plan, s.index)
	var latest batch.Partition
	for _, i := range peers {
		id := p.Plan.Sources[i].ID
		allIdle := Idleness{Active: []batch.Partition{{Source: id}}} // the holder is then the latest partition
		if q := p.Times.Holder(id, allIdle); p.Times.PartTime(q) > p.Times.PartTime(latest) {
			latest = q
		}
	}
	return &finding{
		cause: FutureRows, isFault: true,
		reason: phrase.Of("a record of %s has raised it with the time %s, which is ahead of the clock",
			p.Plan.NamePartition(latest), ShortTime(timeOf(p.Times.PartTime(latest)))),
		remedy: phrase.Of("check the clock and time zone of that record's producer; to reject such records, set %s to 1m", futureOption),
	}
}

// backlog returns nil unless the watermark waits for records that the source already has.
func (p *Progress) backlog(s *suspect, holder Reading) *finding {
	isLimited := slices.ContainsFunc(p.Times.Held, func(w batch.HeldWatermark) bool { return w.Source == s.Source })
	if isLimited && !holder.HasBacklog { // any unfinished file holds it
		holder = p.readingOf(s, func(r Reading) bool { return r.HasBacklog })
	}
	if !holder.HasBacklog {
		return nil
	}
	return &finding{
		cause: Backlog, partition: holder.Partition,
		reason: phrase.Of("%s has records that are not processed yet", p.Plan.NamePartition(holder.Partition)),
		remedy: phrase.Plain("wait until its lag has been worked off"),
	}
}

// silence explains a watermark whose partition delivers no event times.
func (p *Progress) silence(s *suspect) *finding {
	rule := p.Plan.Sources[s.index].Time
	isDueOnceIdle := p.Times.AllIdle(p.Plan).Marks[s.index] >= s.until
	isBehind := func(i int) bool { return p.Times.ownMark(p.Plan, i) < s.until }
	hasReached := func(mark int64) bool { return mark >= s.until }
	hasRecords := func(r Reading) bool { return p.isRecent(s.index, r.ArrivedAt) }
	switch {
	case isDueOnceIdle && s.Idle: // the next batch raises it
		return nil
	case isDueOnceIdle:
		return p.quietPartition(s)
	case HoldsJoin(p.Plan, s.index, isBehind) && slices.ContainsFunc(p.Times.Marks, hasReached):
		return &finding{
			cause: SilentSide, isFault: s.Idle || s.isSkewed(),
			reason: phrase.Of("a join waits for it to reach %s", plan.TimeText(s.until)), remedy: remedy.SilentSide,
		}
	case s.isFuture:
		return &finding{
			cause: FutureRows, isFault: true,
			reason: phrase.Plain("all that waits is from future rows, which do not raise it"), remedy: remedy.FutureStall,
		}
	case s.isSkewed():
		return p.quietPartition(s)
	case rule.Advances && p.Times.Marks[s.index] != txstate.NoTime:
		return nil
	case slices.ContainsFunc(p.Readings[s.index], hasRecords): // no result is due yet, and other partitions are busy
		return nil
	}
	need := phrase.Of("it is quiet, while the next result needs %s", plan.TimeText(s.until))
	if s.table != "" {
		need = phrase.Of("%s from it or from %s", need, phrase.Source(s.table))
	}
	return &finding{cause: QuietSource, reason: need, remedy: p.howToAdvance(s.index)}
}

// quietPartition explains a partition that holds the watermark until it becomes idle.
func (p *Progress) quietPartition(s *suspect) *finding {
	holder := p.readingOf(s, func(r Reading) bool { return r.Partition == s.HeldBy })
	if p.Now.Sub(holder.TimelessAt) < busyFor {
		return &finding{
			cause: NoEventTimes, partition: s.HeldBy, isFault: s.isSkewed(),
			reason: phrase.Of("%s delivers only future rows, bad records or tombstones, whose times do not count",
				p.Plan.NamePartition(s.HeldBy)),
			remedy: phrase.Plain("check the records of its producer, and that producer's clock and time zone"),
		}
	}
	return &finding{
		cause: QuietPartition, partition: s.HeldBy, isFault: s.isSkewed(),
		reason: phrase.Of("%s delivers no event times, but becomes idle only after %s", p.Plan.NamePartition(s.HeldBy),
			plan.Duration(p.Plan.Sources[s.index].Time.IdleTimeout())),
		remedy: phrase.Of("check its producer; if the partition is meant to be quiet, shorten %s", idleOption),
	}
}

var (
	idleOption   = phrase.Option("time.idle").InSQL("idle").InGo("engine.IdleAfter")
	futureOption = phrase.Option("time.future").InSQL("future").InGo("engine.FutureBound")
)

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
