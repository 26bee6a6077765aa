package remedies

import (
	"strings"
	"testing"
)

func TestAGuardedJoinRejectsEachLateRowOnce(t *testing.T) {
	t.Parallel()
	row := func(ids, day string) string {
		return `{"id":1,"ids":"` + ids + `","at":"2026-01-` + day + `T00:00:00Z"}` + "\n"
	}
	for _, from := range []string{"a JOIN b", "b JOIN a"} {
		p := newProject(t, "p.sql", `SET on_bad_record = 'skip';
CREATE TABLE a (id int, ids text, at timestamptz) WITH (connector = 'file', paths = 'a.jsonl', format = 'json', event_time = 'at');
CREATE TABLE b (id int, ids text, at timestamptz) WITH (connector = 'file', paths = 'b.jsonl', format = 'json', event_time = 'at');
CREATE MATERIALIZED VIEW v AS SELECT id FROM `+from+` USING (id)
WHERE 1 IN (SELECT unnest(a.ids::int[])) AND b.at BETWEEN a.at AND a.at + interval '1 hour';`)
		p.write("a.jsonl", row("{1}", "20"))
		p.write("b.jsonl", row("{1}", "20"))
		p.run().succeeds()
		p.write("a.jsonl", row("{1}", "20")+row("{1}", "01")+row("bad", "01"))
		p.write("b.jsonl", row("{1}", "20")+row("{1}", "01"))
		p.run().succeeds()
		if rejected := p.command("query", "_rejected", "--format", "csv").succeeds().out; strings.Count(rejected, ",late,") != 3 {
			t.Errorf("%s: want 3 late rows:\n%s", from, rejected)
		}
		p.command("replay", "--verify").succeeds()
	}
}
