//go:build realsql && unix

package sqldiff

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/released"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
)

// Each sink reads a stream through a view whose unread column has been corrected. Its stored plan still fails on a 0.
func TestSinksWithOutlivedPlans(t *testing.T) {
	t.Parallel()
	const shares = "SELECT id AS n, 100 / v AS share FROM a"
	for name, c := range map[string]struct {
		low, options  string
		held, rebuilt bool
		want          string // among its rows in the end
	}{
		"total": {
			low: "SELECT count(*) AS n, sum(100 / v) FROM a", options: ", changes.op = 'op'",
			held: true, rebuilt: true, want: `"n":4`,
		},
		"appended union": {low: shares + " UNION ALL SELECT -id, v FROM a", want: `"n":40`},
		"appended join":  {low: "SELECT n, share FROM (" + shares + ") s JOIN a ON n = id + 30", rebuilt: true, want: `"n":40`},
	} {
		t.Run(name, func(t *testing.T) {
			text := `SET on_bad_record = 'skip';
				CREATE TABLE a (id int, v int) WITH (connector = 'file', paths = 'a.jsonl', format = 'json');
				CREATE MATERIALIZED VIEW low AS ` + c.low + `;
				CREATE TABLE sent WITH (connector = 'file', dir = 'sent'` + c.options + `) AS SELECT n FROM low;`
			p := newEditedPipeline(t)
			read := func(lines ...string) error {
				p.files.appendTo("a.jsonl", []byte(strings.Join(lines, "\n")+"\n"))
				return p.runBounded(p.files.dir)
			}
			p.files.must(p.save(text))
			p.files.must(read(`{"id":10,"v":5}`))
			p.files.must(p.save(strings.NewReplacer("MATERIALIZED ", "", "/ v", "/ nullif(v, 0)").Replace(text)))
			p.adoptWithStoredPlans()

			before := p.sent()
			switch err := read(`{"id":20,"v":0}`, `{"id":30,"v":5}`); {
			case !c.held:
				p.files.must(err)
			case err == nil || !strings.Contains(err.Error(), "sink sent is held") || p.sent() != before:
				t.Fatalf("the run ends with %v, and the sink has:\n%s", err, p.sent())
			}
			if c.rebuilt {
				p.files.must(p.migrate(admin.MigrateOptions{Rebuild: []string{"sent"}}))
			}
			p.files.must(read(`{"id":40,"v":0}`))
			if !strings.Contains(p.sent(), c.want) {
				t.Errorf("the sink lacks %s:\n%s", c.want, p.sent())
			}
		})
	}
}

// adoptWithStoredPlans gives the store the saved file as release 7e3183f9 did: with all its plans, and without marks.
func (p *editedPipeline) adoptWithStoredPlans() {
	ctx := p.files.t.Context()
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: filepath.Join(p.files.dir, "p"), Pipeline: "p"})
	p.files.must(err)
	defer db.Close()
	was, _, err := definition.Stored(ctx, db, plan.Definition{})
	p.files.must(err)
	for i := range was.Queries {
		plan.SetKeeping(&was.Queries[i], plan.KeptRunning)
	}
	edited, err := released.Unwrap(p.saved.Plan())
	p.files.must(err)
	choices := edited.Choices
	choices.QueryPlans = was.Queries
	edited, err = edited.Compile(choices)
	p.files.must(err)
	is := definition.Of(edited)
	is.Script = edited.Script()
	is.Queries = slices.Clone(is.Queries)
	for i := range is.Queries {
		plan.SetKeeping(&is.Queries[i], "")
	}
	p.files.must(db.SetPlan(ctx, definition.PlanFor(edited.Sum(), is)))
}

// sent returns the lines that the sink sent has written.
func (p *editedPipeline) sent() (lines string) {
	files, err := filepath.Glob(filepath.Join(p.files.dir, "sent", "*.jsonl"))
	p.files.must(err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		p.files.must(err)
		lines += string(text)
	}
	return lines
}
