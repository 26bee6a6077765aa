package losses

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/change/changeplan"
)

// project is a pipeline over files in a directory. Its sinks write to the subdirectory out.
type project struct {
	t          testing.TB
	dir        string
	file, text string
	expiries   int
}

func newProject(t testing.TB, file, text string) *project {
	t.Helper()
	return &project{t: t, dir: t.TempDir(), file: file, text: text}
}

func (p *project) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// edit replaces the texts of some pairs.
func (p *project) edit(pairs ...string) {
	p.t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		if !strings.Contains(p.text, pair[0]) {
			p.t.Fatalf("the pipeline lacks %q", pair[0])
		}
		p.text = strings.ReplaceAll(p.text, pair[0], pair[1])
	}
}

// send appends some records to the file of a source.
func (p *project) send(source string, records ...string) {
	name := filepath.Join(p.dir, fmt.Sprintf("%s-%03d.jsonl", source, p.expiries))
	file, err := os.OpenFile(name, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	p.check(err)
	_, err = file.WriteString(strings.Join(records, "\n") + "\n")
	p.check(errors.Join(err, file.Close()))
}

// expire deletes all input of a source.
func (p *project) expire(source string) {
	p.expiries++
	names, err := filepath.Glob(filepath.Join(p.dir, source+"-*.jsonl"))
	p.check(err)
	for _, name := range names {
		p.check(os.Remove(name))
	}
}

func (p *project) execute(command string, args ...string) (status int, out, errs string) {
	file := filepath.Join(p.dir, p.file)
	p.check(os.WriteFile(file, []byte(p.text), 0o600))
	var stdout, stderr strings.Builder
	args = append([]string{command, file, "--data", filepath.Join(p.dir, "data")}, args...)
	status = daemon.Execute(p.t.Context(), args, &stdout, &stderr)
	return status, stdout.String(), stderr.String()
}

// exits runs a command that must end with a status, and returns all its output.
func (p *project) exits(want int, command string, args ...string) string {
	p.t.Helper()
	status, out, errs := p.execute(command, args...)
	if status != want {
		p.t.Fatalf("%s %q exits with %d, want %d:\n%s%s", command, args, status, want, out, errs)
	}
	return out + errs
}

const (
	exitUsage   = 2
	exitRefused = 3 // of a dry run
	exitStopped = 4
)

func (p *project) start(status int) string {
	p.t.Helper()
	return p.exits(status, "run", "--until", "caught-up", "--listen", "off")
}

func (p *project) run() string {
	p.t.Helper()
	return p.start(0)
}

func (p *project) says(output string, texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		if !strings.Contains(output, text) {
			p.t.Errorf("%q is missing in:\n%s", text, output)
		}
	}
}

// report is the output of migrate in the format plan-json.
type report struct {
	changeplan.Plan
	Warnings []string
	Refusal  string
	Offers   []changeplan.Offer
}

func (p *project) migrate(status int, args ...string) (r report) {
	p.t.Helper()
	got, out, errs := p.execute("migrate", append([]string{"--format", "plan-json"}, args...)...)
	if got != status {
		p.t.Fatalf("migrate %q exits with %d, want %d:\n%s%s", args, got, status, out, errs)
	}
	p.check(json.Unmarshal([]byte(out), &r))
	return r
}

var operatorName = regexp.MustCompile(`[a-z]+\.[0-9a-f]{16}`)

// offers returns those of a migration that must be refused, each with its losses as in "--accept: missed out". It
// checks that the offers are free of operators' names, and that each has the same losses when it is run.
func (p *project) offers(args ...string) (summaries []string) {
	p.t.Helper()
	refusal := p.exits(exitUsage, "migrate", args...)
	if name := operatorName.FindString(refusal); name != "" {
		p.t.Errorf("the refusal names the operator %s:\n%s", name, refusal)
	}
	for _, o := range p.migrate(exitRefused, append(args, "--dry-run")...).Offers {
		command := strings.Join(o.Args, " ")
		p.says(refusal, strings.TrimSuffix(p.file+" "+command, " ")+" --data")
		p.restoring(func() {
			if applied := p.migrate(0, o.Args...); !slices.Equal(applied.Losses, o.Losses) {
				p.t.Errorf("%s loses %v, and was offered with %v", command, applied.Losses, o.Losses)
			}
			p.run()
		})
		summaries = append(summaries, command+":"+summarize(o.Losses))
	}
	return summaries
}

func summarize(losses []changeplan.Loss) (text string) {
	for _, l := range losses {
		text += fmt.Sprintf(" %s %s", l.What, l.Name)
		if l.Count > 0 {
			text += fmt.Sprintf(" (%d)", l.Count)
		}
	}
	return text
}

// restoring calls f, and then puts back the store and the output as they were. The input files stay the same ones.
func (p *project) restoring(f func()) {
	p.t.Helper()
	saved := p.t.TempDir()
	for _, name := range []string{"data", "out"} {
		p.check(os.MkdirAll(filepath.Join(p.dir, name), 0o700))
		p.check(os.CopyFS(filepath.Join(saved, name), os.DirFS(filepath.Join(p.dir, name))))
	}
	f()
	for _, name := range []string{"data", "out"} {
		p.check(os.RemoveAll(filepath.Join(p.dir, name)))
		p.check(os.Rename(filepath.Join(saved, name), filepath.Join(p.dir, name)))
	}
}

func (p *project) expect(what string, got []string, want ...string) {
	p.t.Helper()
	if !slices.Equal(got, want) {
		p.t.Errorf("%s:\n%s\nwant:\n%s", what, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func (p *project) rows(query string) []string {
	p.t.Helper()
	status, out, errs := p.execute("query", "--sql", query, "--format", "csv")
	if status != 0 {
		p.t.Fatalf("%s exits with %d:\n%s", query, status, errs)
	}
	return slices.Sorted(slices.Values(strings.Fields(out)[1:]))
}

// delivered returns, sorted, one field of each row that the sinks have written.
func (p *project) delivered(field string) (values []string) {
	p.t.Helper()
	p.check(filepath.WalkDir(filepath.Join(p.dir, "out"), func(name string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".jsonl" {
			return err
		}
		content, err := os.ReadFile(name)
		for line := range strings.Lines(string(content)) {
			var row map[string]any
			p.check(json.Unmarshal([]byte(line), &row))
			values = append(values, fmt.Sprint(row[field]))
		}
		return err
	}))
	slices.Sort(values)
	return values
}

// event returns a record with an id, an amount and a time of day.
func event(id, amount int, clock string) string {
	return fmt.Sprintf(`{"id":%d,"customer":"a","amount":%d,"at":"2024-01-01T%s:00Z"}`, id, amount, clock)
}

// stream declares a source of events in SQL.
func stream(name string) string {
	return "CREATE TABLE " + name + " (id int, customer text, amount int, at timestamptz) WITH (connector = 'file', " +
		"paths = '" + name + "-*.jsonl', format = 'json', event_time = 'at', lateness = '0s');\n"
}

// sink declares the sink out in SQL.
func sink(query string) string {
	return "CREATE TABLE out WITH (connector = 'file', dir = 'out', format = 'json') AS " + query + ";\n"
}

const declaredAccept = "SET migration.auto = true; SET migration.name = 'edit'; SET migration.accept = true;\n"
