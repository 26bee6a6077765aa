package cli_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
)

const module = "github.com/tridentd/tridentd/"

func TestLinksNoConnector(t *testing.T) {
	t.Parallel()
	deps := func(pkg string) string {
		out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", module+pkg).Output()
		if err != nil {
			t.Fatalf("go list -deps %s: %v", pkg, err)
		}
		return string(out)
	}
	light, full := deps("cli"), deps("daemon")
	for _, heavy := range []string{
		module + "spec", module + "connect/", "yaml", "franz-go", "kfake", "go-zookeeper", "pgx", "go-redis", "sqlite", "parquet",
	} {
		if strings.Contains(light, heavy) {
			t.Errorf("package cli depends on %s", heavy)
		}
		if !strings.Contains(full, heavy) {
			t.Errorf("package daemon does not depend on %s either: the name is out of date", heavy)
		}
	}
}

// program is a word count with the light command line.
type program struct {
	t       *testing.T
	source  func(*engine.Pipeline) engine.Stream[string]
	feed    func(words ...string) // appends records to the source
	options []engine.PipelineOption
	data    func() string // returns --data for one command
	lengths bool          // whether the pipeline has a second state
}

// fromFiles returns a program that reads files.
func fromFiles(t *testing.T, options ...engine.PipelineOption) *program {
	dir, data, files := t.TempDir(), t.TempDir(), 0
	return &program{
		t: t, options: options, data: func() string { return data },
		source: func(p *engine.Pipeline) engine.Stream[string] {
			return engine.From(p, "in", file.Paths(filepath.Join(dir, "*.txt")), codec.String())
		},
		feed: func(words ...string) {
			files++
			name := filepath.Join(dir, fmt.Sprint(files, ".txt"))
			if err := os.WriteFile(name, []byte(strings.Join(words, "\n")+"\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		},
	}
}

// fromKafka returns a program that reads a topic of an in-process Kafka.
func fromKafka(t *testing.T) *program {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "in"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.DefaultProduceTopic("in"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	data := t.TempDir()
	return &program{
		t: t, data: func() string { return data },
		source: func(p *engine.Pipeline) engine.Stream[string] {
			return engine.From(p, "in", kafka.New(cluster.ListenAddrs()...).Topics("in"), codec.String())
		},
		feed: func(words ...string) {
			for _, w := range words {
				if err := client.ProduceSync(t.Context(), kgo.StringRecord(w)).FirstErr(); err != nil {
					t.Fatal(err)
				}
			}
		},
	}
}

func (p *program) pipeline() *engine.Pipeline {
	pl := engine.New("words", p.options...)
	words := p.source(pl)
	engine.Aggregate(engine.GroupBy(words, func(w string) string { return w }, "word"), "counts", agg.Count[string]("n"))
	if p.lengths {
		byLength := engine.GroupBy(words, func(w string) int64 { return int64(len(w)) }, "length")
		engine.Aggregate(byLength, "lengths", agg.Count[string]("n"))
	}
	return pl
}

// exits runs a command, checks its exit code and returns its output.
func (p *program) exits(want int, args ...string) (stdout, stderr string) {
	p.t.Helper()
	var out, errs strings.Builder
	if code := cli.Execute(p.t.Context(), append(args, "--data", p.data()), &out, &errs, p.pipeline()); code != want {
		p.t.Fatalf("%q: exit code %d, want %d\n%s%s", args, code, want, &out, &errs)
	}
	return out.String(), errs.String()
}

// prints runs a command that must succeed and print want somewhere in its standard output.
func (p *program) prints(want string, args ...string) {
	p.t.Helper()
	if out, _ := p.exits(0, args...); !strings.Contains(out, want) {
		p.t.Fatalf("%q printed\n%s\nwant %q in it", args, out, want)
	}
}

// holds checks all rows of a state. args are the state and further flags of query.
func (p *program) holds(rows string, args ...string) {
	p.t.Helper()
	out, _ := p.exits(0, append([]string{"query", "--format", "csv"}, args...)...)
	if got := strings.Join(strings.Fields(out)[1:], " "); got != rows {
		p.t.Fatalf("query %q: rows %q, want %q", args, got, rows)
	}
}

func (p *program) run() {
	p.t.Helper()
	p.exits(0, "run", "--until", "caught-up", "--listen", "off")
}

// operate takes the program through run, query, savepoint, replay and migrate.
// It runs the commands of afterRestore once it has restored a savepoint.
func (p *program) operate(afterRestore ...[]string) {
	p.feed("a", "bb", "a")
	p.run()
	p.holds("a,2 bb,1", "counts")
	p.prints("first", "savepoint", "create", "--name", "first")

	p.feed("bb", "c")
	p.run()
	p.holds("a,2 bb,2 c,1", "counts")
	p.holds("", "counts", "--at-txid", "0")
	p.prints("5 records: input, changes and final state equal", "replay", "--verify")

	p.exits(0, "savepoint", "restore", "first", "--replace")
	for _, args := range afterRestore {
		p.exits(0, args...)
	}
	p.holds("a,2 bb,1", "counts")
	p.run()
	p.holds("a,2 bb,2 c,1", "counts")

	p.lengths = true
	p.prints("filled  state lengths", "migrate", "--backfill", "lengths")
	p.holds("1,3 2,2", "lengths")
	p.exits(0, "savepoint", "create") // without the data directory, a replay of later batches starts here
	p.feed("ddd")
	p.run()
	p.holds("1,3 2,2 3,1", "lengths")
	p.prints("1 records: input, changes and final state equal", "replay", "--verify")
}

func TestOperatorCommandsWithFiles(t *testing.T) {
	t.Parallel()
	fromFiles(t).operate()
}

func TestOperatorCommandsWithKafka(t *testing.T) {
	t.Parallel()
	p := fromKafka(t)
	p.operate()
	p.prints("in,in,0,6,", "offsets", "show", "--format", "csv")
	p.prints("in,in,0,6,6,0,", "lag", "--format", "csv")
}

func TestMissingFeaturesNameDaemon(t *testing.T) {
	t.Parallel()
	p := fromFiles(t)
	for _, args := range [][]string{
		{"run", "words.yaml"},
		{"query", "words.yml", "counts"},
		{"demo", "--rate", "5"},
		{"test", "words_test.yaml"},
		{"offsets", "import", "--from", "trident-zk", "--servers", "127.0.0.1:1", "--spout-id", "words"},
	} {
		if _, stderr := p.exits(2, args...); !strings.Contains(stderr, module+"daemon") {
			t.Errorf("%q does not name package daemon: %s", args, stderr)
		}
	}
}

func TestSeveralPipelinesNeedAName(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	code := cli.Execute(t.Context(), []string{"validate", "three"}, &out, &out, engine.New("one"), engine.New("two"))
	if want := "name a pipeline: one, two\n"; code != 2 || out.String() != want {
		t.Errorf("exit code %d, output %q; want 2, %q", code, &out, want)
	}
}

func TestValidatePrintsTheDefaultsOfEventTime(t *testing.T) {
	t.Parallel()
	p := engine.New("timed")
	in := engine.From(p, "in", file.Paths("*.txt"), codec.String())
	timed := in.EventTime(func(string) time.Time { return time.Unix(0, 0) }, time.Second)
	engine.Aggregate(engine.GroupBy(timed, func(w string) string { return w }, "word"), "counts", agg.Count[string]("n"))
	var out strings.Builder
	code := cli.Execute(t.Context(), []string{"validate"}, &out, &out, p)
	const want = "lateness 1s, idle after 1m0s, rows more than 1h0m0s ahead do not raise the watermark"
	if code != 0 || !strings.Contains(out.String(), want) {
		t.Errorf("exit code %d, output %q; want %q", code, &out, want)
	}
}

func TestImportFromFile(t *testing.T) {
	t.Parallel()
	p := fromKafka(t)
	p.feed("a", "b", "c")
	positions := filepath.Join(t.TempDir(), "positions.csv")
	if err := os.WriteFile(positions, []byte("topic,partition,next\nin,0,2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	p.exits(0, "offsets", "import", "--from", "file", "--path", positions, "--yes")
	p.run()
	p.holds("c,1", "counts")
}
