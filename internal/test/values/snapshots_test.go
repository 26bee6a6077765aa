package values

import (
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

// snapshotRow returns a row of a snapshot of PostgreSQL, whose amount is its ID.
func snapshotRow(id, lsn int, mark string) string {
	return fmt.Sprintf(`{"op":"r","after":{"id":%d,"amount":%[1]d},"source":{"name":"shop","table":"orders",`+
		`"snapshot":%q,"sequence":"[null,\"%d\"]","lsn":%[3]d,"ts_ms":%[3]d}}`, id, mark, lsn)
}

// The test follows the remedies.
func TestANewSnapshotLacksARow(t *testing.T) {
	for _, c := range []struct{ key, snapshots, want string }{
		{"PRIMARY KEY", "whole", "5"}, {"PRIMARY KEY", "partial", "7"}, {"", "whole", "5"},
	} {
		t.Run(c.key+" "+c.snapshots, func(t *testing.T) {
			t.Parallel()
			p := newProject(t)
			source := newEvents(p, "plain")
			columns := "id int " + c.key + ", amount int"
			source.add(snapshotRow(1, 10, "first"), snapshotRow(2, 10, "true"), snapshotRow(4, 10, "last"))
			p.run(0, summing(columns, source.options, "amount"))

			source.add(snapshotRow(1, 90, "first"), snapshotRow(4, 90, "last"))
			option := "snapshots = '" + c.snapshots + "'"
			expectText(t, p.run(exitStopped, summing(columns, source.options, "amount")), option, string(batch.CodeChangesMissed))
			expectText(t, p.exits(0, "query", "v", "--format", "csv"), "sum\n7\n")
			p.run(0, summing(columns, source.options+", "+option, "amount"))
			expectText(t, p.exits(0, "query", "v", "--format", "csv"), "sum\n"+c.want+"\n")
			p.exits(0, "replay", "--verify")
		})
	}
}
