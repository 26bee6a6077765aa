package values

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/connect/schema/schematest"
	"github.com/tridentd/tridentd/daemon"
)

// recordOfInts returns an Avro schema.
func recordOfInts(fields ...string) string {
	return `{"type":"record","name":"R","fields":[{"type":"int","name":"` +
		strings.Join(fields, `"},{"type":"int","name":"`) + `"}]}`
}

// ints returns a record with a schema ID and some of Avro's ints, from 0 to 63.
func ints(id int, values ...byte) []byte {
	b := schema.AppendID(nil, id)
	for _, v := range values {
		b = append(b, v<<1)
	}
	return b
}

func (b broker) produce(topic string, key, value []byte) {
	b.t.Helper()
	check(b.t, b.client().ProduceSync(b.t.Context(), &kgo.Record{Topic: topic, Key: key, Value: value}).FirstErr())
}

// withRegistry returns the settings of a pipeline that waits only briefly for unknown IDs.
func (b broker) withRegistry(url string) string {
	return b.connection() +
		fmt.Sprintf("SET connections.registry.url = '%s'; SET connections.registry.max_lag = '1ms';\n", url)
}

// csv returns the rows of a view, without the header.
func (p project) csv(view string) string {
	p.t.Helper()
	_, rows, _ := strings.Cut(p.exits(0, "query", view, "--format", "csv"), "\n")
	return strings.TrimSpace(rows)
}

func (p project) expectCSV(view, want string) {
	p.t.Helper()
	if got := p.csv(view); got != want {
		p.t.Errorf("%s has\n%s\nwant\n%s", view, got, want)
	}
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing from:\n%s", part, text)
		}
	}
}

const totalOfRows = `SET on_bad_record = 'skip';
	CREATE TABLE t (amount int) WITH (connector = 'kafka', topics = 'rows', format = 'avro');
	CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n, sum(amount) AS amount FROM t;`

func TestAReplayRepeatsWhatTheRegistryAnswered(t *testing.T) {
	t.Parallel()
	p, b := newProject(t), newBroker(t)
	known := b.registry.Add("rows-value", "AVRO", recordOfInts("amount"))
	b.produce("rows", nil, ints(known, 1))
	b.produce("rows", nil, ints(known+1, 2))
	pipeline := b.withRegistry(b.registry.URL) + totalOfRows
	p.run(0, pipeline)

	b.produce("rows", nil, ints(b.registry.Add("rows-value", "AVRO", recordOfInts("amount")), 4))
	p.run(0, pipeline)
	p.expectCSV("total", "2,5")
	p.exits(0, "replay", "--verify")

	pipeline += "CREATE MATERIALIZED VIEW squares AS SELECT sum(amount * amount) AS n FROM t;"
	p.run(0, "SET migration.auto = true;"+pipeline)
	p.expectCSV("squares", "17")
}

func TestAReplaySaysThatASchemaIsGone(t *testing.T) {
	t.Parallel()
	p, b := newProject(t), newBroker(t)
	b.produce("rows", nil, ints(b.registry.Add("rows-value", "AVRO", recordOfInts("amount")), 1))
	p.run(0, b.withRegistry(b.registry.URL)+totalOfRows)
	p.write("p.sql", b.withRegistry(schematest.New(t).URL)+totalOfRows)
	contains(t, p.exits(1, "replay", "--verify"), "although it did when the batch was first computed")
}

func TestAFillSaysThatASchemaIsGone(t *testing.T) {
	t.Parallel()
	p, b := newProject(t), newBroker(t)
	b.produce("rows", nil, ints(b.registry.Add("rows-value", "AVRO", recordOfInts("amount")), 3))
	p.run(0, b.withRegistry(b.registry.URL)+totalOfRows)
	extended := totalOfRows + "CREATE MATERIALIZED VIEW squares AS SELECT sum(amount * amount) AS n FROM t;"
	p.write("p.sql", b.withRegistry(schematest.New(t).URL)+extended)
	contains(t, p.exits(1, "migrate"), "although it did when the batch was first computed")
	contains(t, p.exits(1, "migrate", "--backfill", "squares", "--from-input"), "import the schema again")

	p.write("p.sql", b.withRegistry(b.registry.URL)+extended)
	p.exits(0, "migrate")
	p.expectCSV("squares", "9")
}

