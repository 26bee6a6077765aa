package connectors

import (
	"slices"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/httpsource"
)

func init() {
	limits := []connector.Setting{
		{Name: "max_request", Kind: connector.Size, Min: 1, Default: "16MiB", Doc: "A larger body, decompressed, gets the status 413."},
		{
			Name: "max_backlog", Kind: connector.Size, Min: 1, Default: "256MiB",
			Doc: "While this much waits on disk for a batch, requests get the status 429.",
		},
	}
	optional := []connector.Setting{
		{Name: "optional_columns", Kind: connector.List, Item: &connector.Setting{Kind: connector.String}, Doc: "CSV: columns that are null if missing."},
	}
	connector.Sources.Register(connector.Entry[emitter.Source]{
		Name:     "http",
		Doc:      "Records that clients post to `/api/v1/sources/NAME`. See [Post events over HTTP](../guide/posting.md).",
		Settings: slices.Concat(limits, CSVSettings(), optional),
		New:      newHTTPSource,
	})
	builtinTraits["http"] = Traits{CSV: true, Decode: func(connector.Value) string { return "json" }}
}

func newHTTPSource(c connector.Config) (emitter.Source, error) {
	format := csvFormat(c.Value)
	src := httpsource.New().WithFormat(format)
	if limit := c.Get("max_request"); limit.Set {
		src = src.MaxRequest(limit.Int)
	}
	if limit := c.Get("max_backlog"); limit.Set {
		src = src.MaxBacklog(limit.Int)
	}
	return src, locateFileError(c.Value, format.Validate())
}
