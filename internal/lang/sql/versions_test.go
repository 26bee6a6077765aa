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

func TestAScriptHasOnlyTheStringsThatResultsDependOn(t *testing.T) {
	const dump = `SET connections.postgres.url = 'postgres://db/shop';
		CREATE FUNCTION unused() RETURNS int LANGUAGE sql AS 'SELECT 1';
		ALTER FUNCTION unused() SET app.jwt_secret = 'hunter2';
		CREATE FUNCTION lib.g(a text) RETURNS text RETURN a || 'kept';
		CREATE FUNCTION f(a text, b text DEFAULT 'kept') RETURNS text LANGUAGE 'sql'
			SET app.key TO 'hunter2' SET search_path TO 'lib' AS $$ SELECT g(a) || /* hunter2 */ b || 'it''s kept' $$;
		CREATE DOMAIN word AS text DEFAULT 'hunter2' CHECK (VALUE <> 'kept');
		CREATE TABLE t (id int PRIMARY KEY, s text DEFAULT crypt(E'hunter2', $x$hunter2$x$) CHECK (s <> 'hunter2'),
			longer text GENERATED ALWAYS AS (s || 'kept') STORED) WITH (connector = 'postgres');
		ALTER TABLE t ALTER s SET DEFAULT 'hunter2', SET (fillfactor = 50);
		ALTER TABLE t ALTER s TYPE text USING pgp_sym_encrypt(s, 'hunter2');
		CREATE INDEX ON t (hmac(s, 'hunter2', 'sha1'));
		ALTER FOREIGN TABLE remote OPTIONS (ADD password 'hunter2');
		CREATE SCHEMA app CREATE VIEW w AS SELECT id, s FROM public.t WHERE s <> 'kept'
			CREATE TRIGGER h AFTER INSERT ON public.t EXECUTE FUNCTION hook('hunter2');
		CREATE MATERIALIZED VIEW v AS SELECT id, f(s)::word FROM app.w WHERE s > 'kept'`
	p, err := Parse("shop.sql", []byte(dump), pipeline.Options{})
	if err != nil {
		t.Fatal(err)
	}
	was, err := p.Compile()
	if err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprint(was.Script())
	if strings.Contains(text, "hunter2") || strings.Count(text, "kept") != strings.Count(dump, "kept") {
		t.Errorf("the script has a secret, or lacks a string: %s", text)
	}
	again, err := was.Versions.Compile(was.Script())
	if err != nil {
		t.Fatal(err)
	}
	if again.Text != was.Text {
		t.Errorf("it computes\n%s\nand not\n%s", again.Text, was.Text)
	}
}
