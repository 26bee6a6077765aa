package debezium

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// changeAt decodes an event with the given members of its source.
func changeAt(t *testing.T, op, source string) Change {
	t.Helper()
	r := batch.Record{Value: []byte(`{"op":"` + op + `","after":{},"source":{` + source + `}}`)}
	e, err := NewDecoder(Options{}, []Column{{Name: "id", Kind: vec.Any}}, ReadJSON, new(vec.Arena)).Decode(&r)
	if err != nil {
		t.Fatal(err)
	}
	if back := ReadPosition(enc.NewReader(e.Position.Append(nil))); back != e.Position {
		t.Errorf("%+v is stored as %+v", e.Position, back)
	}
	return Change{e.Op, e.Position}
}

func TestOrderOfEachDatabase(t *testing.T) {
	const uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562"
	for _, tc := range []struct {
		name, first, second string
		ordered             bool
	}{
		{
			"PostgreSQL: commits, not LSNs", `"sequence":"[\"10\",\"104\"]","lsn":104,"txId":7,"ts_ms":5`,
			`"sequence":"[\"120\",\"40\"]","lsn":40,"txId":8,"ts_ms":5`, true,
		},
		{
			"PostgreSQL: one transaction", `"sequence":"[\"10\",\"40\"]","lsn":40,"txId":7,"ts_ms":5`,
			`"sequence":"[\"10\",\"50\"]","lsn":50,"txId":7,"ts_ms":5`, true,
		},
		{
			"PostgreSQL: a transaction that resumes with another previous commit",
			`"sequence":"[\"20\",\"40\"]","lsn":40,"txId":7,"ts_ms":5`,
			`"sequence":"[\"10\",\"50\"]","lsn":50,"txId":7,"ts_ms":5`, true,
		},
		{
			"PostgreSQL: the first transaction", `"sequence":"[null,\"40\"]","lsn":40,"ts_ms":5`,
			`"sequence":"[\"45\",\"50\"]","lsn":50,"ts_ms":5`, true,
		},
		{
			"MySQL: a statement that has waited", `"file":"bin.000009","pos":900,"ts_ms":9000`,
			`"file":"bin.000010","pos":4,"ts_ms":1000`, true,
		},
		{
			"MySQL: a failover", `"file":"a.000009","pos":900,"gtid":"` + uuid + `:99","ts_ms":1000`,
			`"file":"b.000002","pos":4,"gtid":"` + uuid + `:100","ts_ms":1000`, true,
		},
		{
			"MariaDB: a failover", `"file":"a.000009","pos":900,"gtid":"0-2-99","ts_ms":1000`,
			`"file":"b.000002","pos":4,"gtid":"0-1-100","ts_ms":1000`, true,
		},
		{
			"SQL Server", `"commit_lsn":"00000027:000007ff:00ff","ts_ms":5`,
			`"commit_lsn":"00000028:00000001:0001","ts_ms":5`, true,
		},
		{
			"SQL Server: one transaction", `"commit_lsn":"00000027:00000758:0005","change_lsn":"00000027:00000758:0002"`,
			`"commit_lsn":"00000027:00000758:0005","change_lsn":"00000027:00000758:0003"`, false,
		},
		{"Oracle: commits, not SCNs", `"scn":"90","commit_scn":"99","ts_ms":9`, `"scn":"80","commit_scn":"100","ts_ms":8`, true},
		{"Oracle: one transaction", `"commit_scn":"99","txId":"0a","txSeq":1`, `"commit_scn":"99","txId":"0a","txSeq":2`, true},
		{"Oracle: two with one SCN", `"commit_scn":"99","txId":"0a","txSeq":2`, `"commit_scn":"99","txId":"0b","txSeq":1`, false},
		{"MongoDB: cluster time", `"ts_ms":1000,"ord":9`, `"ts_ms":1000,"ord":10`, true},
		{"MongoDB: wall time", `"ts_ms":1000,"wallTime":1000,"ord":57`, `"ts_ms":1000,"wallTime":1000,"ord":1`, false},
	} {
		first, second := changeAt(t, "u", tc.first), changeAt(t, "u", tc.second)
		if Precedes(first.At, second.At, 0) != tc.ordered || Superseded(first, second, Behind, 0) != tc.ordered {
			t.Errorf("%s: the first precedes the second: want %v", tc.name, tc.ordered)
		}
		if Precedes(second.At, first.At, 0) || Superseded(second, first, Ahead, 0) || Superseded(second, second, Behind, 0) {
			t.Errorf("%s: the second passes for an earlier change", tc.name)
		}
	}
}

