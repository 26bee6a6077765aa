// Command trending is the Go version of trending.yaml. It has all of tridentd's commands; run it in this directory:
//
//	go run . run --until caught-up
//	go run . query best
package main

import (
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

// Post is one line of the data.
type Post struct {
	At  time.Time `json:"at"`
	Tag string    `json:"tag"`
}

// Count is how many posts a tag has in a window.
type Count = engine.Result[string, int64]

// Best is a row of the state best.
type Best struct {
	Until agg.Max[time.Time]
	Top   agg.TopBy[string, int64] `trident:",k=3"`
	Posts agg.Sum[int64]
}

// Trending finds, every five minutes, the three tags with the most posts in the last ten minutes.
func Trending() *engine.Pipeline {
	p := engine.New("trending")
	posts := engine.From(p, "posts", file.Paths("data/posts.jsonl"), codec.StdJSON[Post]()).
		EventTime(func(p Post) time.Time { return p.At }, time.Minute)
	byTag := engine.GroupByWindow(posts, window.Sliding(10*time.Minute, 5*time.Minute), func(p Post) string { return p.Tag }, "tag")
	counts := engine.Aggregate(byTag, "counts", agg.Count[Post]("n"))

	// The event time of a closed window's rows is the window's last nanosecond. Each tumbling window below therefore
	// gets the rows of exactly one sliding window: the one that ends at the same time.
	closed := engine.Closed[int64](counts)
	engine.Aggregate(engine.GroupByWindow(closed, window.Tumbling(5*time.Minute), everything[Count], "all"), "best",
		agg.Fields(func(t *Best, c Count) {
			t.Until.Add(c.Window.End)
			t.Top.Add(c.Key, c.Value)
			t.Posts.Add(c.Value)
		}))
	return p
}

func everything[T any](T) bool { return true }

func main() { cli.Main(Trending()) }