func TestAFillInAnotherFormatCanFindUnknownIDs(t *testing.T) {
	t.Parallel()
	p, b := newProject(t), newBroker(t)
	known := b.registry.Add("rows-value", "AVRO", recordOfInts("amount"))
	b.produce("rows", nil, ints(known, 1))
	b.produce("rows", nil, ints(known+1, 2))
	pipeline := b.withRegistry(b.registry.URL) + totalOfRows
	p.run(0, strings.Replace(pipeline, "'avro'", "'json'", 1))
	p.write("p.sql", pipeline)
	p.exits(0, "migrate", "--rebuild", "total")
	p.expectCSV("total", "1,1")
}

// inContexts returns the URL of a registry in which each subject has its own schema with the ID 1, as in a
// context of its own.
func inContexts(t *testing.T, schemas map[string]string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == "/contexts" {
			fmt.Fprint(w, `[".",".own"]`)
			return
		}
		subject := strings.TrimPrefix(req.FormValue("subject"), ":.own:")
		text, ok := schemas[subject]
		if !ok {
			t.Errorf("unexpected request %s", req.URL)
		}
		fmt.Fprintf(w, `{"subject":%q,"schema":%q}`, ":.own:"+subject, text)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestEachTopicAndItsKeysHaveTheirOwnContext(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	must(kadm.NewClient(b.client()).CreateTopic(t.Context(), 1, 1, nil, "more"))
	registry := inContexts(t, map[string]string{
		"rows-key": recordOfInts("id"), "rows-value": recordOfInts("id", "amount"),
		"more-key": recordOfInts("shop", "id"), "more-value": recordOfInts("amount", "id"),
	})
	b.produce("rows", ints(1, 1), ints(1, 1, 10))
	b.produce("rows", ints(1, 2), ints(1, 2, 20))
	b.produce("rows", ints(1, 2), nil)
	b.produce("more", ints(1, 0, 3), ints(1, 30, 3))
	b.produce("more", ints(1, 0, 4), ints(1, 40, 4))
	b.produce("more", ints(1, 0, 4), nil)
	for i, format := range []string{
		"format = 'avro', decode_key = 'avro'",
		"format = 'debezium', debezium.format = 'avro', debezium.flattened = true",
	} {
		p := newProject(t)
		name := fmt.Sprintf("SET pipeline = 'p%d';", i)
		p.run(0, name+b.withRegistry(registry)+`CREATE TABLE t (id int PRIMARY KEY, amount int)
			WITH (connector = 'kafka', topics = 'rows,more', `+format+`);
			CREATE MATERIALIZED VIEW total AS SELECT sum(id) AS ids, sum(amount) AS amount FROM t`)
		p.expectCSV("total", "4,40")
	}
}

// withChangingContexts returns the URL of a registry in which the ID 1 of rows-value has an amount. The default context
// has another schema with that ID. While lost is set, the registry answers with that one, as a late replica does.
func withChangingContexts(t *testing.T, lost *atomic.Bool) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		subject := req.FormValue("subject")
		switch {
		case req.URL.Path == "/contexts":
			fmt.Fprint(w, `[".",".eu"]`)
		case subject != "" && !lost.Load():
			fmt.Fprintf(w, `{"subject":":.eu:rows-value","schema":%q}`, recordOfInts("amount", "fee"))
		case req.URL.Path == "/schemas/ids/1" && subject != ":.eu:rows-value":
			fmt.Fprintf(w, `{"subject":"refunds-value","schema":%q}`, recordOfInts("fee", "amount"))
		default:
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, `{"error_code":40403}`)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestAReplayAndAFillKeepTheContextOfASchema(t *testing.T) {
	t.Parallel()
	p, b := newProject(t), newBroker(t)
	var lost atomic.Bool
	pipeline := b.withRegistry(withChangingContexts(t, &lost)) + totalOfRows
	b.produce("rows", nil, ints(1, 30, 2))
	p.run(0, pipeline)
	p.expectCSV("total", "1,30")
	p.exits(0, "replay", "--verify")

	lost.Store(true)
	p.write("p.sql", pipeline+"CREATE MATERIALIZED VIEW squares AS SELECT sum(amount * amount) AS n FROM t;")
	contains(t, p.exits(1, "migrate"), "although it did when the batch was first computed")

	lost.Store(false)
	p.exits(0, "migrate")
	p.expectCSV("squares", "900")
}

// refusingChanges returns the URL of a proxy for a registry, which finds every new schema incompatible with an existing
// one.
func refusingChanges(t *testing.T, registry *schematest.Registry) string {
	mux := http.NewServeMux()
	mux.Handle("/", httputil.NewSingleHostReverseProxy(must(url.Parse(registry.URL))))
	mux.HandleFunc("/compatibility/", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"is_compatible":false}`)
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL
}

func TestAnIncompatibleSchemaRefusesTheReload(t *testing.T) {
	t.Parallel()
	for _, hasCommitted := range []bool{false, true} {
		b := newBroker(t)
		refusesIncompatibleEdit(t, b, refusingChanges(t, b.registry), hasCommitted, func() {})
	}
}

// start runs the pipeline until the test ends. It returns once the daemon accepts a reload.
func (p project) start() {
	ctx, stop := context.WithCancel(p.t.Context())
	execute := func(args ...string) int {
		return daemon.Execute(ctx, append(args, p.path("p.sql"), "--data", p.path("data")), io.Discard, io.Discard)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		execute("run", "--listen", "off")
	}()
	p.t.Cleanup(func() {
		stop()
		<-ended
	})
	for execute("reload") != 0 {
		select {
		case <-ended:
			p.t.Fatal("the run has ended")
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// refusesIncompatibleEdit calls protect, and then edits only the schema file of a running sink into the topic "rows".
func refusesIncompatibleEdit(t *testing.T, b broker, registry string, hasCommitted bool, protect func()) {
	p := newProject(t)
	p.write("1.jsonl", "")
	want := []byte{2 << 1}
	if hasCommitted {
		p.write("1.jsonl", `{"a":1}`+"\n")
		want = []byte{1 << 1, 2 << 1}
	}
	p.write("s.avsc", recordOfInts("a"))
	p.run(0, b.withRegistry(registry)+`CREATE TABLE t (a int)
		WITH (connector = 'file', paths = '*.jsonl', format = 'json');
		CREATE TABLE copy WITH (connector = 'kafka', topic = 'rows', format = 'avro', schema = 's.avsc',
			registry = 'shared', register = true) AS SELECT a FROM t`)
	p.start()
	protect()

	p.write("s.avsc", `{"type":"record","name":"R",
		"fields":[{"type":"int","name":"a"},{"type":["null","int"],"name":"b"}]}`)
	contains(t, p.exits(1, "doctor"), "is incompatible with the registered versions")
	contains(t, p.exits(2, "reload"), "is incompatible with the registered versions")

	p.write("2.jsonl", `{"a":2}`+"\n")
	var got []byte
	for client := b.client(kgo.ConsumeTopics("rows")); len(got) < len(want); {
		fetches := client.PollFetches(t.Context())
		check(t, fetches.Err())
		for r := range fetches.RecordsAll() {
			got = append(got, r.Value[len(ints(0)):]...)
		}
	}
	if !bytes.Equal(got, want) {
		t.Errorf("the previous version has written %x, want %x", got, want)
	}
}
