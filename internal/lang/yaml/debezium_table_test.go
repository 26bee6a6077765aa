package yaml_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/debezium"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

const unavailable = "__debezium_unavailable_value"

type document struct {
	ID    int64  `json:"id"`
	Owner string `json:"owner"`
	Body  string `json:"body"` // large, so that an update that leaves it alone does not send it
}

// changeEvent is a record of Debezium, without a schema. Its position is also its commit time.
func changeEvent(op string, lsn, id int64, before, after any, header string) string {
	r := batch.Record{Key: fmt.Appendf(nil, `{"id":%d}`, id)}
	source := map[string]any{"lsn": lsn, "ts_ms": lsn}
	if op != "r" {
		source["sequence"] = fmt.Sprintf(`["%d","%[1]d"]`, lsn)
	}
	if op != "" {
		r.Value, _ = json.Marshal(map[string]any{
			"op": op, "before": before, "after": after, "source": source,
		})
	}
	if header != "" {
		r.Headers = []batch.Header{{Key: "__debezium." + header, Value: []byte("{}")}}
	}
	return enginetest.Record(r)
}

// logged is a record in a partition, and the number of the change that it belongs to.
type logged struct {
	partition, change int
	record            string
}

// database makes random changes to a table, and writes them as Debezium would.
type database struct {
	*rand.Rand
	partitions int
	rows       map[int64]document
	versions   []map[int64]document // after each change
	changes    [][]logged
}

func (d *database) log(id int64, record string) {
	n := len(d.changes) - 1
	d.changes[n] = append(d.changes[n], logged{int(id) % d.partitions, n, record})
}

func (d *database) change(snapshot bool) {
	d.changes = append(d.changes, nil)
	lsn, id, other := int64(len(d.changes)), d.Int64N(8), d.Int64N(8)
	row, exists := d.rows[id]
	_, taken := d.rows[other]
	remove := func(header string) {
		delete(d.rows, id)
		d.log(id, changeEvent("d", lsn, id, map[string]any{"id": id, "owner": "", "body": nil}, nil, header))
		d.log(id, changeEvent("", lsn, id, nil, nil, header))
	}
	write := func(op string, id int64, newBody bool, header string) {
		row.ID, row.Owner = id, fmt.Sprint("o", d.IntN(3))
		sent := row
		sent.Body = unavailable
		if newBody {
			row.Body = fmt.Sprint("body ", lsn)
			sent = row
		}
		d.rows[id] = row
		d.log(id, changeEvent(op, lsn, id, nil, sent, header))
	}
	switch n := d.IntN(20); {
	case snapshot:
		write("r", lsn, true, "")
	case n == 0:
		clear(d.rows)
		d.log(other, changeEvent("t", lsn, 0, nil, nil, ""))
	case !exists:
		write("c", id, true, "")
	case n < 4:
		remove("")
	case n < 12 && !taken:
		remove("newkey")
		write("c", other, false, "oldkey")
	default:
		write("u", id, n%3 == 0, "")
	}
	d.versions = append(d.versions, maps.Clone(d.rows))
}

// batches returns the log in random batches, with restarts of the connector and with partitions that lag. For a single
// partition, want has the table after each batch that ends between two changes; otherwise only that after the last.
func (d *database) batches(snapshot int) (in []enginetest.Input, want map[int]map[int64]document) {
	partitions := make([][]logged, d.partitions)
	for n := 0; n < len(d.changes); n++ {
		for _, l := range d.changes[n] {
			partitions[l.partition] = append(partitions[l.partition], l)
		}
		if n > snapshot && n < len(d.changes)-1 && d.IntN(15) == 0 {
			n = max(snapshot, n-d.IntN(12)) - 1
		}
	}
	want = map[int]map[int64]document{}
	newest := -1
	for slices.ContainsFunc(partitions, func(p []logged) bool { return len(p) > 0 }) {
		b := enginetest.Input{}
		for i, p := range partitions {
			n, name := min(len(p), d.IntN(3)*d.IntN(8)), fmt.Sprint("events/", i)
			for _, l := range p[:n] {
				b[name], newest = append(b[name], l.record), max(newest, l.change)
			}
			partitions[i] = p[n:]
			if d.partitions == 1 && n > 0 && n < len(p) && p[n].change != p[n-1].change {
				want[len(in)+1] = d.versions[newest]
			}
		}
		if len(b) > 0 {
			in = append(in, b)
		}
	}
	want[len(in)] = d.rows
	return in, want
}

const documentsYAML = `
pipeline: p
sources:
  events:
    kafka: {brokers: ["b:9092"], topics: [t]}
    decode: debezium
    types: {id: int, owner: string, body: string}
states:
  documents: {latest: {from: events, key: id}}
streams:
  owners: {from: documents, steps: [{group_by: [owner]}, {aggregate: {n: count()}}]}
`

