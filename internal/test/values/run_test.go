package values

import (
	"bufio"
	"compress/gzip"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/connect/schema/schematest"
	"github.com/tridentd/tridentd/daemon"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// project is a directory with a pipeline file, its input and its data directory.
type project struct {
	t   *testing.T
	dir string
}

func newProject(t *testing.T) project { return project{t, t.TempDir()} }

func (p project) path(name string) string { return filepath.Join(p.dir, name) }

func (p project) write(name, text string) {
	p.t.Helper()
	check(p.t, os.WriteFile(p.path(name), []byte(text), 0o600))
}

func (p project) read(name string) string {
	p.t.Helper()
	text, err := os.ReadFile(p.path(name))
	check(p.t, err)
	return string(text)
}

// exits runs a command on the file p.sql, checks its exit status, and returns all that it has printed.
func (p project) exits(want int, command string, args ...string) string {
	p.t.Helper()
	args = append([]string{command, p.path("p.sql"), "--data", p.path("data")}, args...)
	out, err := os.Create(p.path("output")) // unlike a buffer, a file takes concurrent writes
	check(p.t, err)
	status := daemon.Execute(p.t.Context(), args, out, out)
	check(p.t, out.Close())
	printed := p.read("output")
	if status != want {
		p.t.Fatalf("%s exits with %d, want %d:\n%s", command, status, want, printed)
	}
	return printed
}

// run writes a pipeline and runs it until it has caught up.
func (p project) run(status int, pipeline string) string {
	p.t.Helper()
	p.write("p.sql", pipeline)
	return p.exits(status, "run", "--until", "caught-up", "--listen", "off", "--log-level", "warn")
}

// broker is a Kafka broker and a schema registry in memory. It has the topic "rows".
type broker struct {
	t        *testing.T
	addr     string
	registry *schematest.Registry
}

func newBroker(t *testing.T) broker {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "rows"))
	check(t, err)
	t.Cleanup(cluster.Close)
	return broker{t, cluster.ListenAddrs()[0], schematest.New(t)}
}

func (b broker) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(b.addr))...)
	check(b.t, err)
	b.t.Cleanup(client.Close)
	return client
}

// events is a source of the change events that RecordEvents.java has written in one format.
type events struct {
	options string // of CREATE TABLE
	add     func(lines ...string)
}

func newEvents(p project, format string) events {
	if format != "avro" {
		files := 0
		return events{"connector = 'file', paths = '*.jsonl', format = 'debezium'", func(lines ...string) {
			files++
			p.write(fmt.Sprint(files, ".jsonl"), strings.Join(lines, "\n")+"\n")
		}}
	}
	b := newBroker(p.t)
	client := b.client(kgo.DefaultProduceTopic("rows"))
	options := fmt.Sprintf("connector = 'kafka', brokers = '%s', topics = 'rows', format = 'debezium', "+
		"debezium.format = 'avro', registry.url = '%s'", b.addr, b.registry.URL)
	return events{options, func(lines ...string) {
		for _, line := range lines {
			text, event, _ := strings.Cut(line, "\t")
			id := schema.AppendID(nil, b.registry.Add("rows-value", "AVRO", text))
			value, err := base64.StdEncoding.AppendDecode(id, []byte(event))
			check(p.t, err)
			check(p.t, client.ProduceSync(p.t.Context(), &kgo.Record{Value: value}).FirstErr())
		}
	}}
}

// recorded returns the events of one table from a file that RecordEvents.java has written.
func recorded(t *testing.T, dir, connector, format, table string) (lines []string) {
	file, err := os.Open(filepath.Join(dir, connector+"-"+format+".gz"))
	check(t, err)
	defer file.Close()
	text, err := gzip.NewReader(file)
	check(t, err)
	scanner := bufio.NewScanner(text)
	scanner.Buffer(nil, 1<<20)
	for scanner.Scan() {
		line := scanner.Text()
		if strings.Contains(line, `"table":"`+table+`"`) || strings.Contains(line, ".public."+table+".Envelope") {
			lines = append(lines, line)
		}
	}
	check(t, scanner.Err())
	if len(lines) == 0 {
		t.Fatalf("%s has no events of %s", file.Name(), table)
	}
	return lines
}
