package connector_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/spec"
)

// These tests use the public API only, as a program in another module does.

// queue is a sink that keeps what it is constructed and opened with.
type queue struct {
	sinktest.Memory
	config connector.Config
	dir    string
}

var lastQueue *queue

func (q *queue) Describe() string { return "queue " + q.config.Get("name").Text }

func (q *queue) Open(_, _ string, env emitter.Env) (sink.Sink, error) {
	q.dir = env.Dir
	return q.Memory.Open()
}

func newQueue(c connector.Config) (connector.Sink, error) {
	switch name := c.Get("name"); name.Text {
	case "twice":
		return nil, errors.Join(name.Errorf("rename it", "first"), c.Get("absent").Errorf("", "second"))
	case "remedy":
		return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "queue", errors.New("cause"), "do this")
	case "nothing":
		return nil, nil
	}
	lastQueue = &queue{config: c}
	return lastQueue, nil
}

func init() {
	connector.Sources.Register(connector.Entry[emitter.Source]{
		Name: "orders", Doc: "Generated orders.",
		Settings: []connector.Setting{{Name: "count", Kind: connector.Int, Min: 1, Required: true, Example: "count: 3"}},
		New: func(c connector.Config) (emitter.Source, error) {
			cfg, _ := gen.Named("orders")
			cfg.Count = c.Get("count").Int
			return gen.New(cfg), nil
		},
	})
	connector.Sinks.Register(connector.Entry[connector.Sink]{
		Name: "queue", Doc: "A queue in memory.", New: newQueue,
		Settings: []connector.Setting{
			{Name: "name", Kind: connector.String, Required: true},
			{Name: "key", Kind: connector.Expr},
			{Name: "mode", Kind: connector.Enum, Enum: []string{"fifo", "lifo"}},
			{Name: "hosts", Kind: connector.List, Item: &connector.Setting{Kind: connector.String}},
			{Name: "quotas", Kind: connector.Map, Item: &connector.Setting{Kind: connector.Size}},
			{Name: "retry", Kind: connector.Object, Settings: []connector.Setting{
				{Name: "after", Kind: connector.Duration, Required: true, Doc: "The backoff."},
				{Name: "jitter", Kind: connector.Bool},
			}},
		},
	})
}

func file(source, sink string) []byte {
	return fmt.Appendf(nil, `pipeline: shop
sources:
  in:
    decode: json
    orders: %s
sinks:
  out:
    from: in
    fields: [amount]
    queue: %s
streams:
  total: {from: in, steps: [{aggregate: {n: count()}}]}
`, source, sink)
}

func TestRegisteredConnectorsRun(t *testing.T) {
	t.Setenv("QUEUE", "jobs")
	dir := t.TempDir()
	settings := `{name: "${QUEUE}", key: '"k" + string(_offset)', hosts: a, quotas: {x: 1KiB}, retry: {after: 2s, jitter: true}}`
	path := filepath.Join(dir, "p.yaml")
	if err := os.WriteFile(path, file("{count: 3}", settings), 0o600); err != nil {
		t.Fatal(err)
	}
	var stdout, stderr bytes.Buffer
	args := []string{"run", path, "--until", "caught-up", "--listen", "off", "--data", t.TempDir()}
	if code := daemon.Execute(t.Context(), args, &stdout, &stderr); code != 0 {
		t.Fatalf("exit status %d\n%s", code, &stderr)
	}

	c := lastQueue.config
	got := []any{
		c.Pipeline, c.Name, c.Get("name").Text, c.Get("mode").Set, c.Get("hosts").Texts(), c.Get("quotas").Get("x").Int,
		c.Get("retry").Get("after").Duration, c.Get("retry").Get("jitter").Bool,
	}
	if want := []any{"shop", "out", "jobs", false, []string{"a"}, int64(1024), 2 * time.Second, true}; !reflect.DeepEqual(got, want) {
		t.Errorf("the constructor got %v, want %v", got, want)
	}

	records, err := lastQueue.Records(t.Context())
	if err != nil || len(records) != 3 || lastQueue.dir != dir {
		t.Fatalf("%d records, %v, opened in %q", len(records), err, lastQueue.dir)
	}
	for i, r := range records {
		if string(r.Key) != fmt.Sprint("k", i) || !strings.HasPrefix(string(r.Value), `{"amount":`) {
			t.Errorf("record %d is %s: %s", i, r.Key, r.Value)
		}
	}
}

