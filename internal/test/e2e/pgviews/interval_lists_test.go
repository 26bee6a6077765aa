//go:build realsql

package pgviews_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// timedLists has the streams o and p, as files and as tables. PostgreSQL may fail for a bad document without a match, so
// only the files have those documents. Of those, the order 9 matches latePayment.
type timedLists struct {
	*e2e.Replicated
	tables string
}

const latePayment = `{"ref":9,"sku":1,"at":"2026-01-01T00:40:00Z"}` + "\n"

var spellTimedLists = strings.NewReplacer(
	"HAS", "EXISTS (SELECT FROM jsonb_array_elements(o.doc) e WHERE e::int = 1)",
	"ITEMS", "jsonb_array_elements(o.doc) e",
	"PAID", "p.ref = id AND p.at BETWEEN o.at AND o.at + interval '1 hour'")

func newTimedLists(t *testing.T) timedLists {
	const (
		orders   = "CREATE TABLE o (id int, doc jsonb, at timestamptz)"
		payments = "CREATE TABLE p (ref int, sku int, at timestamptz)"
		options  = " WITH (connector = 'file', format = 'json', paths = '%s/%s*.jsonl', event_time = 'at', lateness = '0s');"
	)
	r := e2e.NewReplicated(t, orders+";"+payments+`;
		INSERT INTO o VALUES (1, '[1,2]', '2026-01-01 00:00Z'), (2, '[2,2]', '2026-01-01 00:00Z'),
			(NULL, '5', '2026-01-01 00:00Z'), (8, '["x"]', '2026-01-01 00:00Z'), (9, '5', '2026-01-01 00:30Z');
		INSERT INTO p SELECT *, '2026-01-01 00:10Z' FROM (VALUES (1, 1), (1, 3), (2, 2), (NULL, 1), (9, 1)) v`)
	for _, table := range []string{"o", "p"} {
		r.Put(table+"1.jsonl", r.SQL(`SELECT string_agg(to_json(t) || E'\n', '' ORDER BY at) FROM `+table+" t"))
	}
	r.SQL("DELETE FROM o WHERE id IS NULL OR id > 2")
	return timedLists{r, fmt.Sprintf(orders+options+payments+options, r.Dir, "o", r.Dir, "p")}
}

// startOver gives the pipeline a new store, some settings and one view. payments is the content of a further file of p.
func (r timedLists) startOver(settings, query, payments string) {
	r.T.Log(query)
	r.Views = map[string]string{}
	r.Put("shop.sql", settings+r.tables)
	r.AddView("v", spellTimedLists.Replace(query))
	r.Data = r.T.TempDir()
	r.Put("p2.jsonl", payments)
}

// drains closes all intervals, and compares the view with PostgreSQL.
func (r timedLists) drains() {
	r.T.Helper()
	r.Run(0, "--drain")
	if d := r.Difference(); d != "" {
		r.T.Fatal(d)
	}
}

func TestBadListsInIntervalJoinsFailOnlyWithAMatch(t *testing.T) {
	t.Parallel()
	r := newTimedLists(t)
	for _, from := range []string{
		"o JOIN p ON PAID WHERE EXISTS (SELECT FROM ITEMS WHERE e::int = 1)",
		"p JOIN o ON PAID WHERE NOT EXISTS (SELECT FROM ITEMS WHERE e::int = 1)",
		"o JOIN p ON PAID WHERE 1 IN (SELECT e::int FROM ITEMS)",
		"o, p WHERE PAID AND (SELECT count(*) FROM ITEMS) > 1",
		"o JOIN p ON PAID WHERE sku = (SELECT min(e::int) FROM ITEMS)",
		"p JOIN o ON PAID WHERE sku = (SELECT min(e::int) FROM ITEMS)",
		"o JOIN p ON PAID, LATERAL (SELECT sum(e::int) AS s FROM ITEMS) l WHERE s > 3",
		"o, ITEMS JOIN p ON sku = e::int WHERE PAID",
		"o, LATERAL (SELECT sku FROM ITEMS JOIN p ON sku = e::int WHERE PAID) p",
		"o JOIN p ON PAID JOIN p q ON q.ref = id AND q.at BETWEEN o.at AND o.at + interval '2 hours' " +
			"WHERE EXISTS (SELECT FROM ITEMS WHERE e::int = 1)",
	} {
		r.startOver("", "SELECT id, p.sku FROM "+from, "")
		r.CatchesUp()
		r.Put("p2.jsonl", latePayment)
		r.HaltsWith(batch.CodeBadRecord).Says("id = 9", "not array")
	}
}

