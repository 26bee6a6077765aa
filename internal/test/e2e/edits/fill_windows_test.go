package edits

import (
	"fmt"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

const overallInYAML = "  overall: {from: hours, steps: [{group_by: [customer]}, {aggregate: {total: sum(total)}}]}\n"

func hoursInYAML(retention string) string {
	return fmt.Sprintf("  hours: {from: orders, steps: [{group_by: [customer]}, {window: {tumbling: 1h, retention: %s}}, "+
		"{aggregate: {total: sum(amount)}}]}\n", retention)
}

func TestALongerRetentionDoesNotHideExpiredWindows(t *testing.T) {
	t.Parallel()
	for name, raise := range map[string]func(*e2e.Job){
		"by a start":     func(j *e2e.Job) { j.Run(0) },
		"by a migration": func(j *e2e.Job) { j.Succeeds("migrate") },
		"by an earlier release": func(j *e2e.Job) {
			j.Run(0)
			j.RemoveFromDefinition("windows_since")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t)
			j := s.yaml(t, hoursInYAML("1ms"))
			for range 3 {
				s.trade(j)
			}
			j.Replace("retention: 1ms", "retention: 30d")
			raise(j)
			s.trade(j)
			s.DeleteBelow("orders", 10)
			j.Add(overallInYAML)
			j.Tells(j.ExitsWith(2, "migrate", "--backfill", "overall"), "overall would lose history")
		})
	}
}

func TestWindowsOfAnEarlierReleaseAreReplayedAndCountAsWholeOnceRebuilt(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	again := "  again: {from: hours, steps: [{group_by: [customer]}, {aggregate: {most: max(total)}}]}\n"
	edited, fresh := s.yaml(t, hoursInYAML("30d")), s.yaml(t, hoursInYAML("30d")+overallInYAML+again)
	s.trade(edited, fresh)
	edited.RemoveFromDefinition("windows_since")
	edited.Add(overallInYAML)
	edited.Succeeds("migrate", "--backfill", "overall")
	edited.Succeeds("migrate", "--rebuild", "all")
	s.DeleteBelow("orders", 10)
	edited.Add(again)
	edited.Succeeds("migrate", "--backfill", "again")
	s.trade(edited, fresh)
	agree(edited, fresh, "overall", "again")
}

func TestStoredWindowsStayWholeThroughATrimmedLedgerAndALongerRetention(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	const ledger = "ledger: {retention: {batches: 1}}\n"
	edited, fresh := s.yaml(t, hoursInYAML("1d")+ledger), s.yaml(t, hoursInYAML("30d")+overallInYAML)
	for range 3 {
		s.trade(edited, fresh)
	}
	edited.Replace("retention: 1d", "retention: 30d")
	s.trade(edited, fresh)
	s.DeleteBelow("orders", 10)
	edited.Replace(ledger, overallInYAML+ledger)
	edited.Succeeds("migrate", "--backfill", "overall")
	s.trade(edited, fresh)
	agree(edited, fresh, "overall")
}

func TestAFrameInGoThatBeganBeforeTheInputIsNotEmitted(t *testing.T) {
	t.Parallel()
	type timedOrder struct {
		Amount int64     `json:"amount"`
		At     time.Time `json:"at"`
	}
	s := newShop(t)
	program := func(hasFrames bool) *engine.Pipeline {
		p := engine.New("shop")
		orders := engine.From(p, "orders", kafka.New(s.Addrs...).Topics("orders"), codec.JSON[timedOrder]()).
			EventTime(func(o timedOrder) time.Time { return o.At }, 0)
		engine.AggregateAll(orders, "sold", agg.Count[timedOrder]("n"))
		if hasFrames {
			all := engine.GroupBy(orders, func(timedOrder) bool { return true })
			amount := engine.Sum("total", func(o timedOrder) int64 { return o.Amount })
			frames := engine.Over[int64](all, "frames", engine.Frame{Range: 3 * time.Hour}, amount)
			total := func(f engine.Framed[timedOrder, int64]) int64 { return f.Value }
			engine.Aggregate(engine.GroupBy(frames, total), "totals", agg.Count[engine.Framed[timedOrder, int64]]("n"))
		}
		return p
	}
	j := e2e.GoJob(t, program(false))
	s.trade(j)
	s.trade(j)
	s.DeleteBelow("orders", ordersPerRound)
	j.Pipelines = []*engine.Pipeline{program(true)}
	j.Succeeds("migrate", "--backfill", "frames", "--backfill", "totals", "--from-input")
	j.Run(0, "--drain")
	j.Holds("totals", "175,1", "185,1", "195,1") // a frame has ten orders, and the amounts from 13 to 24 are left
}
