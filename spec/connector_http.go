package spec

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
		Doc:  "A service that takes requests. It is sent each batch at least once: what a crash has it sent again comes with the same `Idempotency-Key`.",
		Settings: []connector.Setting{
			{Name: "url", Kind: connector.String, Required: true, Example: "url: ${ALERTS_URL}", Doc: "Where requests go, `http` or `https`."},
			{Name: "per", Kind: connector.Enum, Enum: []string{"batch", "record"}, Default: "batch", Doc: "What has a request of its own. The records of a batch are a JSON array, in the order in which they were made; a record by itself is the body."},
			{Name: "lines", Kind: connector.Bool, Default: "false", Doc: "With `per: batch`: a line of JSON for each record instead of an array."},
			{Name: "method", Kind: connector.Enum, Enum: []string{"POST", "PUT", "PATCH"}, Default: "POST", Doc: "The requests' method."},
			{Name: "headers", Kind: connector.Map, Item: &connector.Setting{Kind: connector.String}, Example: "headers: {X-Team: shop}", Doc: "Headers of each request."},
			{Name: "header_files", Kind: connector.Map, Item: &connector.Setting{Kind: connector.String}, Example: "header_files: {X-Api-Key: /run/secrets/alerts}", Doc: "Headers whose value is the content of a file, which is read for each batch. Relative paths are relative to the pipeline's file."},
			{Name: "token_file", Kind: connector.String, Doc: "A file that holds a bearer token, read as those of `header_files`."},
			{Name: "ca_file", Kind: connector.String, Doc: "Certificate authorities to trust, in PEM form, instead of the system's."},
			{Name: "timeout", Kind: connector.Duration, Min: 1, Default: "30s", Doc: "How long a request may take, with its answer."},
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
	cfg.Pipeline, cfg.Sink, cfg.Logger = pipeline, name, env.Logger
	s, err := httpsink.New(cfg)
	if err != nil {
		return nil, err
	}
	return s, nil
}
