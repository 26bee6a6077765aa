package quiet

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestDeletedFilesStayIdleWithoutBeingListed(t *testing.T) {
	j := e2e.SQLJob(t, `
CREATE TABLE orders (id int, at timestamptz) WITH (connector = 'file', paths = '*.jsonl', format = 'json', event_time = 'at', lateness = '0s', idle = '1h');
CREATE MATERIALIZED VIEW hours AS SELECT window_start, count(*) AS n FROM orders, tumble(at, interval '1 hour') GROUP BY window_start;
`)
	upload := func(id, hour int) string {
		name := fmt.Sprintf("upload%d.jsonl", id)
		j.Put(name, fmt.Sprintf(`{"id":%d,"at":"2026-03-02T%02d:00:00Z"}`+"\n", id, hour))
		return filepath.Join(j.Dir, name)
	}
	var paths []string
	for id := range 100 {
		paths = append(paths, upload(id, 9))
	}
	j.Run(0)
	j.Removes(paths...)
	upload(100, 11)
	upload(101, 12)
	j.Run(0)

	ledger := j.Ledger()
	last := ledger[len(ledger)-1]
	if len(last.Idle) > 0 || len(last.Active) != 3 || last.Watermarks[0].Time.Hour() != 11 {
		t.Errorf("idle %v, active %v, watermarks %v", last.Idle, last.Active, last.Watermarks)
	}
	for id := range 100 { // a replay needs them
		upload(id, 9)
	}
	if code, said := j.Verify(); code != 0 {
		t.Errorf("replay --verify: exit %d\n%s", code, said)
	}
}

func TestAStartWarnsOnlyOfDeletedFilesWithUnreadRecords(t *testing.T) {
	const warning = "is not listed any more"
	j := e2e.SQLJob(t, `
SET batch.max_records = 1;
CREATE TABLE orders (id int) WITH (connector = 'file', paths = '*.json*', format = 'json');
CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n, sum(id) AS ids FROM orders;
`)
	read := map[string]string{
		"lines.jsonl":   `{"id":1}` + "\n" + `{"id":2}` + "\n\n",
		"unended.jsonl": `{"id":1}` + "\n" + `{"id":2}`,
		"array.json":    `[{"id":1}, {"id":2}]` + "\n",
	}
	for name, content := range read {
		j.Put(name, content)
	}
	j.Run(0)
	for name := range read {
		j.Removes(filepath.Join(j.Dir, name))
	}
	j.Put("next.jsonl", `{"id":3}`+"\n")
	j.Lacks(j.Run(0), warning)

	j.Put("stopped.jsonl", `{"id":4}`+"\n"+`{"id":"bad"}`+"\n")
	j.Run(4)
	j.Removes(filepath.Join(j.Dir, "stopped.jsonl"))
	j.Tells(j.Run(0), warning, "topic=stopped.jsonl")
}