func TestSettingsAreCheckedWithPositions(t *testing.T) {
	const source, sink = "{count: 3}", "{name: q}"
	for _, c := range []struct{ source, sink, want string }{
		{"{}", sink, "5:5: orders needs count (for example count: 3)"},
		{"{count: 0}", sink, "5:21: count: "},
		{source, "{namr: q}", `10:13: unknown field "namr" (did you mean name?)`},
		{source, "{name: q, mode: heap}", `10:28: mode: "heap" is not one of fifo, lifo`},
		{source, "{name: twice, retry: {}}", "10:26: retry needs after ()"}, // the constructor is not called
		{source, "{name: q, key: 1 +}", "10:30: the expression ends too early"},
		{source, "{name: twice}", "10:5: second () 10:19: first (rename it)"},
		{source, "{name: remedy}", "10:5: cause (do this)"},
		{source, "{name: nothing}", "10:5: the constructor of queue returned neither"},
	} {
		_, err := spec.Parse("p.yaml", file(c.source, c.sink), spec.Options{})
		problems, _ := errors.AsType[spec.Problems](err)
		var got []string
		for _, p := range problems {
			got = append(got, fmt.Sprintf("%d:%d: %s (%s)", p.Line, p.Column, p.Msg, p.Hint))
		}
		if !strings.HasPrefix(strings.Join(got, " "), c.want) || len(got) != strings.Count(c.want, ") ")+1 {
			t.Errorf("%s %s: %q, want %q", c.source, c.sink, got, c.want)
		}
	}
}

// schemaNode is the part of a JSON Schema that names keys.
type schemaNode struct {
	Properties           map[string]schemaNode
	AdditionalProperties json.RawMessage
}

// sectionKeys returns the keys that the JSON Schema allows in an entry of a section.
func sectionKeys(t *testing.T, section string) map[string]schemaNode {
	t.Helper()
	var root schemaNode
	if err := json.Unmarshal(spec.Schema(), &root); err != nil {
		t.Fatal(err)
	}
	n := root.Properties[section]
	if n.Properties == nil {
		if err := json.Unmarshal(n.AdditionalProperties, &n); err != nil {
			t.Fatal(err)
		}
	}
	return n.Properties
}

func TestSchemaAndReferenceHaveRegisteredConnectors(t *testing.T) {
	if _, ok := sectionKeys(t, "sinks")["queue"].Properties["retry"].Properties["after"]; !ok {
		t.Error("the JSON Schema lacks sinks.queue.retry.after")
	}
	for _, want := range []string{"| `orders` | [settings](#sourcesorders) | – | Generated orders. |", "## `sinks.queue.retry`", "The backoff."} {
		if !strings.Contains(string(spec.Reference()), want) {
			t.Errorf("the reference lacks %q", want)
		}
	}
}

// register returns the message with which Register panics, or "<nil>".
func register[T any](table *connector.Table[T], name string, settings ...connector.Setting) (msg string) {
	defer func() { msg = fmt.Sprint(recover()) }()
	table.Register(connector.Entry[T]{Name: name, Settings: settings, New: func(connector.Config) (v T, _ error) { return v, nil }})
	return ""
}

func refusesKeys[T any](t *testing.T, table *connector.Table[T], section string, builtin ...string) {
	t.Helper()
	for key := range sectionKeys(t, section) {
		if msg := register(table, key); !strings.Contains(msg, key+": the name is") {
			t.Errorf("registering %s.%s: %s", section, key, msg)
		}
	}
	for _, name := range builtin {
		if !slices.ContainsFunc(table.Entries(), func(e connector.Entry[T]) bool { return e.Name == name }) {
			t.Errorf("the built-in %s.%s is not in the table", section, name)
		}
	}
}

func TestEveryExistingKeyIsRefusedAsName(t *testing.T) {
	refusesKeys(t, connector.Sources, "sources", "kafka", "file", "generate", "postgres")
	refusesKeys(t, connector.Sinks, "sinks", "kafka", "file", "postgres", "sqlite", "http")
	refusesKeys(t, connector.States, "states", "postgres", "sqlite", "redis")
	refusesKeys(t, connector.DeadLetters, "dead_letters", "kafka", "file", "postgres", "sqlite")
}

func TestMalformedEntriesAreRefused(t *testing.T) {
	type S = connector.Setting
	for want, settings := range map[string][]S{
		`"A b" is not a valid name`: {{Name: "A b"}},
		"a is declared twice":       {{Name: "a"}, {Name: "a"}},
		"a: unknown kind":           {{Name: "a", Kind: 99}},
		"a: the field Item":         {{Name: "a", Kind: connector.List}},
		"a: the field Enum":         {{Name: "a", Kind: connector.Map, Item: &S{Kind: connector.Enum}}},
		"a: the field Settings":     {{Name: "a", Settings: []S{{Name: "b"}}}},
	} {
		if msg := register(new(connector.Table[int]), "x", settings...); !strings.Contains(msg, "x: "+want) {
			t.Errorf("the panic is %q, want %q", msg, want)
		}
	}
}
