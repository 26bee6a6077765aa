package spec

import (
	"context"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/httpsink"
)

func httpSink() *field {
	return &field{name: "http", kind: kindObject, operator: true, doc: "A service that takes requests. It is sent each batch at least once: what a crash has it sent again comes with the same `Idempotency-Key`.", fields: []*field{
		{name: "url", kind: kindString, required: true, example: "url: ${ALERTS_URL}", doc: "Where requests go, `http` or `https`."},
		{name: "per", kind: kindEnum, enum: []string{"batch", "record"}, def: "batch", doc: "What has a request of its own. The records of a batch are a JSON array, in the order in which they were made; a record by itself is the body."},
		{name: "lines", kind: kindBool, def: "false", doc: "With `per: batch`: a line of JSON for each record instead of an array."},
		{name: "method", kind: kindEnum, enum: []string{"POST", "PUT", "PATCH"}, def: "POST", doc: "The requests' method."},
		{name: "headers", kind: kindMap, keys: kindName, item: &field{kind: kindString}, example: "headers: {X-Team: shop}", doc: "Headers of each request."},
		{name: "header_files", kind: kindMap, keys: kindName, item: &field{kind: kindString}, example: "header_files: {X-Api-Key: /run/secrets/alerts}", doc: "Headers whose value is the content of a file, which is read for each batch. Relative paths are relative to the pipeline's file."},
		{name: "token_file", kind: kindString, doc: "A file that holds a bearer token, read as those of `header_files`."},
		{name: "ca_file", kind: kindString, doc: "Certificate authorities to trust, in PEM form, instead of the system's."},
		{name: "timeout", kind: kindDuration, min: 1, def: "30s", doc: "How long a request may take, with its answer."},
	}}
}

// httpTarget checks the settings of a sink that sends requests.
func (c *checker) httpTarget(s *sinkDecl) targetDecl {
	n := s.settings
	texts := func(name string) map[string]string {
		m := n.get(name)
		if m == nil {
			return nil
		}
		all := map[string]string{}
		for _, key := range m.keys {
			all[key] = m.get(key).str()
		}
		return all
	}
	cfg := httpsink.Config{
		Pipeline: c.m.name, Sink: s.name, URL: n.get("url").str(), Method: n.get("method").str(), PerRecord: n.get("per").str() == "record",
		Headers: texts("headers"), HeaderFiles: texts("header_files"), TokenFile: n.get("token_file").str(), CAFile: n.get("ca_file").str(),
	}
	if l := n.get("lines"); l != nil && l.yes {
		cfg.Body = httpsink.Lines
	}
	if t := n.get("timeout"); t != nil {
		cfg.Timeout = t.dur
	}
	if len(n.failed) > 0 || cfg.URL == "" {
		return targetDecl{} // reported already
	}
	if err := cfg.Validate(); err != nil {
		msg, hint := saying(err)
		c.add(n.keyAt, hint, "%s", msg)
		return targetDecl{}
	}
	return targetDecl{
		describe: cfg.Describe(), atLeastOnce: true,
		check: func(ctx context.Context, env doctor.Env) []doctor.Finding {
			return httpsink.Check(ctx, cfg.In(env.Dir))
		},
		open: func(pipeline, name string, env plan.Env) (sink.Sink, error) {
			cfg := cfg.In(env.Dir)
			cfg.Pipeline, cfg.Sink, cfg.Logger = pipeline, name, env.Logger
			k, err := httpsink.New(cfg)
			if err != nil {
				return nil, err
			}
			return k, nil
		},
	}
}
