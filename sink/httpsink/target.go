package httpsink

import (
	"context"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/jsontag"
	"github.com/tridentd/tridentd/internal/plan/roworder"
	"github.com/tridentd/tridentd/sink"
)

type keyless = roworder.Keyless //nolint:unused // Target embeds it

// Target is an engine.Target that sends a stream's values to a service at least once; see the package documentation.
// Its methods return modified copies.
type Target[T any] struct {
	keyless //nolint:unused // roworder.NeedOf calls its method

	cfg    Config
	encode codec.Encode[T]
	std    bool // encode follows encoding/json
	err    error
}

// StdJSON sends values as encoding/json marshals them: the body of a request is an array of values. PerRecord
// and Lines change that.
func StdJSON[T any](url string) Target[T] {
	enc, err := codec.EncodeStdJSON[T]()
	if err != nil {
		err = configError("", "%w", err)
	}
	return Target[T]{cfg: Config{URL: url}, encode: enc, std: true, err: err}
}

// Warnings lists the json tags that a target from [JSON] does not follow. The engine logs them at the start.
func (t Target[T]) Warnings() []string {
	if t.std {
		return nil
	}
	return jsontag.Disagreements(reflect.TypeFor[T]())
}

// JSON is like [StdJSON], but writes the format of codec.JSON: fields have snake_case names or those of trident tags.
func JSON[T any](url string) Target[T] {
	enc, err := codec.EncodeJSON[T]()
	if err != nil {
		err = configError("give the type fields that JSON can hold", "%w", err)
	}
	return Target[T]{cfg: Config{URL: url}, encode: enc, err: err}
}

// PerRecord sends a request for each value, one after the other.
func (t Target[T]) PerRecord() Target[T] { t.cfg.PerRecord = true; return t }

// Lines sends a line of JSON for each value instead of an array.
func (t Target[T]) Lines() Target[T] { t.cfg.Body = Lines; return t }

// Method sets the HTTP method: POST (the default), PUT or PATCH.
func (t Target[T]) Method(name string) Target[T] { t.cfg.Method = name; return t }

// Header adds a header to each request.
func (t Target[T]) Header(name, value string) Target[T] {
	t.cfg.Headers = with(t.cfg.Headers, name, value)
	return t
}

// HeaderFile adds a header whose value is read from a file for each batch. A relative path is resolved against the
// pipeline file, if any, or else the working directory.
func (t Target[T]) HeaderFile(name, path string) Target[T] {
	t.cfg.HeaderFiles = with(t.cfg.HeaderFiles, name, path)
	return t
}

func with(m map[string]string, name, value string) map[string]string {
	c := maps.Clone(m)
	if c == nil {
		c = map[string]string{}
	}
	c[name] = value
	return c
}

// TokenFile sets the file that holds a bearer token. It is read as for HeaderFile.
func (t Target[T]) TokenFile(path string) Target[T] { t.cfg.TokenFile = path; return t }

// Timeout bounds each request; the default is 30 s.
func (t Target[T]) Timeout(d time.Duration) Target[T] { t.cfg.Timeout = d; return t }

// MaxRows limits the values of one request. By default a request has up to 1,000 at first, and more if the service is
// quick. Set it if the service cannot take that many in time. It has the same caveat as [Config.MaxRows].
func (t Target[T]) MaxRows(n int) Target[T] { t.cfg.MaxRows = n; return t }

// RejectOn names the statuses, besides 413 and 422, with which the service refuses a request for its values. Such a
// request is halved, and a value that is refused alone is a bad record. The service must take nothing of such a request.
func (t Target[T]) RejectOn(statuses ...int) Target[T] {
	t.cfg.RejectOn = slices.Clone(statuses)
	return t
}

// Client sets a custom HTTP client, for example for a proxy or certificates. Redirects are never followed.
func (t Target[T]) Client(c *http.Client) Target[T] { t.cfg.Client = c; return t }

// Describe describes the requests, without the URL.
func (t Target[T]) Describe() string {
	if t.std {
		return t.cfg.Describe() + ", encoding/json"
	}
	return t.cfg.Describe() + ", json"
}

// AtLeastOnce returns true, because a service does not store the sink's progress.
func (Target[T]) AtLeastOnce() bool { return true }

// Encode converts a value to a record.
func (t Target[T]) Encode(v T, r *sink.Record) (err error) {
	if t.err != nil {
		return t.err
	}
	r.Value, err = t.encode(nil, v)
	return err
}

// Open returns the sink of one run. It does not connect.
func (t Target[T]) Open(pipeline, name string, env emitter.Env) (sink.Sink, error) {
	if t.err != nil {
		return nil, t.err
	}
	cfg := t.cfg.In(env.Dir)
	cfg.Pipeline = pipeline
	cfg.Sink = name
	cfg.Logger = env.Logger
	s, err := New(cfg)
	if err != nil {
		return nil, err
	}
	return s, nil
}

var _ doctor.Checker = Target[struct{}]{}

// Check implements doctor.Checker.
func (t Target[T]) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	cfg := t.cfg.In(env.Dir)
	cfg.Sink = env.Sink
	return Check(ctx, cfg)
}
