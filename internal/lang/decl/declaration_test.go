package decl

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

// tree holds settings as any language has them after parsing. Its values are strings or trees.
type tree map[string]any

// treeOf reads settings that are written as "path.to.key=value", with spaces between them.
func treeOf(settings string) tree {
	root := tree{"pipeline": "p"}
	for assignment := range strings.FieldsSeq(settings) {
		path, text, _ := strings.Cut(assignment, "=")
		keys, parent := strings.Split(path, "."), root
		for _, key := range keys[:len(keys)-1] {
			if parent[key] == nil {
				parent[key] = tree{}
			}
			parent = parent[key].(tree)
		}
		parent[keys[len(keys)-1]] = text
	}
	return root
}

func reading(r *setting.Reader, v any) setting.ReadFunc {
	return func(f *setting.Field, what string, keyAt diag.Pos) *setting.Node {
		raw := setting.Raw{Reread: reading(r, v)}
		switch v := v.(type) {
		case string:
			raw.Text = v
		case tree:
			var members []setting.Member
			for _, key := range slices.Sorted(maps.Keys(v)) {
				members = append(members, setting.Member{Key: key, Read: reading(r, v[key])})
			}
			raw.Shape, raw.Count, raw.Members = setting.ShapeMapping, len(members), slices.Values(members)
		}
		return r.Read(f, what, raw, keyAt)
	}
}

// declare reads and checks settings as a language does. It returns each problem as "message (hint)".
func declare(t *testing.T, language phrase.Language, settings string) (_ *Declaration, problems []string) {
	t.Helper()
	noLine := func(*diag.Reporter, int) (string, []string) { return "", nil }
	r, err := diag.NewReporter("p", nil, diag.Dialect{Language: language, Redact: noLine})
	if err != nil {
		t.Fatal(err)
	}
	grammar := Grammar(&setting.Field{Name: "streams"}, &setting.Field{Name: "queries"}, &setting.Field{Name: "tests"})
	root := reading(&setting.Reader{Reporter: r}, treeOf(settings))(grammar, "the file", diag.Pos{})
	exprs := &ExprReader{Reporter: r}
	d := Read(exprs, root, t.TempDir())
	d.CheckDeadLetters(r, DeadLetterUse{}, false)
	d.ReadFiles(exprs, nil, new(ColumnSpelling))
	d.Connect(r)
	all, _ := errors.AsType[diag.Problems](r.Err())
	for _, p := range all {
		problems = append(problems, p.Msg+" ("+p.Hint+")")
	}
	return d, problems
}

func mustDeclare(t *testing.T, settings string) *Declaration {
	t.Helper()
	d, problems := declare(t, phrase.YAML, settings)
	if problems != nil {
		t.Fatalf("%s: %q", settings, problems)
	}
	return d
}

const (
	fileSource = "sources.a.file.paths=a.jsonl sources.a.decode=json "
	fileSink   = fileSource + "sinks.out.from=a sinks.out.file.dir=out "
)

func TestSourcesInheritThePolicyOfThePipeline(t *testing.T) {
	const other = "sources.b.file.paths=b sources.b.decode=json "
	for settings, want := range map[string][2]plan.OnBad{
		"":                   {plan.Stop, plan.Stop},
		"on_bad_record=skip": {plan.Skip, plan.Skip},
		"on_bad_record=skip sources.b.on_bad_record=stop": {plan.Skip, plan.Stop},
	} {
		d := mustDeclare(t, fileSource+other+settings)
		if got := [2]plan.OnBad{d.Source("a").OnBad, d.Source("b").OnBad}; got != want {
			t.Errorf("%q: got %v, want %v", settings, got, want)
		}
	}
}

func TestLimitsAreReadWithTheirUnits(t *testing.T) {
	d := mustDeclare(t, fileSource+"batch.max_bytes=2MiB batch.interval=1m batch.retries.attempts=3 "+
		"memory_limit=1GiB rejected.retention=2d")
	want := plan.Limits{MaxBytes: 2 << 20, Interval: time.Minute, Retry: plan.Retry{Attempts: 3}}
	if d.Limits != want || d.Memory != 1<<30 || d.Rejected != 48*time.Hour {
		t.Errorf("got %+v, memory %d, retention %s", d.Limits, d.Memory, d.Rejected)
	}
}

func TestAMigrationIsDeclaredByItsOwnSettings(t *testing.T) {
	const declared = "migration.name=v2 migration.accept=true migration.rebuild=x migration.drop=y migration.from_input=true"
	var got []string
	for _, s := range MigrationSettings(mustDeclare(t, fileSource+declared).Migration, nil) {
		got = append(got, "migration."+s.Key+"="+strings.Join(s.Values, ","))
	}
	if !slices.Equal(got, strings.Fields(declared)) {
		t.Errorf("got %q", got)
	}
	if d := mustDeclare(t, fileSource+"migration.auto=true"); d.Migration != nil || !d.AutoMigration.Bool {
		t.Errorf("auto alone declares %+v", d.Migration)
	}
}

func TestMistakesAreReportedInTheLanguageOfTheFile(t *testing.T) {
	for _, c := range []struct{ settings, yaml, sql, fix string }{
		{
			settings: "sources.a.file.paths=a",
			yaml:     "source a needs decode: json",
			sql:      "table a needs a format: json",
			fix:      "sources.a.decode=json",
		},
		{
			settings: "sources.a.file.rotate=true sources.a.decode=csv",
			yaml:     "(for example paths: [data/*.csv.gz])",
			sql:      "(for example paths = 'data/*.csv.gz')",
			fix:      "sources.a.file.paths=data/*.csv.gz",
		},
		{
			settings: "sources.a.kafka.topics=t sources.a.decode=json",
			yaml:     `there is no kafka under connections (for example brokers: ["${KAFKA_BROKERS}"])`,
			sql:      "connections.kafka is not set (for example brokers = '${KAFKA_BROKERS}')",
			fix:      "connections.kafka.brokers=127.0.0.1:1",
		},
		{
			settings: fileSource + "on_bad_record=dead_letter",
			yaml:     ", or dead_letters: {file: {dir: …}})",
			sql:      ", or SET dead_letters.file.dir = '…')",
			fix:      "dead_letters.file.dir=dead",
		},
		{
			settings: fileSource + "dead_letters.file.dir=dead",
			yaml:     "no source or step has the policy dead_letter (set on_bad_record: dead_letter)",
			sql:      "no table has the policy dead_letter (SET on_bad_record = 'dead_letter')",
			fix:      "on_bad_record=dead_letter",
		},
		{
			settings: fileSink + "sinks.out.file.escape_formulas=true",
			yaml:     "applies only to CSV (encode: csv)",
			sql:      "applies only to CSV (format = 'csv')",
			fix:      "sinks.out.encode=csv",
		},
		{
			settings: fileSource + "batch.retries.min=2s batch.retries.max=1s",
			yaml:     "min 2s is above max 1s",
			sql:      "min 2s is above max 1s",
			fix:      "batch.retries.max=2s",
		},
	} {
		for language, want := range map[phrase.Language]string{phrase.YAML: c.yaml, phrase.SQL: c.sql} {
			if _, got := declare(t, language, c.settings); len(got) != 1 || !strings.Contains(got[0], want) {
				t.Errorf("%s:\n got %q\nwant %q", c.settings, got, want)
			}
		}
		mustDeclare(t, c.settings+" "+c.fix)
	}
}
