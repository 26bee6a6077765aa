//go:build realsql

package pgviews_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// PostgreSQL may fail for a bad document without a match, so it answers without those documents.
func TestBadListsInIntervalJoinsFailOnlyWithAMatch(t *testing.T) {
	t.Parallel()
	const (
		orders   = "CREATE TABLE o (id int, doc jsonb, at timestamptz)"
		payments = "CREATE TABLE p (ref int, sku int, at timestamptz)"
		options  = " WITH (connector = 'file', format = 'json', paths = '%s/%s*.jsonl', event_time = 'at');"
	)
	r := e2e.NewReplicated(t, orders+";"+payments+`;
		INSERT INTO o VALUES (1, '[1,2]', '2026-01-01 00:00Z'), (2, '[2,2]', '2026-01-01 00:00Z'),
			(NULL, '5', '2026-01-01 00:00Z'), (8, '["x"]', '2026-01-01 00:00Z'), (9, '5', '2026-01-01 00:30Z');
		INSERT INTO p SELECT *, '2026-01-01 00:10Z' FROM (VALUES (1, 1), (1, 3), (2, 2), (NULL, 1), (9, 1)) v`)
	for _, table := range []string{"o", "p"} {
		r.Put(table+"1.jsonl", r.SQL(`SELECT string_agg(to_json(t) || E'\n', '' ORDER BY at) FROM `+table+" t"))
	}
	r.SQL("DELETE FROM o WHERE id IS NULL OR id > 2")
	spell := strings.NewReplacer("ITEMS", "jsonb_array_elements(o.doc) e",
		"PAID", "p.ref = id AND p.at BETWEEN o.at AND o.at + interval '1 hour'")
	forms := []string{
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
	}
	tables := fmt.Sprintf(orders+options+payments+options, r.Dir, "o", r.Dir, "p")
	for _, from := range forms {
		t.Log(from)
		query := "SELECT id, p.sku FROM " + spell.Replace(from)
		r.Views = map[string]string{}
		r.Put("shop.sql", tables)
		r.AddView("v", query)
		r.Data = t.TempDir()
		r.Put("p2.jsonl", "")
		r.CatchesUp()
		r.Put("p2.jsonl", `{"ref":9,"sku":1,"at":"2026-01-01T00:40:00Z"}`+"\n")
		r.HaltsWith(batch.CodeBadRecord).Says("id = 9", "not array")
	}
}