func documentsGo() *engine.Pipeline { return documentsIn(debezium.JSON[document]()) }

func documentsIn(format debezium.Format[document]) *engine.Pipeline {
	p := engine.New("p")
	events := engine.From(p, "events", file.Paths("events.jsonl"), format)
	documents := engine.Capture(events, "documents", func(d document) int64 { return d.ID }, "id")
	byOwner := engine.GroupRows(engine.FromTable(documents), func(d document) string { return d.Owner }, "owner")
	engine.AggregateRows(byOwner, "owners", engine.Count[document]("n"))
	return p
}

// frontEnd builds the pipeline of documents, and reads its table.
type frontEnd struct {
	build func() *engine.Pipeline
	read  func(*enginetest.Result) map[int64]document
}

func frontEnds(t *testing.T) map[string]frontEnd {
	return map[string]frontEnd{
		"go": {documentsGo, func(r *enginetest.Result) map[int64]document {
			return enginetest.State[int64, document](r, "documents")
		}},
		"yaml": {parsed(t, documentsYAML), func(r *enginetest.Result) map[int64]document {
			rows := map[int64]document{}
			for id, row := range enginetest.State[int64, struct{ Body, Owner string }](r, "documents") {
				rows[id] = document{id, row.Owner, row.Body}
			}
			return rows
		}},
	}
}

func TestTableFollowsChangeEvents(t *testing.T) {
	seeds := uint64(12)
	if testenv.Full() {
		seeds = 300
	} else if testing.Short() {
		seeds = 3
	}
	for name, f := range frontEnds(t) {
		for seed := range seeds {
			t.Run(fmt.Sprint(name, seed), func(t *testing.T) {
				const snapshot = 3
				d := &database{Rand: rand.New(rand.NewPCG(seed, 0)), partitions: 1 + int(seed%3), rows: map[int64]document{}}
				for n := range 60 {
					d.change(n < snapshot)
				}
				in, want := d.batches(snapshot)
				res := enginetest.Run(t, f.build(), in...)
				for txid, rows := range want {
					at := res.At(batch.Txid(txid))
					got, owners := f.read(at), map[string]int64{}
					if !maps.Equal(got, rows) {
						t.Fatalf("txid %d of %d: the table is\n%v, want\n%v", txid, len(in), got, rows)
					}
					for _, row := range rows {
						owners[row.Owner]++
					}
					if got := enginetest.State[string, int64](at, "owners"); !maps.Equal(got, owners) {
						t.Fatalf("txid %d: owners %v, want %v", txid, got, owners)
					}
				}
			})
		}
	}
}

func TestTableOfChangeEventsRunsOnSlots(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	d := &database{Rand: rand.New(rand.NewPCG(2, 0)), partitions: 3, rows: map[int64]document{}}
	for n := range 80 {
		d.change(n < 3)
	}
	in, _ := d.batches(3)
	in = append(in, nil) // a day later
	for _, text := range []string{documentsYAML, strings.Replace(documentsYAML, "key: id", `key: id, remove: owner == "o1"`, 1)} {
		pl, err := parsed(t, text)().Plan()
		check(err)
		steps := stepsOf(t, pl, in)
		steps[len(steps)-1].Clock = enginetest.Clock.Add(26 * time.Hour)
		script, err := scripted.NewScript(pl, "slots", nil, steps)
		check(err)
		db, err := scripted.OpenMemory(t.Context(), pl)
		check(err)
		c := scripted.Circumstances{Procs: 2, Pending: 3}
		check(script.Input().Run(t.Context(), pl, db, c))
		diff, err := script.Input().OnSlots(t.Context(), pl, db, 3, c)
		check(errors.Join(err, db.Close()))
		if diff != "" {
			t.Error(diff)
		}
	}
}

