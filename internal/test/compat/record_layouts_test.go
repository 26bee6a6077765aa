//go:build record

package compat

import (
	"path/filepath"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// definition returns what the store keeps of its pipeline.
func (r *recorder) definition() (d plan.Definition) {
	r.inspect(func(db *pebblestate.DB, _ *pebblestate.Snapshot, _ []state.Schema) {
		stored, _, err := db.Plan(r.t.Context())
		check(r.t, err)
		d, err = definition.Decode(stored.Definition)
		check(r.t, err)
	})
	return d
}

// resumeWith adds a round in which an input grows.
func (r *recorder) resumeWith(input, content string) {
	writeFile(r.t, filepath.Join(r.root, moreDir, filepath.Base(input)), []byte(content))
	r.Rounds = append(r.Rounds, []string{input})
}

// layered runs a pipeline with layers and a shared join index. One join is then removed, so that the rows of the index
// have a retired bit.
func (r *recorder) layered() {
	const removed = "CREATE MATERIALIZED VIEW cheap AS SELECT id, fee FROM items JOIN shops USING (shop) WHERE price < 300;\n"
	r.start("tridentd", "layered.sql", items, shops)
	r.grow(r.Pipeline, []byte(removed))
	r.do(runLine)
	r.edit(r.Pipeline, removed, "")
	r.grow(items, generate(1)[items])
	r.do(runLine)
	r.also("sql SELECT id FROM listed LIMIT 20")

	d := r.definition()
	if len(d.Layers) < 2 {
		r.t.Errorf("the store has %d layers, want several", len(d.Layers))
	}
	i := slices.IndexFunc(d.JoinIndexes, func(x plan.JoinIndex) bool { return len(x.Joins()) == 2 && x.Retired != 0 })
	if i < 0 {
		r.t.Fatalf("no index has two joins and a retired one: %+v", d.JoinIndexes)
	}
	r.require("a row", d.JoinIndexes[i].State, "", anyRow)
	r.require("a row", "listed", "(sorted)", anyRow)
}

// heldSink leaves a sink that is held, with an update, a deletion and an insertion waiting in the store. Resuming only
// corrects the failing row, so those changes must come from the store.
func (r *recorder) heldSink() {
	const (
		orders  = "in/orders.jsonl"
		sink    = "sqlite shares"
		written = `{"id":1,"quantity":1}
{"id":2,"quantity":2}
{"id":3,"quantity":4}
`
		waiting = `{"id":4,"quantity":0}
{"id":1,"quantity":5}
{"id":2,"gone":true}
{"id":5,"quantity":10}
`
	)
	r.start("tridentd", "held.sql")
	r.execSQLite("CREATE TABLE shares (id INTEGER NOT NULL PRIMARY KEY, percent INTEGER)")
	r.grow(orders, []byte(written))
	r.do(runLine)
	before := r.read(sink)
	r.grow(orders, []byte(waiting))
	r.exits(4, runLine)
	r.resumeWith(orders, `{"id":4,"quantity":20}`+"\n")
	r.also(sink)
	r.allChange = true

	if d := difference(r.read(sink), before, nil); d != "" {
		r.t.Errorf("the held sink has changed: %s", d)
	}
	r.inspect(func(db *pebblestate.DB, _ *pebblestate.Snapshot, _ []state.Schema) {
		stored, err := db.Store().Load(r.t.Context())
		check(r.t, err)
		var held []string
		for entry, err := range db.Store().Entries(r.t.Context(), 1, stored.Txid+1) {
			check(r.t, err)
			held = entry.HeldSinks
		}
		if !slices.Equal(held, []string{"shares"}) {
			r.t.Errorf("the last batch holds the sinks %q, want shares", held)
		}
	})
}

// ownSource runs the example of a source that is built on package polled.
func (r *recorder) ownSource() {
	r.Program = "ownsource"
	r.Pipeline = "words"
	r.grow("spool/0", []byte("to be or not to be"))
	r.do(runLine)
	r.resumeWith("spool/1", "let it be")
	r.allChange = true
}
