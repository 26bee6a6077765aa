package compat

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/spec"
)

// surfaces are the probes of what users see, by the file that holds a release's answer. Each returns one fact a line.
var surfaces = map[string]func(*testing.T) []string{
	"commands.txt":   func(t *testing.T) []string { return commandFacts(t, nil) },
	"yaml-keys.txt":  yamlFacts,
	"exit-codes.txt": exitCodeFacts,
	"metrics.txt":    metricFacts,
	"routes.txt":     routeFacts,
}

func TestSurfaceOfTheReleases(t *testing.T) {
	t.Parallel()
	for file, probe := range surfaces {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			checkFacts(t, file, probe(t))
		})
	}
}

// checkFacts checks that every line that a release recorded is among the facts. Additional facts are compatible.
func checkFacts(t *testing.T, file string, facts []string) {
	t.Helper()
	for _, r := range releases {
		for _, want := range r.facts(t, file) {
			if !slices.Contains(facts, want) {
				t.Errorf("true of %s, but not of this tree: %s", r.commit, want)
			}
		}
	}
}

// facts returns the lines that the release recorded in a file. A release that adds no fact has no such file.
func (r *release) facts(t *testing.T, file string) []string {
	t.Helper()
	if _, err := os.Stat(r.path(file)); os.IsNotExist(err) && r != firstRelease {
		return nil
	}
	return strings.Split(strings.TrimSpace(string(readFile(t, r.path(file)))), "\n")
}

