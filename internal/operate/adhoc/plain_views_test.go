package adhoc

import (
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/spec"
)

const withPlainViews = `
SET timezone = 'Asia/Tokyo';
CREATE DOMAIN small AS integer CHECK (VALUE < 10);
CREATE DOMAIN odd AS integer CHECK (is_odd(VALUE));
CREATE TYPE size AS ENUM ('small', 'large');
CREATE TABLE orders (id int PRIMARY KEY, at timestamptz) WITH (connector = 'file', paths = 'o', format = 'json');
CREATE TABLE clicks (url text) WITH (connector = 'file', paths = 'c', format = 'json');
CREATE MATERIALIZED VIEW visits AS SELECT url, count(*) AS n FROM clicks GROUP BY url;
CREATE VIEW ages (number, age) AS SELECT id::small, now() - at FROM orders;
CREATE VIEW old AS SELECT number, n, current_date AS today FROM ages, visits WHERE age > interval '1 hour';
CREATE VIEW first AS SELECT id FROM orders ORDER BY at LIMIT 1;
CREATE VIEW urls AS SELECT url FROM clicks;
CREATE VIEW more_urls AS SELECT * FROM urls;
SET search_path = shop, public;
CREATE VIEW ids AS SELECT id FROM orders;
CREATE MATERIALIZED VIEW orders AS SELECT 7 AS id;
`

func TestPlainViews(t *testing.T) {
	pl := must(must(spec.Parse("p.sql", []byte(withPlainViews), spec.Options{})).Plan())
	records := map[batch.Partition][]batch.Record{
		{Source: "orders", Topic: "orders"}: {
			{Value: []byte(`{"id":1,"at":"2026-01-01T14:00:00Z"}`)}, {Value: []byte(`{"id":2,"at":"2026-01-01T15:30:00Z"}`)},
		},
		{Source: "clicks", Topic: "clicks"}: {{Value: []byte(`{"url":"a"}`)}, {Value: []byte(`{"url":"a"}`)}},
	}
	script := must(scripted.NewScript(pl, "p", nil, []scripted.Step{{Records: records}}))
	db := must(scripted.OpenMemory(t.Context(), pl))
	t.Cleanup(func() { _ = db.Close() })
	if err := script.Input().Run(t.Context(), script.Plan(pl), db, scripted.Circumstances{Procs: 1, Pending: 1}); err != nil {
		t.Fatal(err)
	}
	answers, snap := query.NewAnswers(pl), must(db.Snapshot())
	defer snap.Close()
	e, now := New(answers, query.SQLOptions{}), time.Date(2026, 1, 1, 16, 0, 0, 0, time.UTC)
	inUTC := &Env{Key: "UTC", Configure: func(b *sqlexpr.Binder) func() bool {
		b.Locale = sqlfunc.Locale{}
		return nil
	}}
	for _, c := range []struct {
		text  string
		later time.Duration
		want  string
	}{
		{"SELECT number, age::text FROM ages ORDER BY 1", 0, "1,02:00:00 2,00:30:00"},
		{"SELECT number, age::text FROM ages ORDER BY 1", time.Minute, "1,02:01:00 2,00:31:00"},
		{"SELECT number, n, today::text, current_date::text FROM old", 0, "1,2,2026-01-02,2026-01-01"},
		{"SELECT count(*) FROM ages a JOIN ages b USING (number)", 0, "2"},
		{"SELECT 3::small, 'small'::size < 'large'", 0, "3,true"},
		{"SELECT (id * 10)::small FROM orders", 0, "violates the CHECK constraint"},
		{"SELECT 1::odd", 0, "line 1, column 11: in a constraint of the domain: the function is_odd"},
		{"SELECT * FROM first", 0, "1"},
		{"SELECT sum(id) FROM shop.ids", 0, "3"}, // not shop.orders, which is declared after it
		{"SELECT 1 FROM more_urls", 0, "line 1, column 15: more_urls is a plain view over clicks, whose rows are not stored"},
	} {
		p, err := prepareIn(inUTC, e, snap, c.text)
		var got string
		if err == nil {
			got, err = run(e, snap, p, now.Add(c.later))
		}
		if err == nil && got != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %q, %v; want %s", c.text, got, err, c.want)
		}
	}
	if _, err := answers.Table(snap, "ages"); err == nil || !strings.Contains(err.Error(), "--sql") {
		t.Errorf("reading a plain view as a state: %v", err)
	}
}