func TestChangeEventCases(t *testing.T) {
	doc := func(id int64, body string) document { return document{id, "o", body} }
	set := func(op string, lsn, id int64, body string) string {
		return changeEvent(op, lsn, id, nil, doc(id, body), "")
	}
	at := func(op string, source string, body string) string {
		return fmt.Sprintf(`{"op":%q,"after":{"id":1,"owner":"o","body":%q},"source":%s}`, op, body, source)
	}
	in := func(table, op string, lsn, id int) string {
		return fmt.Sprintf(`{"op":%q,"after":{"id":%d,"owner":"o","body":%q},`+
			`"source":{"lsn":%d,"schema":"s","table":%[3]q}}`, op, id, table, lsn)
	}
	binlog := func(op string, file, pos int) string {
		return at(op, fmt.Sprintf(`{"ts_ms":1000,"file":"bin.%06d","pos":%d}`, file, pos), "a")
	}
	tomorrow := enginetest.Clock.Add(26 * time.Hour)
	for name, tc := range map[string]struct {
		in   []enginetest.Input
		want string // the bodies by ID, or the error
	}{
		"a tombstone whose delete has been compacted away": {
			[]enginetest.Input{{"events": {set("c", 1, 1, "a"), set("c", 2, 2, "b"), changeEvent("", 0, 1, nil, nil, "")}}},
			"map[2:b]",
		},
		"a delete without an image": {
			[]enginetest.Input{{"events": {set("c", 1, 1, "a"), changeEvent("d", 2, 1, nil, nil, "")}}}, "map[]",
		},
		"an update that changes the key": {
			[]enginetest.Input{{"events": {set("c", 1, 1, "a"), changeEvent("u", 2, 0, doc(1, "a"), doc(2, unavailable), "")}}},
			"map[2:a]",
		},
		"a transaction that was open during the snapshot": {
			[]enginetest.Input{{"events": {set("r", 9, 1, "a"), set("u", 8, 1, "b")}}}, "map[1:b]",
		},
		"a restored database whose log starts again": {
			[]enginetest.Input{{"events": {at("c", `{"lsn":90,"ts_ms":1}`, "a"), at("u", `{"lsn":7,"ts_ms":2}`, "b")}}},
			"map[1:b]",
		},
		"a clock that steps back, in a database without LSNs": {
			[]enginetest.Input{{"events": {at("c", `{"ts_ms":2}`, "a"), at("u", `{"ts_ms":1}`, "b")}}}, "map[1:b]",
		},
		"a truncate that arrives after a later insert of the same second": {
			[]enginetest.Input{{"events": {binlog("c", 1, 300), binlog("t", 1, 200)}}}, "map[1:a]",
		},
		"or after one in the next binlog file": {
			[]enginetest.Input{{"events": {binlog("c", 2, 4)}}, {"events": {binlog("t", 1, 200)}}}, "map[1:a]",
		},
		"an insert that arrives after a later truncate of the same second": {
			[]enginetest.Input{{"events": {binlog("t", 1, 300)}}, {"events": {binlog("c", 1, 200)}}}, "map[]",
		},
		"a truncate of one of two tables": {
			[]enginetest.Input{
				{"events": {in("a", "c", 1, 1), in("b", "c", 2, 2)}},
				{"events": {in("a", "t", 5, 0)}},
				{"events": {in("a", "c", 3, 3), in("b", "c", 4, 4)}},
			},
			"map[2:b 4:b]",
		},
		"a deleted key is remembered": {
			[]enginetest.Input{{"events": {changeEvent("d", 2, 1, nil, nil, "")}}, {"events": {set("c", 1, 1, "a")}}}, "map[]",
		},
		"but not indefinitely": {
			[]enginetest.Input{
				{"events": {changeEvent("d", 2, 1, nil, nil, "")}},
				enginetest.Input{}.At(tomorrow),
				{"events": {set("c", 1, 1, "a")}},
			},
			"map[1:a]",
		},
		"an unchanged value of an unknown row": {
			[]enginetest.Input{{"events": {set("u", 1, 1, unavailable)}}}, "lacks the unchanged value of body",
		},
		"a key change whose delete never comes": {
			[]enginetest.Input{
				{"events": {changeEvent("c", 1, 1, nil, doc(1, unavailable), "oldkey")}}, enginetest.Input{}.At(tomorrow),
			},
			"lacks the unchanged value of body",
		},
		"a flattened event": {[]enginetest.Input{{"events": {`{"id":1}`}}}, "not a Debezium change event"},
		"a logical message": {[]enginetest.Input{{"events": {`{"op":"m"}`}}}, `op "m" is not a change of a table`},
		"a missing image":   {[]enginetest.Input{{"events": {`{"op":"u"}`}}}, "after is not an object"},
	} {
		for front, f := range frontEnds(t) {
			if got := f.bodies(t, tc.in...); !strings.Contains(got, tc.want) {
				t.Errorf("%s in %s: %s, want %s", name, front, got, tc.want)
			}
		}
	}
}

func TestRejectedChangeEventLetsLaterOnesContinue(t *testing.T) {
	res := enginetest.Run(t, parsed(t, documentsYAML+"on_bad_record: skip\n")(),
		enginetest.Input{"events": {
			changeEvent("c", 1, 1, nil, document{1, "ann", unavailable}, "oldkey"),
			changeEvent("u", 2, 1, nil, document{1, "bob", "b"}, ""),
		}},
		enginetest.Input{}.At(enginetest.Clock.Add(26*time.Hour)))
	if got := enginetest.State[string, int64](res, "owners"); !maps.Equal(got, map[string]int64{"bob": 1}) {
		t.Errorf("owners %v", got)
	}
	if got := res.Rejected(); len(got) != 1 || got[0].Step != "latest documents" {
		t.Errorf("rejected %+v", got)
	}
}