var (
	commandLine = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*)  *\S`)
	flagLine    = regexp.MustCompile(`(?m)^  (?:(-\w), |    )(--[\w-]+)( \S+)?  .*?(?: \(default ("[^"]*"|\S+)\))?$`)
)

// commandFacts reads a command, its flags and its subcommands from its help.
func commandFacts(t *testing.T, path []string) []string {
	var out bytes.Buffer
	if code := daemon.Execute(t.Context(), append(slices.Clone(path), "--help"), &out, &out); code != 0 {
		t.Fatalf("%v --help: exit code %d\n%s", path, code, &out)
	}
	command := strings.Join(append([]string{"tridentd"}, path...), " ")
	facts := []string{command}
	rest, flags, _ := strings.Cut(out.String(), "\nFlags:\n")
	for _, m := range flagLine.FindAllStringSubmatch(flags, -1) {
		shorthand, flag, value, def := m[1], command+" "+m[2], m[3], m[4]
		if shorthand != "" {
			facts = append(facts, flag+" is also "+shorthand)
		}
		if value != "" {
			flag += " VALUE"
		}
		if def != "" {
			flag += ", default " + def
		}
		facts = append(facts, flag)
	}
	_, subcommands, _ := strings.Cut(rest, " Commands:\n") // the first heading; the others match no command
	for _, m := range commandLine.FindAllStringSubmatch(subcommands, -1) {
		facts = append(facts, commandFacts(t, append(slices.Clone(path), m[1]))...)
	}
	return facts
}

// yamlFacts lists the keys of a pipeline's file and their enumerated values. The parser and the schema are derived from
// the same grammar.
func yamlFacts(t *testing.T) (facts []string) {
	var walk func(path string, node any)
	walk = func(path string, node any) {
		schema, _ := node.(map[string]any)
		for keyword, v := range schema {
			list, _ := v.([]any)
			switch keyword {
			case "properties":
				for key, child := range v.(map[string]any) {
					facts = append(facts, path+"."+key)
					walk(path+"."+key, child)
				}
			case "additionalProperties":
				walk(path+".*", v)
			case "items":
				walk(path, v)
			case "anyOf", "oneOf":
				for _, choice := range list {
					walk(path, choice)
				}
			case "enum":
				for _, value := range list {
					facts = append(facts, fmt.Sprintf("%s: %v", path, value))
				}
			}
		}
	}
	walk("", decode(spec.Schema()))
	return facts
}

// smallPipeline returns a workspace with a pipeline that has not run yet.
func smallPipeline(t *testing.T) *workspace {
	w := &workspace{t: t, root: t.TempDir(), manifest: manifest{Program: "tridentd", Pipeline: "p.yaml"}}
	writeFile(t, w.path("in.jsonl"), []byte(`{"k":"a","n":1}`+"\n"))
	writeFile(t, w.path("p.yaml"), []byte(`
pipeline: p
sources: {in: {file: {paths: [in.jsonl]}, decode: json, types: {k: string, n: int}}}
streams: {totals: {from: in, steps: [{filter: n > 0}, {group_by: k}, {aggregate: {total: sum(n)}}]}}
queries: {total: {args: {k: string}, steps: [{lookup: {state: totals, key: k, as: t}}], answer: {total: t.total}}}
tests: [{name: fails, batches: [{records: {in: [{k: a, n: 1}]}, expect: {states: {totals: [{k: a, total: 2}]}}}]}]
`))
	return w
}

// exitCodeFacts brings about one situation after the other, and lists the exit code of each.
func exitCodeFacts(t *testing.T) (facts []string) {
	w := smallPipeline(t)
	try := func(situation, line string) {
		cmd := w.command(strings.Fields(line)...)
		out, err := cmd.CombinedOutput()
		t.Logf("%s: %v\n%s", line, err, out)
		facts = append(facts, fmt.Sprintf("%d: %s", cmd.ProcessState.ExitCode(), situation))
	}
	try("an unknown command", "frobnicate")
	try("an unknown flag", "run PIPELINE --frobnicate")
	try("a missing pipeline file", "validate missing.yaml")
	try("a pipeline's test fails", "test PIPELINE")
	try("a run catches up", runLine)
	try("a replay verifies", "replay PIPELINE --verify")
	try("a query of an unknown state", "query PIPELINE missing")
	try("a reset without confirmation", "offsets reset PIPELINE --to earliest")
	try("a missing savepoint", "savepoint verify PIPELINE missing")
	try("the status of a stopped pipeline", "status PIPELINE")

	w.edit("p.yaml", "n > 0", "n > 1")
	try("a run of a changed pipeline", runLine)
	try("a replay of a changed pipeline", "replay PIPELINE --verify")
	try("a replay differs", "replay PIPELINE --verify --any-plan")
	w.edit("p.yaml", "n > 1", "n >")
	try("an invalid pipeline file", runLine)
	w.edit("p.yaml", "n >", "n > 0")

	w.grow("in.jsonl", []byte("{\n"))
	try("a bad record stops a run", runLine)
	w.edit("in.jsonl", `"a"`, `"b"`)
	try("a run on a changed file", runLine)
	try("a replay of a changed file", "replay PIPELINE --verify")
	return facts
}

var descriptor = regexp.MustCompile(`fqName: "(\w+)".*constLabels: \{(.*)\}, variableLabels: \{(.*)\}\}$`)

// metricFacts lists the names and labels of the metrics that a run registers, also of those without a sample yet.
func metricFacts(t *testing.T) (facts []string) {
	descs := make(chan *prometheus.Desc, 1000)
	engine.NewMetrics("p", nil).Describe(descs)
	close(descs)
	for d := range descs {
		m := descriptor.FindStringSubmatch(d.String())
		if m == nil {
			t.Fatalf("cannot read %s", d)
		}
		facts = append(facts, m[1]+labelNames(m[2]+","+m[3]))
	}
	return facts
}

// labelNames turns `b="x",a` into `{a,b}`.
func labelNames(labels string) string {
	names := strings.FieldsFunc(regexp.MustCompile(`="[^"]*"`).ReplaceAllString(labels, ""),
		func(r rune) bool { return r == ',' })
	slices.Sort(names)
	return "{" + strings.Join(names, ",") + "}"
}

// running is a daemon that has committed its input.
type running struct {
	*workspace
	url    string
	socket *http.Client
}

func startDaemon(t *testing.T) *running {
	r := &running{workspace: smallPipeline(t)}
	r.do(runLine)
	r.grow("in.jsonl", []byte(`{"k":"b","n":2}`+"\n"))
	cmd := r.command("run", "PIPELINE", "--listen", "127.0.0.1:0", "--log-format", "json")
	logs, err := cmd.StderrPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test's context kills the process
	for lines := bufio.NewScanner(logs); r.url == ""; {
		if !lines.Scan() {
			t.Fatal("the daemon ended without logging its URL")
		}
		t.Log(lines.Text())
		var entry struct{ URL string }
		if json.Unmarshal(lines.Bytes(), &entry) == nil {
			r.url = entry.URL
		}
	}
	go io.Copy(io.Discard, logs)

	socket := r.path(dataDir, "p", "tridentd.sock")
	if moved, err := os.ReadFile(socket + ".path"); err == nil { // the path was too long for a socket
		socket = strings.TrimSpace(string(moved))
	}
	r.socket = &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		},
	}}
	r.await(`tridentd_committed_txid{pipeline="p"} 2`)
	r.await("tridentd_ledger_first_txid{")
	return r
}

