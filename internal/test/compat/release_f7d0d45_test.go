package compat

import (
	"time"

	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/flights"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/functions"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/operators"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/orders"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/ownsink"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/reach"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/readings"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/relay"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/sessions"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/totals"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/trending"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/words"
)

var firstRelease = &release{
	commit:    "f7d0d45",
	semantics: 1,
	pipelines: func(cluster *kafka.Cluster) map[string]*engine.Pipeline {
		return map[string]*engine.Pipeline{
			"flights":   flights.Flights(),
			"letters":   operators.Letters(),
			"operators": operators.Operators(),
			"orders":    orders.Orders(),
			"ownsink":   ownsink.Stock(&ownsink.File{Path: "stock.bolt"}),
			"reach":     reach.Reach(),
			"readings":  readings.Readings("out"),
			"relay":     relay.Relay(cluster),
			"sessions":  sessions.Sessions(),
			"totals":    totals.Totals("postgres://127.0.0.1:1/shop"),
			"trending":  trending.Trending(),
			"words":     words.Words(cluster),
		}
	},
	programs: map[string]func(){
		"flights":   flights.Main,
		"functions": functions.Main,
		"operators": func() { daemon.Main(rejectingFuture(operators.Operators()), rejectingFuture(operators.Letters())) },
		"orders":    orders.Main,
		"ownsink":   ownsink.Main,
		"reach":     reach.Main,
		"readings":  readings.Main,
		"sessions":  sessions.Main,
		"totals":    totals.Main,
		"trending":  trending.Main,
	},
}

// rejectingFuture gives the sources of a recorded program the effect of engine.FutureBound(time.Hour). The program cannot
// be edited, but all plans of a pipeline share its sources.
func rejectingFuture(p *engine.Pipeline) *engine.Pipeline {
	pl, err := p.Plan()
	if err != nil {
		panic(err)
	}
	for _, source := range pl.Sources {
		if source.Time != nil {
			source.Time.Future = time.Hour
		}
	}
	return p
}
