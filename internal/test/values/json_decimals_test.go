package values

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// expectJSON checks the lines of all files in a sink's directory.
func (p project) expectJSON(dir string, want ...string) {
	p.t.Helper()
	var got []byte
	for _, file := range must(filepath.Glob(p.path(dir + "/*.jsonl"))) {
		got = append(got, must(os.ReadFile(file))...)
	}
	if string(got) != strings.Join(want, "\n")+"\n" {
		p.t.Errorf("%s has\n%swant\n%s", dir, got, strings.Join(want, "\n"))
	}
}

func TestDecimalsAsNumbersInSQL(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	p.write("in.jsonl", `{"d":"-0.50","list":[1e30,null,"NaN"],"text":"1"}`+"\n"+`{"d":"NaN"}`+"\n")
	p.run(0, `SET json_decimals = 'number';
		CREATE TABLE t (d numeric(12,2), list numeric[], text text)
			WITH (connector = 'file', paths = 'in.jsonl', format = 'json');
		CREATE TABLE numbers WITH (connector = 'file', dir = 'numbers') AS TABLE t;
		CREATE TABLE strings WITH (connector = 'file', dir = 'strings', json_decimals = 'string') AS SELECT d FROM t;
		CREATE TABLE cells WITH (connector = 'file', dir = 'cells', format = 'csv') AS TABLE t`)
	p.expectJSON("numbers",
		`{"d":-0.5,"list":[1000000000000000000000000000000,null,"NaN"],"text":"1"}`,
		`{"d":"NaN","list":null,"text":null}`)
	p.expectJSON("strings", `{"d":"-0.5"}`, `{"d":"NaN"}`)
	p.exits(0, "replay", "--verify")

	misplaced := strings.Replace(p.read("p.sql"), "format = 'csv'", "format = 'csv', json_decimals = 'number'", 1)
	expectText(t, p.run(exitInvalid, misplaced), "json_decimals applies only to a sink that writes JSON")
}

func TestDecimalsAsNumbersInYAML(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	p.write("in.jsonl", `{"d":19.90}`+"\n")
	p.write("p.yaml", `pipeline: p
sources:
  input: {file: {paths: [in.jsonl]}, decode: json, types: {d: decimal}}
streams:
  nested: {from: input, steps: [{set: {o: "{a: d, b: [d]}"}}]}
sinks:
  numbers: {from: nested, file: {dir: numbers}, json_decimals: number}
  strings: {from: nested, file: {dir: strings}}
`)
	p.succeeds("run", p.path("p.yaml"), "--data", p.path("data"), "--until", "caught-up", "--listen", "off")
	p.expectJSON("numbers", `{"d":19.9,"o":{"a":19.9,"b":[19.9]}}`)
	p.expectJSON("strings", `{"d":"19.9","o":{"a":"19.9","b":["19.9"]}}`)
}

func TestDecimalsAsNumbersLeaveKeysUnchanged(t *testing.T) {
	t.Parallel()
	s := newStock(t, "")
	s.broker.send(kgo.StringRecord(`{"d":1.5,"cents":59851787}`))
	s.run(0, s.forward("d numeric NOT NULL, cents bigint", "", ", json_decimals = 'number'",
		"SELECT d, 1 AS n, sum(cents) AS total FROM t GROUP BY d")+";\n"+
		`CREATE TABLE pairs WITH (connector = 'kafka', topic = 'stock', json_decimals = 'number', key = 'd, cents')
			AS TABLE t`)
	s.expectKeys("1.5", `{"cents":59851787,"d":"1.5"}`)

	client := s.broker.client(kgo.ConsumeTopics("stock"))
	for found := false; !found; {
		fetches := client.PollFetches(t.Context())
		check(t, fetches.Err())
		for r := range fetches.RecordsAll() {
			if string(r.Key) == "1.5" {
				found = true
				expectText(t, string(r.Value), `{"d":1.5,"n":1,"total":59851787}`)
			}
		}
	}
}

func TestASinkAddedToAFileFromInitWritesNumbers(t *testing.T) {
	t.Parallel()
	for file, sink := range map[string]string{
		"p.sql":  "CREATE TABLE copy WITH (connector = 'file', dir = 'out') AS SELECT amount FROM sales;",
		"p.yaml": "sinks: {copy: {from: input, file: {dir: out}}}",
	} {
		p := newProject(t)
		p.write("sales.jsonl", `{"amount":19.95}`+"\n")
		p.succeeds("init", "-o", p.path(file), "--name", "p", p.path("sales.jsonl"))
		p.write(file, p.read(file)+sink)
		p.succeeds("run", p.path(file), "--data", p.path("data"), "--until", "caught-up", "--listen", "off")
		p.expectJSON("out", `{"amount":19.95}`)
	}
}
