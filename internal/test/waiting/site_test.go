package waiting

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/filesink"
)

var origin = time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)

func minute(n int) time.Time { return origin.Add(time.Duration(n) * time.Minute) }

// event is an invoice or a payment. One with the key tick only advances the watermark.
type event struct {
	ID  int64     `json:"id"`
	Key string    `json:"k"`
	At  time.Time `json:"at"`
}

const tick = "tick"

func keyOf(e event) string     { return e.Key }
func timeOf(e event) time.Time { return e.At }

// site is a directory with the input, the store and the output of one pipeline.
type site struct {
	t        *testing.T
	dir      string
	expiries int

	// The deployed version is either a program, or a file with a name and a text.
	program    func(p *engine.Pipeline)
	options    []engine.PipelineOption
	name, text string
	migrations int
}

func newSite(t *testing.T) *site {
	t.Parallel()
	return &site{t: t, dir: t.TempDir()}
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

func (s *site) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// source declares a stream of a program.
func (s *site) source(p *engine.Pipeline, name string) engine.Stream[event] {
	return engine.From(p, name, file.Paths(s.path(name+"-*.jsonl")), codec.StdJSON[event]()).EventTime(timeOf, 0)
}

// sink declares a sink of a program.
func sink[T any](s *site, rows engine.Stream[T], name string) {
	engine.To(rows, name, filesink.StdJSON[T](s.path(name)))
}

// deploy replaces the program, and starts it with the decisions of m if there are any.
func (s *site) deploy(program func(p *engine.Pipeline), m ...engine.Migration) error {
	s.program, s.options = program, nil
	for _, decisions := range m {
		s.migrations++
		decisions.Name = fmt.Sprint("edit-", s.migrations)
		s.options = append(s.options, engine.WithMigration(decisions))
	}
	return s.run()
}

// migrate replaces the text of the file, and migrates the store.
func (s *site) migrate(text string, flags ...string) error {
	s.text = text
	_, err := s.execute("migrate", flags...)
	return err
}

func (s *site) pipeline() *engine.Pipeline {
	p := engine.New("billing", s.options...)
	s.program(p)
	return p
}

// run runs the deployed version until it has caught up.
func (s *site) run() error {
	if s.program != nil {
		return engine.Run(s.t.Context(), s.pipeline(), engine.Options{DataDir: s.path("data"), UntilCaughtUp: true})
	}
	_, err := s.execute("run", "--until", "caught-up", "--listen", "off", "--log-level", "error")
	return err
}

// execute runs a command, and returns its standard output even if it fails.
func (s *site) execute(command string, args ...string) (string, error) {
	args = append([]string{command, "--data", s.path("data")}, args...)
	var programs []*engine.Pipeline
	if s.program != nil {
		programs = append(programs, s.pipeline())
	} else {
		s.check(os.WriteFile(s.path(s.name), []byte(s.text), 0o600))
		args = slices.Insert(args, 1, s.path(s.name))
	}
	var stdout, stderr strings.Builder
	if status := daemon.Execute(s.t.Context(), args, &stdout, &stderr, programs...); status != 0 {
		return stdout.String(), fmt.Errorf("%s exits with %d:\n%s%s", command, status, &stdout, &stderr)
	}
	return stdout.String(), nil
}

// input has the records of each source.
type input map[string][]any

// read runs the pipeline on some records, and then deletes them.
func (s *site) read(in input) {
	s.t.Helper()
	s.send(in)
	s.expire()
}

// send runs the pipeline on some records. It appends them to the files of earlier calls, because a quiet file would hold
// the watermark back.
func (s *site) send(in input) {
	s.t.Helper()
	s.write(in)
	s.check(s.run())
}

func (s *site) write(in input) {
	s.t.Helper()
	for source, records := range in {
		file, err := os.OpenFile(s.path(fmt.Sprintf("%s-%03d.jsonl", source, s.expiries)), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
		s.check(err)
		for _, r := range records {
			s.check(json.NewEncoder(file).Encode(r))
		}
		s.check(file.Close())
	}
}

func (s *site) inputFiles() []string {
	paths, err := filepath.Glob(s.path("*.jsonl"))
	s.check(err)
	return paths
}

// expire deletes all input.
func (s *site) expire() {
	s.expiries++
	for _, path := range s.inputFiles() {
		s.check(os.Remove(path))
	}
}

// bill reads invoices and payments, each in order of time. It then raises the watermark to a minute, and runs one more
// batch under that watermark.
func (s *site) bill(invoices, payments []event, until int) {
	s.t.Helper()
	withTick := func(events []event) (all []any) {
		for _, e := range events {
			all = append(all, e)
		}
		return append(all, event{int64(-1 - s.expiries), tick, minute(until)}) // equal files would count as rotated
	}
	s.read(input{"invoices": withTick(invoices), "payments": withTick(payments)})
	s.read(input{"invoices": withTick(nil), "payments": withTick(nil)})
}

// written returns some fields of each row that a sink has received, sorted.
func (s *site) written(sink string, fields ...string) (rows []string) {
	s.t.Helper()
	err := filepath.WalkDir(s.path(sink), func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".jsonl" {
			return err
		}
		content, err := os.ReadFile(path)
		for line := range bytes.Lines(content) {
			var row map[string]json.RawMessage
			err = errors.Join(err, json.Unmarshal(line, &row))
			var values []string
			for _, f := range fields {
				values = append(values, strings.Trim(string(row[f]), `"`))
			}
			rows = append(rows, strings.Join(values, " "))
		}
		return err
	})
	s.check(err)
	slices.Sort(rows)
	return rows
}

// query returns the rows of a query as CSV, sorted.
func (s *site) query(text string) []string {
	s.t.Helper()
	out, err := s.execute("query", "--sql", text, "--format", "csv")
	s.check(err)
	return slices.Sorted(slices.Values(strings.Fields(out)[1:]))
}

func (s *site) expect(what string, got []string, want ...string) {
	s.t.Helper()
	want = slices.Sorted(slices.Values(want))
	if slices.Equal(got, want) {
		return
	}
	without := func(all, some []string) []string {
		rest := slices.DeleteFunc(slices.Clone(all), func(row string) bool { return slices.Contains(some, row) })
		return rest[:min(len(rest), 10)]
	}
	s.t.Fatalf("%s has %d rows, want %d; it lacks %q, and should not have %q",
		what, len(got), len(want), without(want, got), without(got, want))
}

// refuses checks that an error has a text.
func (s *site) refuses(err error, text string) {
	s.t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		s.t.Fatalf("want a refusal with %q, got: %v", text, err)
	}
}