func TestBadListsInSubqueriesOfStreamsFailOnlyWithAMatch(t *testing.T) {
	t.Parallel()
	r := newTimedLists(t)
	for _, query := range []string{
		"SELECT ref, sku FROM p WHERE NOT EXISTS (SELECT FROM o WHERE PAID AND HAS)",
		"SELECT ref, id FROM p LEFT JOIN LATERAL (SELECT id FROM o WHERE PAID AND HAS) l ON true",
		"SELECT ref, sku FROM p WHERE NOT EXISTS (SELECT FROM o WHERE ref = id AND o.at < p.at AND HAS)",
		"SELECT ref, sku FROM p WHERE EXISTS (SELECT FROM o WHERE PAID AND HAS)",
		"SELECT ref, sku FROM p WHERE EXISTS (SELECT FROM o WHERE id = ref AND p.at > '2026-01-01 00:30Z' AND HAS AND id IN (SELECT ref FROM p))",
		"SELECT ref, sku FROM p WHERE EXISTS (SELECT FROM o WHERE (id = sku OR id = ref AND p.at > '2026-01-01 00:30Z') AND HAS)",
		"SELECT ref, (SELECT count(*) FROM o WHERE ref = id AND sku > 0 AND o.at < p.at AND HAS) AS n FROM p",
	} {
		r.startOver("", query, "")
		r.drains()
		r.startOver("", query, latePayment)
		r.HaltsWith(batch.CodeBadRecord).Says("= 9", "not array")
	}
}

func TestASkippedBadListHidesNoOtherMatch(t *testing.T) {
	t.Parallel()
	r := newTimedLists(t)
	r.Put("o2.jsonl", `{"id":1,"doc":5,"at":"2026-01-01T00:05:00Z"}`+"\n")
	for _, query := range []string{
		"SELECT ref, sku FROM p WHERE NOT EXISTS (SELECT FROM o WHERE PAID AND HAS)",
		"SELECT ref, id FROM p LEFT JOIN LATERAL (SELECT id FROM o WHERE PAID AND HAS) l ON true",
		"SELECT ref, id FROM p, LATERAL (SELECT id FROM o WHERE ref = id AND o.at < p.at AND HAS ORDER BY o.at DESC LIMIT 1) l",
	} {
		r.startOver("SET on_bad_record = 'skip';", query, "")
		r.drains()
	}
}

// In a backlog, both orders are in one batch, and every pair is tested.
func TestABadListFailsAfterAnEarlierBatchHasFoundAMatch(t *testing.T) {
	t.Parallel()
	r := newTimedLists(t)
	for _, query := range []string{
		"SELECT ref, sku FROM p WHERE NOT EXISTS (SELECT FROM o WHERE PAID AND HAS)",
		"SELECT ref, sku FROM p WHERE EXISTS (SELECT FROM o WHERE PAID AND HAS)",
		"SELECT ref, id FROM p LEFT JOIN LATERAL (SELECT id FROM o WHERE PAID AND HAS) l ON true",
		"SELECT ref, sku FROM p WHERE NOT EXISTS (SELECT FROM o WHERE PAID AND (doc->>0)::int + jsonb_array_length(doc) > sku)",
	} {
		const holdsWatermark = `{"id":7,"doc":[7],"at":"2026-01-01T00:00:00Z"}` + "\n"
		r.Put("o2.jsonl", holdsWatermark)
		r.startOver("", query, "")
		r.Put("p1.jsonl", `{"ref":1,"sku":1,"at":"2026-01-01T00:10:00Z"}`+"\n")
		r.Run(0)
		r.Put("o2.jsonl", holdsWatermark+`{"id":1,"doc":5,"at":"2026-01-01T00:05:00Z"}`+"\n")
		r.HaltsWith(batch.CodeBadRecord)
	}
}

func TestALargeBadListLeavesRoomForItsCause(t *testing.T) {
	t.Parallel()
	r := newTimedLists(t)
	r.Put("o2.jsonl", `{"id":1,"doc":{"n":"`+strings.Repeat("x", 100_000)+`"},"at":"2026-01-01T00:05:00Z"}`+"\n")
	r.startOver("", "SELECT ref, sku FROM p WHERE NOT EXISTS (SELECT FROM o WHERE PAID AND HAS)", "")
	if log := r.Run(4); len(log) > 20_000 || !strings.Contains(log, "not array") {
		t.Errorf("the log has %d bytes: %.2000s", len(log), log)
	}
}
