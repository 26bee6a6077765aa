package enginetest_test

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/window"
)

type Score struct {
	Team   string
	Points int64
	At     time.Time
}

// LeaderBoard adds up each team's points by the hour, and accepts scores that are up to two hours late.
func LeaderBoard() *engine.Pipeline {
	p := engine.New("game")
	scores := engine.From(p, "scores", file.Paths("scores.jsonl"), codec.JSON[Score]()).
		EventTime(func(s Score) time.Time { return s.At }, 0)
	byTeam := engine.GroupByWindow(scores, window.Tumbling(time.Hour), func(s Score) string { return s.Team }, "team",
		engine.AllowedLateness(2*time.Hour))
	board := engine.Aggregate(byTeam, "board", agg.SumOf("points", func(s Score) int64 { return s.Points }))
	enginetest.Watch(engine.Updates[int64](board), "results")
	return p
}

// Late scores correct a leader board, until the allowed lateness has passed.
func ExampleAdvanceTo_allowedLateness() {
	t := new(exampleT) // in a test, use its *testing.T
	defer t.finish()

	noon := time.Date(2025, 1, 1, 12, 0, 0, 0, time.UTC)
	score := func(points int) enginetest.Input {
		return enginetest.Input{"scores": {fmt.Sprintf(`{"team":"red","points":%d,"at":"2025-01-01T12:10:00Z"}`, points)}}
	}
	result := enginetest.Run(t, LeaderBoard(),
		score(3), score(4), enginetest.AdvanceTo(noon.Add(time.Hour)),
		score(10), score(10), enginetest.AdvanceTo(noon.Add(3*time.Hour)),
		score(100))
	for txid := range result.Txid() {
		for _, r := range enginetest.Rows[engine.Result[string, int64]](result, "results", txid+1) {
			fmt.Println("batch", txid+1, r.Key, r.Value)
		}
	}
	fmt.Println(len(result.Rejected()), "rejected")
	// Output:
	// batch 3 red 7
	// batch 4 red 17
	// batch 5 red 27
	// 1 rejected
}
