package watermark

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
)

// stallsOf returns a line for each stall.
func stallsOf(p *Progress, waits ...Wait) string {
	var lines []string
	for _, s := range p.Overview(waits).Sources {
		if s.Stall != nil {
			lines = append(lines, s.Stall.Message+" ("+s.Stall.Remedy+")")
		}
	}
	return strings.Join(lines, "\n")
}

func TestStallsOfALookup(t *testing.T) {
	unreadable := []Reading{{Partition: batch.Partition{Source: "rules", Topic: "rules"}, IsUnreadable: true}}
	for _, c := range []struct {
		name  string
		until int64
		edit  func(*Progress)
		want  string
	}{
		{"the table is not idle", 7, func(*Progress) {}, `source rules holds back priced: .* shorten time.idle\)`},
		{"in Go", 7, func(p *Progress) { p.Plan.InGo = true }, `source rules .* shorten engine.IdleAfter\)`},
		{"it has just risen", 7, func(p *Progress) { p.Raised[rules] = p.Now }, ``},
		{"an outage", 20, func(p *Progress) { p.Readings[rules] = unreadable }, `source rules .* cannot be read .*`},
		{"no partition", 20, func(p *Progress) { p.Times.Parts = Parts{} }, `source rules .* has no partition .*`},
		{"a quiet reader", 20, func(*Progress) {}, `source orders .* or from source rules .*on_idle: advance.*`},
		{"an advancing reader", 20, func(p *Progress) { p.Plan.Sources[orders].Time.Advances = true }, ``},
	} {
		p := Progress{Now: time.Unix(100, 0), Raised: make([]time.Time, 3), Readings: make([][]Reading, 3)}
		p.Plan, p.Times = twoReaders([3]int64{1, 9, 5})
		p.Raised[refunds] = p.Now
		c.edit(&p)
		got := stallsOf(&p, Wait{Name: "priced", Sources: []int{rules}, Until: c.until})
		if !regexp.MustCompile("^" + c.want + "$").MatchString(got) {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

func TestEachStallHasOneCause(t *testing.T) {
	const noon = 12 * time.Hour
	now := time.Unix(0, int64(24*time.Hour))
	part := func(n int32) batch.Partition { return batch.Partition{Source: "a", Topic: "t", Number: n} }
	busy := Reading{ArrivedAt: now, IsLive: true}
	late := Reading{ArrivedAt: now, IsLive: true, IsLate: true}
	for _, c := range []struct {
		name          string
		holder, other Reading
		ahead         time.Duration // how far the other partition is ahead of the holder
		due           time.Duration // after noon, which is the holder's time
		edit          func(*Progress)

		cause          Cause
		needsAttention bool
		remedy         string
	}{
		{name: "late records", holder: late, other: busy, ahead: time.Second, due: time.Hour, cause: OldRecords, needsAttention: true, remedy: "correct"},
		{name: "a backlog of late records", holder: Reading{ArrivedAt: now, IsLate: true, HasBacklog: true}, due: time.Hour, cause: OldRecords, needsAttention: true, remedy: "correct"},
		{name: "a late record long ago", holder: Reading{ArrivedAt: now.Add(-2 * time.Minute), IsLate: true}, due: time.Hour, cause: QuietSource, remedy: "on_idle"},
		{
			name: "advancing far behind", holder: busy, ahead: 3 * time.Hour, due: time.Hour, edit: func(p *Progress) { p.Raised[0] = now },
			cause: OldRecords, needsAttention: true, remedy: "catch up",
		},
		{name: "a backlog", holder: Reading{ArrivedAt: now, HasBacklog: true}, ahead: 3 * time.Hour, due: time.Hour, cause: Backlog, remedy: "wait"},
		{
			name: "another file is unfinished", other: Reading{HasBacklog: true}, ahead: time.Second, due: time.Hour,
			edit: func(p *Progress) { p.Times.Held = []batch.HeldWatermark{{Source: "a"}} }, cause: Backlog, remedy: "wait",
		},
		{name: "one event time", holder: busy, due: time.Hour, cause: SameTime, remedy: "correct"},
		{name: "a transaction", holder: Reading{InTransaction: true}, ahead: time.Minute, due: time.Second, cause: OpenTransaction, remedy: "commit"},
		{name: "quiet, and a result is due", other: busy, ahead: time.Minute, due: time.Second, cause: QuietPartition, remedy: "shorten"},
		{
			name: "busy with future rows", holder: Reading{TimelessAt: now}, other: busy, ahead: time.Minute, due: time.Second,
			cause: NoEventTimes, remedy: "clock",
		},
		{name: "quiet, and far behind", ahead: 3 * time.Hour, due: time.Hour, cause: QuietPartition, needsAttention: true, remedy: "shorten"},
		{name: "quiet, and nothing is due", other: busy, ahead: time.Second, due: time.Hour},
		{name: "all are quiet", due: time.Hour, cause: QuietSource, remedy: "on_idle"},
		{name: "unreadable", other: Reading{IsUnreadable: true}, due: time.Hour, cause: Unreadable, needsAttention: true, remedy: "access"},
		{name: "throttled", holder: Reading{IsThrottled: true}, due: time.Hour, cause: Unreadable, needsAttention: true, remedy: "quota"},
		{name: "paused", holder: late, due: time.Hour, edit: func(p *Progress) { p.IsPaused = true }, cause: Paused, remedy: "resume"},
		{name: "failing", due: time.Hour, edit: func(p *Progress) { p.Blocked = []int{0} }},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.holder.Partition = part(0)
			c.other.Partition = part(1)
			p := Progress{
				Plan: new(plan.Plan), Now: now, Raised: []time.Time{now.Add(-time.Hour)}, Readings: [][]Reading{{c.holder, c.other}},
			}
			p.Plan.Sources = []*plan.Source{{ID: "a", Time: new(plan.EventTime)}}
			p.Plan.Exchanges = []*plan.Exchange{{Kind: &plan.Fold{State: &plan.State{TimeSources: []int{0}}}}}
			p.Times = New(p.Plan)
			p.Times.Marks[0] = int64(noon)
			p.Times.Parts = p.Times.Parts.With(map[batch.Partition]int64{part(0): int64(noon), part(1): int64(noon + c.ahead)})
			if c.edit != nil {
				c.edit(&p)
			}

			var got Stall
			if s := p.Overview([]Wait{{Name: "hourly", Sources: []int{0}, Until: int64(noon + c.due)}}).Sources[0].Stall; s != nil {
				got = *s
			}
			if got.Cause != c.cause || got.NeedsAttention != c.needsAttention || !strings.Contains(got.Remedy, c.remedy) {
				t.Errorf("got %+v", got)
			}
			if got.Partition.Topic != "" && !strings.Contains(got.Message, got.Partition.String()) {
				t.Errorf("%q does not name %s", got.Message, got.Partition)
			}
		})
	}
}

func TestAStallBlamesTheRecordsThatAreWrong(t *testing.T) {
	const lateness = 10 * time.Second
	now := time.Date(2024, 5, 1, 12, 0, 0, 0, time.UTC)
	part := func(n int32) batch.Partition { return batch.Partition{Source: "a", Topic: "t", Number: n} }
	type times struct{ highest, recent time.Duration } // relative to now
	for _, c := range []struct {
		name          string
		holder, other times
		mark          time.Duration // plus the lateness
		isLate        bool
		want          string
	}{
		{name: "one record is ahead of the clock", other: times{30 * time.Minute, 30 * time.Minute}},
		{
			name: "one record was ahead in an old stream", mark: -9 * time.Hour,
			holder: times{-9 * time.Hour, -9 * time.Hour}, other: times{-8 * time.Hour, -9 * time.Hour},
		},
		{
			name: "it has raised the watermark", other: times{30 * time.Minute, 0}, mark: 30 * time.Minute, isLate: true,
			want: "a record of a/t-1 has raised it with the time 2024-05-01T12:30:00Z",
		},
		{
			name: "old records after correct ones", holder: times{-81 * time.Second, -3 * time.Hour}, mark: -81 * time.Second,
			other: times{time.Second, time.Second}, want: "a/t-0 delivers records that are 3h older than those of a/t-1",
		},
		{
			name: "one is behind and one ahead", holder: times{-3 * time.Hour, -3 * time.Hour}, mark: -3 * time.Hour,
			other: times{30 * time.Minute, 30 * time.Minute}, want: "a/t-0 delivers records that are 3h older",
		},
		{
			name: "all times are meant to be ahead", holder: times{24 * time.Hour, 24 * time.Hour}, mark: 24 * time.Hour,
			other: times{26 * time.Hour, 26 * time.Hour}, want: "a/t-0 delivers records that are 2h older",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := Progress{Plan: new(plan.Plan), Now: now, Raised: []time.Time{now}}
			if c.isLate {
				p.Raised[0] = now.Add(-time.Minute)
			}
			p.Readings = [][]Reading{{
				{Partition: part(0), ArrivedAt: now, Latest: now.Add(c.holder.recent), IsLive: true, IsLate: c.isLate},
				{Partition: part(1), ArrivedAt: now, Latest: now.Add(c.other.recent), IsLive: true},
			}}
			p.Plan.Sources = []*plan.Source{{ID: "a", Time: &plan.EventTime{Lateness: lateness}}}
			p.Plan.Exchanges = []*plan.Exchange{{Kind: &plan.Fold{State: &plan.State{TimeSources: []int{0}}}}}
			p.Times = New(p.Plan)
			p.Times.Marks[0] = now.Add(c.mark - lateness).UnixNano()
			p.Times.Parts = p.Times.Parts.With(map[batch.Partition]int64{
				part(0): now.Add(c.holder.highest).UnixNano(), part(1): now.Add(c.other.highest).UnixNano(),
			})

			s := p.Overview([]Wait{{Name: "hourly", Sources: []int{0}, Until: now.Add(c.mark + time.Hour).UnixNano()}}).Sources[0]
			if c.want == "" && (s.Stall != nil || s.Notice != "") {
				t.Errorf("got %q and %+v", s.Notice, s.Stall)
			}
			if c.want != "" && (s.Stall == nil || !s.Stall.NeedsAttention || !strings.Contains(s.Stall.Message, c.want)) {
				t.Errorf("got %+v, want %q", s.Stall, c.want)
			}
		})
	}
}