func committed(commit, time int64) Position { return Position{Commit: [2]int64{commit}, Time: time} }

func snapshotAt(commit, time int64) Position {
	return Position{Commit: [2]int64{commit}, Time: time, Snapshot: true}
}

func TestPrecedesAcrossLogs(t *testing.T) {
	for _, tc := range []struct {
		name     string
		p, q     Position
		logStart int64
		want     bool
	}{
		{"a snapshot whose clock is ahead", snapshotAt(1, longestWait), committed(2, 1), 0, true},
		{"a snapshot of a restored database", snapshotAt(1, 9*longestWait), committed(2, 1), 0, false},
		{"a truncate of a restored database", committed(1, 9*longestWait), snapshotAt(2, 1), 0, false},
		{"a log that no partition has reported", committed(1, 9*longestWait), committed(2, 1), 0, false},
		{"the old log comes first", committed(9, 1), committed(2, 5), 5, true},
		{"and the new one does not", committed(2, 5), committed(9, 1), 5, false},
		{"not even before it was noticed", committed(2, 4), committed(9, 1), 5, false},
		{"within the new log", committed(2, 7), committed(3, 6), 5, true},
	} {
		if got := Precedes(tc.p, tc.q, tc.logStart); got != tc.want {
			t.Errorf("%s: %v", tc.name, got)
		}
	}
}

// Positions that semantics version 2 has stored lack the commit.
func TestSupersededByABasicPosition(t *testing.T) {
	event := func(op Op, commit, lsn, time int64) Change {
		return Change{op, Position{Commit: [2]int64{commit}, LSN: lsn, Time: time}}
	}
	for _, tc := range []struct {
		name    string
		c       Change
		lastOp  Op
		ignored bool
	}{
		{"an earlier transaction", event(OpInsert, 10, 20, 4), OpDelete, true},
		{"an earlier transaction with a higher LSN", event(OpDelete, 10, 60, 4), OpUpdate, true},
		{"the same transaction", event(OpInsert, 10, 40, 5), OpDelete, true},
		{"the same, which another has overtaken", event(OpInsert, 70, 40, 5), OpUpdate, true},
		{"an insert that has waited for the delete", event(OpInsert, 70, 40, 5), OpDelete, false},
		{"a later transaction", event(OpUpdate, 70, 80, 5), OpUpdate, false},
		{"a new log", event(OpUpdate, 1, 2, 6), OpUpdate, false},
		{"a transaction that was open during the snapshot", event(OpUpdate, 10, 20, 4), OpSnapshot, false},
	} {
		if got := Superseded(tc.c, Change{tc.lastOp, Position{LSN: 50, Time: 5}}, Ahead, 0); got != tc.ignored {
			t.Errorf("%s: %v", tc.name, got)
		}
	}
}

func TestProgress(t *testing.T) {
	var g Progress
	for i, step := range []struct {
		at   Position
		want Arrival
	}{
		{snapshotAt(15, 500), Ahead},
		{committed(10, 105), Ahead}, // it was open during the snapshot
		{committed(20, 100), Ahead}, // it has waited for a lock
		{Position{LSN: 1, Time: 900}, Ahead},
		{committed(10, 105), Behind},
		{snapshotAt(15, 500), Behind},
		{snapshotAt(15, 600), Reread},
		{snapshotAt(15, 600), Reread},
		{committed(20, 100), Ahead},
		{committed(3, 106), NewLog},
		{committed(4, 106), Ahead},
		{committed(3, 106), Behind},
	} {
		var got Arrival
		g, got = ReadProgress(enc.NewReader(g.Append(nil))).Advance(step.at)
		if got != step.want {
			t.Errorf("step %d: %d, want %d", i, got, step.want)
		}
	}
	if got := g.LogStart(committed(1, 300), 200); got != 200 {
		t.Errorf("a second partition moves the log's start to %d", got)
	}
	if got := g.LogStart(committed(1, 300), 106); got != 300 {
		t.Errorf("a third log starts at %d", got)
	}
}
