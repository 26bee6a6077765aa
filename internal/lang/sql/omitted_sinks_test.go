package sql

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/lang/pipeline"
)

func TestOptionsOfASinkAreCheckedWithoutItsView(t *testing.T) {
	const settings = `SET connections.postgres.url = 'postgres://127.0.0.1/shop'; SET connections.postgres.views = '*';
SET connections.kafka.brokers = '127.0.0.1:9092';
`
	for options, want := range map[string]string{
		"connector = 'postgres', tabel = 't'":                      `unknown option "tabel"`,
		"connector = 'postgres', table = 't', create_table = 'ja'": "create_table",
		"connector = 'postgres', table = 'a.b.c'":                  "not a valid table name",
		"connector = 'postgers', table = 't'":                      "there is no connector postgers",
		"connector = 'kafka', topic = 't', format = 'jsno'":        "jsno",
		"conector = 'postgres', table = 't'":                       "needs a connector",

		"connector = 'postgres', table = 't', changes = 'upsert'":             "",
		"connector = 'postgres', table = 't', changes.op = 'op', key = 'a'":   "",
		"connector = 'postgres', table = 't', delete_if = 'a > 0', key = 'a'": "",
		"connector = 'sqlite', path = 'o.db', table = 't', key = 'a, b'":      "",
		"connector = 'kafka', topic = 't', key = 'a', key = 'b'":              "",
		"connector = 'redis', url = 'redis://127.0.0.1', hash = 'h'":          "",
		"connector = 'file', dir = 'out', format = 'csv', changes.op = 'op'":  "",
	} {
		for _, form := range []string{
			"CREATE TABLE o WITH (%s) AS TABLE sold",
			"CREATE TABLE o (a int PRIMARY KEY, b int) WITH (%s); INSERT INTO o TABLE sold",
		} {
			sink := fmt.Sprintf(form, options)
			_, err := Parse("p.sql", []byte(settings+sink), pipeline.Options{})
			got := fmt.Sprint(err)
			if want == "" && err != nil || want != "" && (!strings.Contains(got, want) || !strings.Contains(got, "p.sql:3:")) {
				t.Errorf("%s: got %s, want %q in line 3", sink, got, want)
			}
		}
	}
}