// request sends a request such as "GET /healthz".
func (r *running) request(client *http.Client, route, body string) (*http.Response, []byte) {
	r.t.Helper()
	method, path, _ := strings.Cut(route, " ")
	req, err := http.NewRequestWithContext(r.t.Context(), method, r.url+path, strings.NewReader(body))
	check(r.t, err)
	resp, err := client.Do(req)
	check(r.t, err)
	defer resp.Body.Close()
	if strings.HasPrefix(resp.Header.Get("Content-Type"), "text/event-stream") { // it does not end
		return resp, nil
	}
	content, err := io.ReadAll(resp.Body)
	check(r.t, err)
	return resp, content
}

// await returns the metrics once they contain the text. If they never do, it fails when the daemon is killed.
func (r *running) await(text string) string {
	r.t.Helper()
	for ; ; time.Sleep(50 * time.Millisecond) {
		if _, metrics := r.request(http.DefaultClient, "GET /metrics", ""); bytes.Contains(metrics, []byte(text)) {
			return string(metrics)
		}
	}
}

type route struct {
	pattern, query, body string
	varies               bool // the fields of the answer depend on timing or on the machine
}

// routes are requests for all routes, in an order in which they can be sent.
var routes = []route{
	{pattern: "GET /{$}"},
	{pattern: "GET /healthz"},
	{pattern: "GET /readyz"},
	{pattern: "GET /metrics"},
	{pattern: "GET /api/v1/status"},
	{pattern: "GET /api/v1/states"},
	{pattern: "GET /api/v1/states/{name}", query: "?key=a"},
	{pattern: "GET /api/v1/ledger", query: "?from=1&to=1"},
	{pattern: "GET /api/v1/positions"},
	{pattern: "GET /api/v1/queries"},
	{pattern: "GET /api/v1/queries/{name}", query: "?k=a"},
	{pattern: "POST /api/v1/queries/{name}", body: `{"k":"a"}`},
	{pattern: "GET /assets/{file...}"},
	{pattern: "GET /debug/pprof/{profile}"},
	{pattern: "GET /api/v1/openapi.yaml"},
	{pattern: "GET /api/v1/session"},
	{pattern: "POST /api/v1/session"},
	{pattern: "DELETE /api/v1/session"},
	{pattern: "GET /api/v1/events"},
	{pattern: "GET /api/v1/history", varies: true},
	{pattern: "GET /api/v1/catalog"},
	{pattern: "GET /api/v1/graph"},
	{pattern: "GET /api/v1/operators"},
	{pattern: "GET /api/v1/streams"},
	{pattern: "GET /api/v1/waits"},
	{pattern: "GET /api/v1/sql", query: "?q=SELECT+k,total+FROM+totals"},
	{pattern: "POST /api/v1/sql", body: "SELECT k, total FROM totals"},
	{pattern: "GET /api/v1/sql/rows", query: "?q=SELECT+k,total+FROM+totals"},
	{pattern: "GET /api/v1/offsets"},
	{pattern: "GET /api/v1/doctor", varies: true},
	{pattern: "GET /api/v1/batches"},
	{pattern: "GET /api/v1/batches/find", query: "?offset=0"},
	{pattern: "GET /api/v1/batches/{txid}"},
	{pattern: "GET /api/v1/batches/{txid}/records"},
	{pattern: "GET /api/v1/rejected"},
	{pattern: "GET /api/v1/dead-letters"},
	{pattern: "GET /api/v1/states/{name}/rows"},
	{pattern: "GET /api/v1/states/{name}/download"},
	{pattern: "GET /api/v1/states/{name}/changes"},
	{pattern: "GET /api/v1/states/{name}/diff", query: "?from=1"},
	{pattern: "GET /api/v1/states/{name}/explain", query: "?key=a"},
	{pattern: "GET /api/v1/verify"},
	{pattern: "POST /api/v1/verify", varies: true},
	{pattern: "DELETE /api/v1/verify", varies: true},
	{pattern: "POST /api/v1/savepoints"},
	{pattern: "GET /api/v1/savepoints"},
	{pattern: "POST /api/v1/pause"},
	{pattern: "POST /api/v1/resume"},
	{pattern: "POST /api/v1/checkpoint", query: "?dir=COPY"},
	{pattern: "POST /api/v1/states/{name}/delete"},
	{pattern: "POST /api/v1/resync"},
	{pattern: "POST /api/v1/resync/dry-run"},
	{pattern: "POST /api/v1/reload"},
	{pattern: "GET /api/v1/disk"},
	{pattern: "POST /api/v1/reclaim"},
	{pattern: "POST /api/v1/stop"},
}

