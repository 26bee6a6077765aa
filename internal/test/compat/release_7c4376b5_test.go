package compat

import (
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/7c4376b5/programs/cdc"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/7c4376b5/programs/orders"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/7c4376b5/programs/ownsink"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/7c4376b5/programs/reach"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/7c4376b5/programs/relay"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/7c4376b5/programs/sessions"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/7c4376b5/programs/shop"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/7c4376b5/programs/totals"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/7c4376b5/programs/trending"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/7c4376b5/programs/updating"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/flights"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/operators"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/readings"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/words"
)

var secondRelease = &release{
	commit:    "7c4376b5",
	semantics: 2,
	pipelines: func(cluster *kafka.Cluster) map[string]*engine.Pipeline {
		return map[string]*engine.Pipeline{
			"capture":   updating.Capture(),
			"large":     updating.Large(),
			"updating":  updating.Updating(),
			"cdc":       cdc.Revenue(cluster, "shop", "postgres://127.0.0.1:1/shop"),
			"flights":   flights.Flights(),
			"letters":   operators.Letters(),
			"operators": operators.Operators(),
			"orders":    orders.Orders(),
			"ownsink":   ownsink.Stock(&ownsink.File{Path: "stock.bolt"}),
			"reach":     reach.Reach(),
			"readings":  readings.Readings("out"),
			"relay":     relay.Relay(cluster),
			"sessions":  sessions.Sessions(),
			"shop":      shop.Orders(),
			"totals":    totals.Totals("postgres://127.0.0.1:1/shop"),
			"trending":  trending.Trending(),
			"words":     words.Words(cluster),
		}
	},
	programs: map[string]func(){"updating": updating.Main},
}
