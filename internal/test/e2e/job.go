package e2e

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	kafkaemitter "github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
)

// Job is a pipeline, by its file or in Go, with a data directory of its own.
type Job struct {
	T         *testing.T
	Name      string
	Dir       string             // of the file
	File      string             // the first argument of commands
	Data      string             // the value of --data
	Pipelines []*engine.Pipeline // of a job in Go
	RunFlags  []string           // further flags of run
}

// NewJob writes a pipeline's file, in which BROKERS stands for the list of b's addresses; b may be nil.
func NewJob(t *testing.T, b *Brokers, text string) *Job {
	t.Helper()
	dir := t.TempDir()
	j := &Job{T: t, Dir: dir, File: filepath.Join(dir, "pipeline.yaml"), Data: filepath.Join(dir, "data")}
	j.Rewrite(b, text)
	return j
}

// SQLJob writes the file of a pipeline in SQL with the name shop.
func SQLJob(t *testing.T, text string) *Job {
	dir := t.TempDir()
	j := &Job{T: t, Name: "shop", Dir: dir, File: filepath.Join(dir, "shop.sql"), Data: filepath.Join(dir, "data")}
	j.Put("shop.sql", text)
	return j
}

// GoJob is a job of a program that holds its own pipeline.
func GoJob(t *testing.T, p *engine.Pipeline) *Job {
	return &Job{T: t, Name: p.Name(), File: p.Name(), Data: t.TempDir(), Pipelines: []*engine.Pipeline{p}}
}

// DialedBroker is the broker of JobWithDialer.
const DialedBroker = "127.0.0.1:1"

// JobWithDialer returns a job that reaches its Kafka source through dial.
func JobWithDialer(t *testing.T, dial func(ctx context.Context, network, address string) (net.Conn, error)) *Job {
	p := engine.New("counting")
	source := kafka.FromConfig(kafkaemitter.Config{
		Brokers: []string{DialedBroker}, Topics: []string{"t"}, Opts: []kgo.Opt{kgo.Dialer(dial)},
	})
	lines := engine.From(p, "lines", source, codec.String())
	engine.Aggregate(engine.GroupBy(lines, func(s string) string { return s }, "value"), "counts", agg.Count[string]("n"))
	return GoJob(t, p)
}

// Replica is the same job with an empty data directory.
func (j *Job) Replica() *Job {
	other := *j
	other.Data = j.T.TempDir()
	return &other
}

// Elsewhere is the same job on a machine of its own.
func (j *Job) Elsewhere() *Job {
	other := *j
	other.Data = j.T.TempDir()
	return &other
}

// Rewrite replaces the file of NewJob.
func (j *Job) Rewrite(b *Brokers, text string) {
	j.T.Helper()
	if b != nil {
		text = strings.ReplaceAll(text, "BROKERS", `["`+strings.Join(b.Addrs, `", "`)+`"]`)
	}
	first, _, _ := strings.Cut(text, "\n")
	j.Name = strings.TrimPrefix(first, "pipeline: ")
	j.Put("pipeline.yaml", text)
}

// Put writes a file beside the pipeline's.
func (j *Job) Put(name, content string) {
	j.T.Helper()
	if err := os.WriteFile(filepath.Join(j.Dir, name), []byte(content), 0o600); err != nil {
		j.T.Fatal(err)
	}
}

// Add appends a line to the pipeline's file.
func (j *Job) Add(line string) {
	j.T.Helper()
	text, err := os.ReadFile(j.File)
	if err != nil {
		j.T.Fatal(err)
	}
	j.Put(filepath.Base(j.File), string(text)+line+"\n")
}

// Replace edits the pipeline's file.
func (j *Job) Replace(old, with string) {
	j.T.Helper()
	text, err := os.ReadFile(j.File)
	if err != nil || !strings.Contains(string(text), old) {
		j.T.Fatalf("no %q in the pipeline (%v):\n%s", old, err, text)
	}
	j.Put(filepath.Base(j.File), strings.Replace(string(text), old, with, 1))
}

// Removes deletes files or directories.
func (j *Job) Removes(paths ...string) {
	j.T.Helper()
	for _, path := range paths {
		if err := os.RemoveAll(path); err != nil {
			j.T.Fatal(err)
		}
	}
}

// Lines joins lines of a file.
func Lines(l ...string) string { return strings.Join(l, "\n") + "\n" }

// Times is n times the same value.
func Times(n int, value string) []string { return slices.Repeat([]string{value}, n) }

// Unchanged returns its argument.
func Unchanged[T any](v T) T { return v }
