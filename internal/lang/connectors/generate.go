package connectors

import (
	"strings"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/internal/lang/diag"
)

func init() {
	connector.Sources.Register(connector.Entry[emitter.Source]{
		Name: "generate",
		Doc:  "Synthetic test records, determined by seed, partition and offset.",
		Settings: []connector.Setting{
			{
				Name: "kind", Kind: connector.String, Required: true, Example: "kind: events",
				Doc: "`words` (lines of text), `users` (JSON with user, page, ms, n), `orders` (id, customer, " +
					"amount, placed_at) or `events` (sensor, value, at; slightly out of order).",
			},
			{Name: "seed", Kind: connector.Int, Min: 0, Default: "0", Doc: "The random seed."},
			{
				Name: "rate", Kind: connector.Int, Min: 0, Default: "0, unlimited",
				Doc: "Records per second, across all partitions.",
			},
			{Name: "partitions", Kind: connector.Int, Min: 1, Default: "1", Doc: "The number of partitions."},
			{Name: "count", Kind: connector.Int, Min: 0, Default: "0, unlimited", Doc: "The total number of records."},
		},
		New: newGenerator,
	})
	builtinTraits["generate"] = Traits{Decode: func(settings connector.Value) string {
		if settings.Get("kind").Text == "words" {
			return "string"
		}
		return "json"
	}}
}

func newGenerator(c connector.Config) (emitter.Source, error) {
	kind := c.Get("kind")
	cfg, ok := gen.Named(kind.Text)
	if !ok {
		return nil, kind.Errorf(diag.Nearest(kind.Text, gen.Kinds()), "there is no generator %s; there is %s", kind.Text,
			strings.Join(gen.Kinds(), ", "))
	}
	cfg.Seed, cfg.Partitions = uint64(c.Get("seed").Int), int(c.Get("partitions").Int)
	cfg.Rate, cfg.Count = float64(c.Get("rate").Int), c.Get("count").Int
	return gen.New(cfg), nil
}
