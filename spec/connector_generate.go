package spec

import (
	"strings"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/gen"
)

func init() {
	connector.Sources.Register(connector.Entry[emitter.Source]{
		Name: "generate",
		Doc:  "Made-up records for trials. The record at an offset depends on seed, partition and offset only.",
		Settings: []connector.Setting{
			{Name: "kind", Kind: connector.String, Required: true, Example: "kind: events", Doc: "What is made: `words` (lines of text), `users` (JSON objects with user, page, ms and n), `orders` (id, customer, amount, placed_at) or `events` (sensor, value and at, a little out of order)."},
			{Name: "seed", Kind: connector.Int, Min: 0, Default: "0", Doc: "Another seed gives other records."},
			{Name: "rate", Kind: connector.Int, Min: 0, Default: "0, no bound", Doc: "Records a second, over all partitions."},
			{Name: "partitions", Kind: connector.Int, Min: 1, Default: "1", Doc: "The number of partitions."},
			{Name: "count", Kind: connector.Int, Min: 0, Default: "0, no end", Doc: "Records in all."},
		},
		New: newGenerator,
	})
	builtinTraits["generate"] = connectorTraits{decode: func(settings *node) string {
		if settings.get("kind").str() == "words" {
			return "string"
		}
		return "json"
	}}
}

func newGenerator(c connector.Config) (emitter.Source, error) {
	kind := c.Get("kind")
	cfg, ok := gen.Named(kind.Text)
	if !ok {
		return nil, kind.Errorf(nearest(kind.Text, gen.Kinds()), "there is no generator %s; there is %s", kind.Text,
			strings.Join(gen.Kinds(), ", "))
	}
	cfg.Seed, cfg.Partitions = uint64(c.Get("seed").Int), int(c.Get("partitions").Int)
	cfg.Rate, cfg.Count = float64(c.Get("rate").Int), c.Get("count").Int
	return gen.New(cfg), nil
}
