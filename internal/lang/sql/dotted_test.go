package sql_test

import (
	"testing"

	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/sql"
)

// A declared correction excuses differences in old batches, so it must cover only the sinks that it changes.
func TestOnlyASinksOwnDottedColumnsAreCorrected(t *testing.T) {
	const head = `
CREATE TABLE t (id int, "a.b" int, a jsonb) WITH (connector = 'file', paths = 'a', format = 'json');
CREATE TABLE result WITH (connector = 'file', dir = 'out') AS SELECT `
	for columns, want := range map[string]bool{
		`id`:             false,
		`"a.b"`:          false,
		`a, "a.b"`:       false,
		`"a.b", a`:       true,
		`id AS "a.c", a`: true,

		`id AS "a.b.c", "a.b"`: false,
		`id AS "a.b.c", a`:     true,
	} {
		p, err := sql.Parse("p.sql", []byte(head+columns+" FROM t"), pipeline.Options{Dir: t.TempDir()})
		if err != nil {
			t.Fatalf("%s: %v", columns, err)
		}
		compiled, err := p.Compile()
		if err != nil {
			t.Fatal(err)
		}
		if _, declared := compiled.Correction("dotted-columns"); declared != want {
			t.Errorf("%s: the correction is declared: %t, want %t", columns, declared, want)
		}
	}
}
