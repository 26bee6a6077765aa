package sql

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/plan"
)

func TestAScriptHasNoSecretsAndCompilesWithALaterFile(t *testing.T) {
	const first = `SET connections.postgres.url = 'postgres://u:hunter2@db/shop'; SET timezone = 'Europe/Paris';
		BEGIN; CREATE ROLE app PASSWORD 'hunter2'; CREATE TYPE mood AS ENUM ('good');
		CREATE TABLE t (id int, at timestamp with time zone, m mood /* hunter2 */, s text) WITH (connector = 'postgres');
		ALTER TABLE t ADD PRIMARY KEY (id); INSERT INTO t (s) VALUES ('hunter2'); -- hunter2
		CREATE MATERIALIZED VIEW v AS WITH d (day) AS (SELECT at::date FROM t) TABLE d;
		CREATE TABLE hook (id int PRIMARY KEY) WITH (connector = 'postgres', url = 'postgres://u:hunter2@db/out', table = 'hook');
		INSERT INTO hook SELECT id FROM t`
	compiled := func(edits ...string) *plan.Plan {
		p, err := Parse("shop.sql", []byte(strings.NewReplacer(edits...).Replace(first)), pipeline.Options{})
		if err != nil {
			t.Fatal(err)
		}
		pl, err := p.Compile()
		if err != nil {
			t.Fatal(err)
		}
		return pl
	}
	was := compiled()
	if text := fmt.Sprint(was.Script()); strings.Contains(text, "hunter2") {
		t.Errorf("the script has a secret: %s", text)
	}
	is := compiled("hunter2", "rotated", "Paris", "Riga", "s text", "s text, n int", "at::date", "n")
	again, err := is.Versions.Compile(was.Script())
	if err != nil {
		t.Fatal(err)
	}
	if again.Text != was.Text || again.Declared["connections.postgres"] != is.Declared["connections.postgres"] {
		t.Errorf("it lacks the new settings, or computes\n%s\nand not\n%s", again.Text, was.Text)
	}
	if _, err := compiled("hook", "other").Versions.Compile(was.Script()); !strings.Contains(fmt.Sprint(err), "table hook") {
		t.Errorf("without the sink's options: %v", err)
	}
}