var (
	sample     = regexp.MustCompile(`(?m)^(tridentd_\w+)\{(.*)\} `)
	metricType = regexp.MustCompile(`(?m)^# TYPE (tridentd_\w+ \w+)$`)
)

// routeFacts lists, for a running daemon, the status, content type and JSON fields of each route, and the metrics.
func routeFacts(t *testing.T) (facts []string) {
	r := startDaemon(t)
	metrics := r.await("")
	for _, m := range sample.FindAllStringSubmatch(metrics, -1) {
		facts = append(facts, "GET /metrics has "+m[1]+labelNames(m[2]))
	}
	for _, m := range metricType.FindAllStringSubmatch(metrics, -1) {
		facts = append(facts, "GET /metrics has "+m[1])
	}
	fill := strings.NewReplacer("{$}", "", "states/{name}", "states/totals", "queries/{name}", "queries/total",
		"{file...}", "missing.js", "{profile}", "heap", "{txid}", "1", "COPY", url.QueryEscape(r.path("copy")))
	for _, route := range routes {
		target := fill.Replace(route.pattern + route.query)
		resp, _ := r.request(http.DefaultClient, target, route.body)
		facts = append(facts, fmt.Sprintf("%s on TCP: %d", route.pattern, resp.StatusCode))
		resp, body := r.request(r.socket, target, route.body)
		mediaType, _, _ := strings.Cut(resp.Header.Get("Content-Type"), ";")
		facts = append(facts, fmt.Sprintf("%s on the socket: %d %q", route.pattern, resp.StatusCode, mediaType))
		if !route.varies {
			facts = append(facts, jsonFields(route.pattern+" has ", decode(body))...)
		}
	}
	return facts
}

// jsonFields lists the paths of all fields of a JSON value.
func jsonFields(path string, v any) (paths []string) {
	switch v := v.(type) {
	case []any:
		for _, element := range v {
			paths = append(paths, jsonFields(path, element)...)
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			paths = append(append(paths, path+"."+name), jsonFields(path+"."+name, v[name])...)
		}
	}
	return paths
}

// The daemon registers this metric itself, and gives it a sample only after half a minute.
func TestLagMetricOfTheRelease(t *testing.T) {
	if !testenv.Full() {
		t.Skip("waits for 30 seconds: runs with TRIDENTD_TEST_FULL=1, which scripts/test --full sets")
	}
	t.Parallel()
	startDaemon(t).await(`tridentd_lag_growing{pipeline="p",source="in"} 0`)
}
