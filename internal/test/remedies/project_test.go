package remedies

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/client/sqlitedb"
)

// project is a directory with a pipeline that has a state totals.
type project struct {
	t        *testing.T
	dir      string
	pipeline string // the path of its file, or its name in inGo
	inGo     []*engine.Pipeline
}

func newProject(t *testing.T, file, text string) *project {
	p := &project{t: t, dir: t.TempDir()}
	p.pipeline = p.path(file)
	p.write(file, text)
	return p
}

func (p *project) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *project) path(name string) string { return filepath.Join(p.dir, name) }

func (p *project) write(name, content string) {
	p.t.Helper()
	p.check(os.MkdirAll(filepath.Dir(p.path(name)), 0o750))
	p.check(os.WriteFile(p.path(name), []byte(content), 0o600))
}

func (p *project) remove(name string) {
	p.t.Helper()
	p.check(os.RemoveAll(p.path(name)))
}

// edit replaces a text in the pipeline's file.
func (p *project) edit(from, to string) {
	p.t.Helper()
	text, err := os.ReadFile(p.pipeline)
	p.check(err)
	if !strings.Contains(string(text), from) {
		p.t.Fatalf("the pipeline lacks %q", from)
	}
	p.write(filepath.Base(p.pipeline), strings.Replace(string(text), from, to, 1))
}

// buffer is written to by the goroutines of a command.
type buffer struct {
	mu   sync.Mutex
	text []byte
}

func (b *buffer) Write(text []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.text = append(b.text, text...)
	return len(text), nil
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return string(b.text)
}

// outcome is how a command has ended.
type outcome struct {
	p        *project
	args     []string
	exit     int
	out, log string
}

// execute runs a whole command line. A run ends when it has caught up.
func (p *project) execute(args []string) outcome {
	if args[0] == "run" {
		args = append(args, "--until", "caught-up", "--listen", "off")
	}
	var out, log buffer
	exit := daemon.Execute(p.t.Context(), args, &out, &log, p.inGo...)
	return outcome{p: p, args: args, exit: exit, out: out.String(), log: strings.TrimSpace(log.String())}
}

// program returns the executable that advice names. For a pipeline in Go, that is the test's own.
func (p *project) program() string {
	if len(p.inGo) == 0 {
		return "tridentd"
	}
	return strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe")
}

// command runs a command on the project's pipeline.
func (p *project) command(name string, args ...string) outcome {
	return p.execute(slices.Concat([]string{name, p.pipeline, "--data", p.path("data")}, args))
}

func (p *project) run() outcome { return p.command("run") }

func (o outcome) succeeds() outcome {
	o.p.t.Helper()
	if o.exit != 0 {
		o.p.t.Fatalf("%s: exit code %d\n%s%s", o.args, o.exit, o.out, o.log)
	}
	return o
}

func (o outcome) fails(code batch.Code) outcome {
	o.p.t.Helper()
	if o.exit == 0 || !strings.HasSuffix(o.log, "[code="+string(code)+"]") {
		o.p.t.Fatalf("%s: exit code %d, want the error %s\n%s", o.args, o.exit, code, o.log)
	}
	return o
}

func (o outcome) says(text string) outcome {
	o.p.t.Helper()
	if !strings.Contains(o.log, text) {
		o.p.t.Errorf("%s does not say %q:\n%s", o.args, text, o.log)
	}
	return o
}

// follow runs the command of the last line, or of the final list of choices, that begins with the given words. It
// confirms the command if that asks. fill has pairs of a placeholder and its value.
func (o outcome) follow(words string, fill ...string) outcome {
	o.p.t.Helper()
	last := o.log[strings.LastIndexByte(o.log, '\n')+1:]
	if choices := strings.LastIndex(o.log, "\nUndo the change"); choices >= 0 {
		last = o.log[choices:]
	}
	advised := regexp.MustCompile("`" + regexp.QuoteMeta(o.p.program()) + " (" + words + " [^`]+)`").FindStringSubmatch(last)
	if advised == nil {
		o.p.t.Fatalf("%s does not advise %s:\n%s", o.args, words, o.log)
	}
	args := strings.Fields(strings.NewReplacer(fill...).Replace(advised[1]))
	next := o.p.execute(args)
	if next.exit != 0 && strings.Contains(next.log, "--yes") {
		return o.p.execute(append(args, "--yes"))
	}
	return next
}

// continuesWith runs the pipeline, and checks the rows of totals, given as "a,1 b,2".
func (p *project) continuesWith(want string) {
	p.t.Helper()
	p.run().succeeds()
	rows := strings.Fields(p.command("query", "totals", "--format", "csv").succeeds().out)[1:]
	slices.Sort(rows)
	if got := strings.Join(rows, " "); got != want {
		p.t.Errorf("the totals are %q, want %q", got, want)
	}
}

// database returns the path of the SQLite file of a destination. Each has a directory of its own.
func (p *project) database(name string) string {
	p.check(os.MkdirAll(p.path(name), 0o750))
	return p.path(name + "/out.db")
}

func (p *project) exec(database, statement string) {
	p.t.Helper()
	db, err := sqlitedb.Open(p.database(database))
	p.check(err)
	defer db.Close()
	_, err = db.ExecContext(p.t.Context(), statement)
	p.check(err)
}

// tableHolds checks the table totals of a database.
func (p *project) tableHolds(database, want string) {
	p.t.Helper()
	db, err := sqlitedb.Open(p.database(database))
	p.check(err)
	defer db.Close()
	const query = "SELECT coalesce(group_concat(k || ',' || n, ' ' ORDER BY k), '') FROM totals"
	var got string
	p.check(db.QueryRowContext(p.t.Context(), query).Scan(&got))
	if got != want {
		p.t.Errorf("database %s holds %q, want %q", database, got, want)
	}
}

// leaveRecorded makes a database fail for one run, so that the next batch stays recorded and uncommitted.
func (p *project) leaveRecorded(database string) {
	p.t.Helper()
	p.exec(database, "CREATE TRIGGER refuse BEFORE INSERT ON totals BEGIN SELECT abs(-9223372036854775807 - 1); END")
	p.run().fails(batch.CodeConfiguration)
	p.exec(database, "DROP TRIGGER refuse")
}

// deliverExcept delivers the recorded batch, and then puts back the store and the given databases, as if the process had
// been killed before their commits.
func (p *project) deliverExcept(databases ...string) {
	p.t.Helper()
	saved := p.t.TempDir()
	p.check(os.CopyFS(saved, os.DirFS(p.dir)))
	p.run().succeeds()
	for _, name := range append(databases, "data") {
		p.remove(name)
		p.check(os.Rename(filepath.Join(saved, name), p.path(name)))
	}
}
