//go:build realsql

package compat

import (
	"fmt"
	"path/filepath"
	"time"
)

// The statements of the database that testdata/pipelines/following.sql reads.
const (
	// followedCopy precedes the first run. Its parameter is the time at which order 4 becomes overdue.
	followedCopy = `
CREATE TYPE status AS ENUM ('open', 'paid');
CREATE TABLE orders (
  id bigint PRIMARY KEY, customer text, status status, amount numeric(12,2), quantity integer, due timestamptz
) PARTITION BY RANGE (id);
CREATE TABLE early_orders PARTITION OF orders FOR VALUES FROM (1) TO (4);
CREATE TABLE other_orders PARTITION OF orders DEFAULT;
CREATE TABLE visits (customer text);
ALTER TABLE visits REPLICA IDENTITY FULL;
INSERT INTO orders VALUES
  (1, 'ann', 'open', 19.95, 1, '2020-01-01Z'), (2, 'bob', 'open', 5, 2, '2200-01-01Z'),
  (3, 'cem', 'paid', 7.50, 4, '2020-01-01Z'), (4, 'dee', 'open', 30, 5, '%s');
INSERT INTO visits VALUES ('ann'), ('ann'), ('bob'), ('cem');
`
	// followedStream precedes the second run. It adds the failing row.
	followedStream = `
INSERT INTO orders VALUES (5, 'ann', 'open', 0.05, 0, '2021-01-01Z');
UPDATE orders SET amount = 6 WHERE id = 2;
`
	// followedChanges precedes the run that resumes. It corrects the failing row, and changes every view.
	followedChanges = `
UPDATE orders SET quantity = 10, status = 'paid' WHERE id = 5;
UPDATE orders SET amount = 100, due = '2022-01-01Z' WHERE id = 2;
DELETE FROM orders WHERE id = 3;
DELETE FROM visits WHERE ctid = (SELECT min(ctid) FROM visits WHERE customer = 'ann');
`
	indexedRead = "sql SELECT customer, total FROM revenue ORDER BY total LIMIT 2"
)

// follow creates the database, and runs following.sql on its copy and on some changes. It returns the statements that
// the database has executed.
func (w *workspace) follow(due time.Time) string {
	const changes = "changes.sql"
	w.Program = "tridentd"
	w.Pipeline = "following.sql"
	w.Failing = map[string]string{"shares": "division by zero"}
	w.Rounds = [][]string{{databasePrefix + changes}}
	writeFile(w.t, filepath.Join(w.root, moreDir, changes), []byte(followedChanges))
	writeFile(w.t, w.path(w.Pipeline), readFile(w.t, pipelinesDir, w.Pipeline))

	copied := fmt.Sprintf(followedCopy, due.Format(time.RFC3339))
	useDatabase(w.t, []byte(copied))
	w.do(runLine)
	execPostgres(w.t, followedStream)
	w.do(runLine)
	return copied + followedStream
}
