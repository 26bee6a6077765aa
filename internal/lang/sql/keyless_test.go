package sql

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/operate/scripted"
)

const keylessFile = `
CREATE TABLE tags (post int, tag text) WITH (connector = 'file', paths = 't', format = 'debezium', snapshots = 'whole');
CREATE MATERIALIZED VIEW uses AS SELECT coalesce(tag, 'null') AS tag, count(*) AS n FROM tags GROUP BY 1;`

func pipelineOf(t *testing.T, text string) *engine.Pipeline {
	t.Helper()
	p, err := Parse("p.sql", []byte(text), pipeline.Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	return engine.Wrap(pl)
}

// usesAfter returns the rows of the view uses as text, or the error.
func usesAfter(t *testing.T, in ...enginetest.Input) string {
	t.Helper()
	return usesIn(t, keylessFile, in...)
}

// usesIn is usesAfter for a variant of keylessFile.
func usesIn(t *testing.T, file string, in ...enginetest.Input) string {
	t.Helper()
	r, err := enginetest.Try(t, pipelineOf(t, file), in...)
	if err != nil {
		return err.Error()
	}
	uses := map[string]int64{}
	for tag, row := range enginetest.State[string, struct{ N int64 }](r, "uses") {
		uses[tag] = row.N
	}
	return fmt.Sprint(uses)
}

// change returns an event of PostgreSQL. Each transaction has a hundred LSNs, and an empty tag is an absent row.
func change(op, before, after string, lsn int) string {
	row := func(tag string) string {
		switch tag {
		case "":
			return "null"
		case "null":
			return `{"post":1,"tag":null}`
		}
		return fmt.Sprintf(`{"post":1,"tag":%q}`, tag)
	}
	sequence := fmt.Sprintf(`\"%d\"`, lsn-lsn%100)
	if op == "r" {
		sequence = "null"
	}
	return fmt.Sprintf(`{"op":%q,"before":%s,"after":%s,"source":{"connector":"postgresql","schema":"public","table":"tags",`+
		`"sequence":"[%s,\"%d\"]","lsn":%[5]d,"txId":%d,"ts_ms":%[6]d}}`, op, row(before), row(after), sequence, lsn, lsn/100)
}

func TestTableWithoutKey(t *testing.T) {
	insert := func(tag string, lsn int) string { return change("c", "", tag, lsn) }
	remove := func(tag string, lsn int) string { return change("d", tag, "", lsn) }
	read := func(tag string, lsn int) string { return change("r", "", tag, lsn) }
	copied := []string{insert("a", 101), insert("a", 201), insert("b", 201), insert("a", 201)}
	for name, tc := range map[string]struct {
		events []string
		want   string
	}{
		"a delete removes one copy":     {[]string{insert("a", 101), insert("a", 102), remove("a", 201)}, "map[a:1]"},
		"null is a value":               {[]string{insert("null", 101), change("u", "null", "b", 201)}, "map[b:1]"},
		"the rows of a COPY":            {copied, "map[a:3 b:1]"},
		"and their repetition":          {slices.Concat(copied, copied), "map[a:3 b:1]"},
		"after an interruption":         {slices.Concat(copied[:3], copied), "map[a:3 b:1]"},
		"the last delete is repeated":   {append(copied[:2:2], remove("a", 301), remove("a", 301)), "map[a:1]"},
		"a snapshot that starts again":  {[]string{read("a", 150), read("a", 250), read("a", 250), read("b", 250)}, "map[a:2 b:1]"},
		"a snapshot after changes":      {append(copied[:2:2], read("a", 350), insert("a", 401)), "map[a:2]"},
		"a row that a snapshot lacks":   {append(copied[:3:3], read("a", 350)), "map[a:1]"},
		"a delete of an unknown row":    {[]string{remove("a", 101), insert("a", 201)}, "no row like the old row"},
		"an update without its old row": {[]string{insert("a", 101), change("u", "", "b", 201)}, "REPLICA IDENTITY FULL"},
		"a delete with only a key":      {[]string{insert("a", 101), remove("null", 201)}, "REPLICA IDENTITY FULL"},
		"an unchanged large value": {
			[]string{insert("a", 101), strings.Replace(change("u", "a", "__debezium_unavailable_value", 201), `1,"tag":"_`, `2,"tag":"_`, 1)},
			"map[a:1]",
		},
		"events without positions": {
			[]string{`{"op":"c","after":{"tag":"a"}}`, `{"op":"t"}`, `{"op":"c","after":{"tag":"b"}}`, `{"op":"c","after":{"tag":"b"}}`},
			"map[b:2]",
		},
	} {
		var single []enginetest.Input
		for _, e := range tc.events {
			single = append(single, enginetest.Input{"tags": {e}})
		}
		later := enginetest.Input{}.At(enginetest.Clock.Add(48 * time.Hour))
		for _, in := range [][]enginetest.Input{{{"tags": tc.events}}, append(single, later)} {
			if got := usesAfter(t, in...); !strings.Contains(got, tc.want) {
				t.Errorf("%s, in %d batches: %s, want %s", name, len(in), got, tc.want)
			}
		}
	}
}

func TestTableWithoutKeyOrdersSnapshotsAndChanges(t *testing.T) {
	at := func(ms int, event string) string {
		return fmt.Sprintf(`%s"ts_ms":%d}}`, event[:strings.Index(event, `"ts_ms"`)], ms)
	}
	insert := func(lsn int) string { return change("c", "", "a", lsn) }
	read := func(lsn int) string { return change("r", "", "a", lsn) }
	binlog := func(op string, pos int) string {
		return fmt.Sprintf(`{"op":%q,"after":{"tag":"a"},"source":{"file":"bin.000001","pos":%d,"ts_ms":%[2]d}}`, op, pos)
	}
	row := func(n, pos int) string {
		return strings.Replace(binlog("c", pos), `"pos"`, fmt.Sprintf(`"row":%d,"pos"`, n), 1)
	}
	marked := func(mark string) string { return strings.Replace(read(150), `"lsn"`, `"snapshot":"`+mark+`","lsn"`, 1) }
	first := strings.Replace(insert(290), `[\"200\"`, "[null", 1) // has no commit position
	second := strings.ReplaceAll(insert(301), "301", "280")       // has begun before it
	for name, tc := range map[string]struct {
		events []string
		want   string
	}{
		"a snapshot of a restored database":       {[]string{insert(501), insert(601), at(9, read(150))}, "map[a:1]"},
		"a repeated snapshot":                     {[]string{read(150), insert(201), read(150), insert(201)}, "map[a:2]"},
		"a snapshot starts again at its LSN":      {[]string{marked("first"), marked("true"), marked("first"), marked("last")}, "map[a:2]"},
		"two snapshots of one row":                {[]string{marked("last"), marked("last")}, "map[a:1]"},
		"a part of a snapshot is repeated":        {[]string{marked("first"), marked("last"), marked("true")}, "from its middle"},
		"a snapshot has seen a later event":       {[]string{read(350), insert(201), insert(401)}, "map[a:2]"},
		"the same in a binlog":                    {[]string{binlog("r", 30), binlog("c", 20), binlog("c", 30)}, "map[a:2]"},
		"a transaction spans a snapshot":          {[]string{read(350), at(4, insert(301))}, "map[a:2]"},
		"a repeated first transaction":            {[]string{first, second, first, second}, "map[a:2]"},
		"a binlog is repeated from its last rows": {[]string{row(0, 20), row(1, 20), row(1, 20), row(2, 20), row(0, 20)}, "map[a:3]"},
		"one row of a binlog has two values":      {[]string{row(0, 20), strings.Replace(row(0, 20), `"a"`, `"b"`, 1)}, "other values"},
	} {
		var single []enginetest.Input
		for _, e := range tc.events {
			single = append(single, enginetest.Input{"tags": {e}})
		}
		if got := usesAfter(t, single...); !strings.Contains(got, tc.want) {
			t.Errorf("%s: %s, want %s", name, got, tc.want)
		}
	}
}

func TestTableWithoutKeyNeedsOnePartition(t *testing.T) {
	in := enginetest.Input{"tags/1": {change("c", "", "a", 101)}}
	if got := usesAfter(t, in, in); got != "map[a:2]" { // as in a COPY
		t.Errorf("one partition: %s", got)
	}
	if got := usesAfter(t, in, enginetest.Input{"tags/0": in["tags/1"]}); !strings.Contains(got, "another partition") {
		t.Errorf("two partitions: %s", got)
	}
}

// keylessLog is the log of a database table with random changes.
type keylessLog struct {
	rows   map[string]int64
	events []string
}

func (l *keylessLog) add(op, before, after string, lsn int) {
	l.events = append(l.events, change(op, before, after, lsn))
	l.rows[before]--
	l.rows[after]++
	maps.DeleteFunc(l.rows, func(tag string, n int64) bool { return tag == "" || n == 0 || op == "t" })
}

// newKeylessLog draws a snapshot and some transactions.
func newKeylessLog(rng *rand.Rand, transactions int) *keylessLog {
	l := &keylessLog{rows: map[string]int64{}}
	draw := func() string { return []string{"a", "b", "c", "null"}[rng.IntN(4)] }
	for range rng.IntN(8) {
		l.add("r", "", draw(), 150)
	}
	for lsn := 201; lsn < 200+100*transactions; lsn += []int{1, 100}[rng.IntN(2)] {
		switch tag, kind := draw(), rng.IntN(20); {
		case kind == 0:
			l.add("t", "", "", lsn)
		case kind < 7 || l.rows[tag] == 0:
			l.add("c", "", tag, lsn)
			l.add("c", "", draw(), lsn)
		case kind < 15:
			l.add("d", tag, "", lsn)
		default:
			l.add("u", tag, draw(), lsn)
		}
	}
	return l
}

func TestTableWithoutKeyFollowsItsDatabase(t *testing.T) {
	for seed := range uint64(24) {
		rng := rand.New(rand.NewPCG(seed, 0))
		l := newKeylessLog(rng, 30)
		stop := 20 + rng.IntN(len(l.events)-20)
		var batches []enginetest.Input
		for events := range slices.Chunk(slices.Concat(l.events[:stop], l.events[10+rng.IntN(7):]), 1+rng.IntN(30)) {
			batches = append(batches, enginetest.Input{"tags": events})
		}
		if got, want := usesAfter(t, batches...), fmt.Sprint(l.rows); got != want {
			t.Errorf("seed %d: %s, want %s", seed, got, want)
		}
	}
}

func TestTableWithoutKeyRunsOnSlots(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	pl, err := pipelineOf(t, keylessFile).Plan()
	check(err)
	rng := rand.New(rand.NewPCG(1, 0))
	var steps []scripted.Step
	for events := range slices.Chunk(newKeylessLog(rng, 30).events, 12) {
		step := scripted.Step{Records: map[batch.Partition][]batch.Record{}}
		for _, e := range events {
			p := batch.Partition{Source: "tags", Topic: "tags"}
			step.Records[p] = append(step.Records[p], batch.Record{Value: []byte(e)})
		}
		steps = append(steps, step)
	}
	script, err := scripted.NewScript(pl, "slots", nil, append(steps, scripted.Step{Clock: enginetest.Clock.Add(26 * time.Hour)}))
	check(err)
	db, err := scripted.OpenMemory(t.Context(), pl)
	check(err)
	c := scripted.Circumstances{Procs: 2, Pending: 3}
	check(script.Input().Run(t.Context(), pl, db, c))
	c.Spill = 1
	diff, err := script.Input().OnSlots(t.Context(), pl, db, 3, c)
	check(errors.Join(err, db.Close()))
	if diff != "" {
		t.Error(diff)
	}
}

func TestTableWithoutKeyOnTwoServers(t *testing.T) {
	on := func(server, op, tag string, lsn int) string {
		return strings.Replace(change(op, "", tag, lsn), `"source":{`, `"source":{"name":"`+server+`",`, 1)
	}
	east := []string{on("east", "r", "a", 950), on("east", "c", "b", 1001)}
	west := []string{on("west", "r", "a", 150), on("west", "t", "", 201), on("west", "c", "b", 301)}
	shards := strings.Replace(keylessFile, "'debezium'", "'debezium', one_server = false", 1)
	if got := usesIn(t, shards, enginetest.Input{"tags/0": east, "tags/1": west}); got != "map[a:1 b:2]" {
		t.Errorf("two servers: %s", got)
	}
	// Earlier releases have stored rows as if their events had no name.
	unnamed := enginetest.Input{"tags": {change("c", "", "a", 101), change("c", "", "a", 102)}}
	repeated := enginetest.Input{"tags": {on("west", "c", "a", 101), on("west", "c", "a", 102), on("west", "c", "a", 103)}}
	if got := usesAfter(t, unnamed, repeated); got != "map[a:3]" {
		t.Errorf("a repetition of a row without a server: %s", got)
	}
	if got := usesAfter(t, unnamed, repeated, enginetest.Input{"tags": west[1:]}); got != "map[b:1]" {
		t.Errorf("a truncate of rows with and without a server: %s", got)
	}
}
