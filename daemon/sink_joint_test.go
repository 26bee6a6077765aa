package daemon_test

import "testing"

// Each record is a deletion for one sink and a row for the other.
const ticketsByStatus = `pipeline: tickets
batch: {retries: {attempts: 1}}
sources: {in: {file: {paths: ["in*.jsonl"]}, decode: json, types: {id: int, open: bool}}}
sinks:
  closed: {from: in, sqlite: {path: out.db, table: tickets, columns: [id, open], key: id, delete_if: open, create_table: true}}
  open: {from: in, sqlite: {path: out.db, table: tickets, columns: [id, open], key: id, delete_if: open == false}}
`

func TestRowsMoveBetweenSinksOfOneFile(t *testing.T) {
	t.Parallel()
	const all = "SELECT id || ':' || open FROM tickets ORDER BY id"
	j := newJob(t, nil, ticketsByStatus)
	j.put("in1.jsonl", lines(`{"id":1,"open":true}`, `{"id":2,"open":false}`, `{"id":1,"open":false}`, `{"id":2,"open":true}`))
	j.run(0)
	j.outDBHas(all, "1:0", "2:1")

	fails := func() {
		t.Helper()
		if code, _, log := j.command(j.runArgs("--until", "caught-up")...); code == 0 {
			t.Fatalf("the batch has committed:\n%s", log)
		}
	}
	j.outDBHas(`CREATE TRIGGER fails BEFORE UPDATE OF txid ON tridentd_sinks WHEN NEW.sink = 'open'
		BEGIN SELECT RAISE(ABORT, 'no'); END`)
	j.put("in2.jsonl", lines(`{"id":2,"open":false}`, `{"id":3,"open":true}`))
	fails()
	j.outDBHas(all, "1:0", "2:1")

	// With another spelling of the path, each sink has its own transaction, and the batch is left half delivered.
	j.replace("open: {from: in, sqlite: {path: out.db", "open: {from: in, sqlite: {path: "+j.dir+"/./out.db")
	fails()
	j.outDBHas(all, "1:0", "2:0")
	j.outDBHas("DROP TRIGGER fails")
	j.replace(j.dir+"/./", "")
	j.run(0)
	j.outDBHas(all, "1:0", "2:0", "3:1")
}
