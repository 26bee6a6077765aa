package connectors

import (
	"context"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/httpsink"
)

func init() {
	connector.Sinks.Register(connector.Entry[connector.Sink]{
		Name: "http",
		Doc: "An HTTP endpoint. Delivery is at least once; a request resent after a crash has the same " +
			"`Idempotency-Key`.",
		Settings: []connector.Setting{
			{
				Name: "url", Kind: connector.String, Required: true, Example: "url: ${ALERTS_URL}",
				Doc: "The `http` or `https` URL.",
			},
			{
				Name: "per", Kind: connector.Enum, Enum: []string{"batch", "record"}, Default: "batch",
				Doc: "Whether a request has rows of a batch (a JSON array, in output order) or one record.",
			},
			{
				Name: "lines", Kind: connector.Bool, Default: "false",
				Doc: "With `per: batch`: sends JSON Lines instead of an array.",
			},
			{
				Name: "max_rows", Kind: connector.Int, Min: 1,
				Doc: "With `per: batch`: the most rows in one request. Without it, requests begin at 1,000 rows and follow the service's speed.",
			},
			{
				Name: "method", Kind: connector.Enum, Enum: []string{"POST", "PUT", "PATCH"}, Default: "POST",
				Doc: "The HTTP method.",
			},
			{
				Name: "headers", Kind: connector.Map, Item: &connector.Setting{Kind: connector.String},
				Example: "headers: {X-Team: shop}", Doc: "Request headers.",
			},
			{
				Name: "header_files", Kind: connector.Map, Item: &connector.Setting{Kind: connector.String},
				Example: "header_files: {X-Api-Key: /run/secrets/alerts}",
				Doc:     "Headers whose values are read from files for each batch.",
			},
			{Name: "token_file", Kind: connector.String, Doc: "A bearer token file, read for each batch."},
			{Name: "ca_file", Kind: connector.String, Doc: "Trusted CAs (PEM), replacing the system's."},
			{
				Name: "timeout", Kind: connector.Duration, Min: 1, Default: "30s",
				Doc: "The request timeout, including the response.",
			},
			{
				Name: "reject_on", Kind: connector.List, Item: &connector.Setting{Kind: connector.Int},
				Example: "reject_on: [400]",
				Doc: "The statuses, besides 413 and 422, with which the service refuses rows. A row that is refused " +
					"alone is a bad record.",
			},
		},
		New: newHTTPSink,
	})
}

// httpSink sends rows to an HTTP service.
type httpSink struct{ cfg httpsink.Config }

func newHTTPSink(c connector.Config) (connector.Sink, error) {
	texts := func(key string) map[string]string {
		all := map[string]string{}
		for _, v := range c.Get(key).Items {
			all[v.Key] = v.Text
		}
		return all
	}
	cfg := httpsink.Config{
		Pipeline: c.Pipeline, Sink: c.Name, URL: c.Get("url").Text, Method: c.Get("method").Text,
		PerRecord: c.Get("per").Text == "record", Headers: texts("headers"), HeaderFiles: texts("header_files"),
		TokenFile: c.Get("token_file").Text, CAFile: c.Get("ca_file").Text, Timeout: c.Get("timeout").Duration,
		MaxRows: int(c.Get("max_rows").Int),
	}
	for _, status := range c.Get("reject_on").Items {
		cfg.RejectOn = append(cfg.RejectOn, int(status.Int))
	}
	if c.Get("lines").Bool {
		cfg.Body = httpsink.Lines
	}
	if cfg.URL == "" { // an empty variable; commands that open no sink still work, and Open rejects it
		return httpSink{cfg}, nil
	}
	return httpSink{cfg}, cfg.Validate()
}

func (h httpSink) Describe() string { return h.cfg.Describe() }

func (httpSink) AtLeastOnce() bool { return true }

func (h httpSink) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	return httpsink.Check(ctx, h.cfg.In(env.Dir))
}

func (h httpSink) Open(pipeline, name string, env emitter.Env) (sink.Sink, error) {
	cfg := h.cfg.In(env.Dir)
	cfg.Pipeline = pipeline
	cfg.Sink = name
	cfg.Logger = env.Logger
	s, err := httpsink.New(cfg)
	if err != nil {
		return nil, err
	}
	return s, nil
}
