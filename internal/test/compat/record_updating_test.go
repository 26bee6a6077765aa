//go:build record

package compat

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// relational runs a pipeline with every operator of SQL.
func (r *recorder) relational() {
	r.runShop("tridentd", "relational.sql")
	r.also("files out/large")
	r.requireIndexes("groups", "join", "over", "top")
}

// runShop runs a pipeline on the items, shops, rates and sales. The files arrive one by one, so that the sales find the
// stored history and do not outrun the items.
func (r *recorder) runShop(program, pipeline string) {
	files := []string{items, shops, rates, sales}
	r.start(program, pipeline, files...)
	for _, file := range files {
		writeFile(r.t, r.path(file), nil)
	}
	for _, file := range files {
		r.grow(file, generate(0)[file])
		r.do(runLine)
	}
	r.also("sqlite board")
	r.allChange = true
}

func (r *recorder) capture(program, pipeline string) {
	r.start(program, pipeline, captured)
	r.do(runLine)
	r.allChange = true
	r.require("the position of a row", "items", ".positions", anyRow)
}

// requireIndexes checks that each of the named operators has rows in its index state.
func (r *recorder) requireIndexes(operators ...string) {
	for _, name := range operators {
		r.require("a row", name, ".index", anyRow)
	}
}

func anyRow(pebblestate.Row) bool { return true }

// require checks that a state whose name has the part and the suffix holds a row with a layout.
func (r *recorder) require(layout, part, suffix string, has func(pebblestate.Row) bool) {
	r.inspect(func(_ *pebblestate.DB, snapshot *pebblestate.Snapshot, schemas []state.Schema) {
		for _, s := range schemas {
			if strings.Contains(s.Name, part) && strings.HasSuffix(s.Name, suffix) && r.holds(snapshot, s.Name, has) {
				r.t.Logf("%s has %s", s.Name, layout)
				return
			}
		}
		r.t.Errorf("no state like %s*%s has %s", part, suffix, layout)
	})
}

// holds reports whether a state has a row that passes the test.
func (r *recorder) holds(snapshot *pebblestate.Snapshot, name string, has func(pebblestate.Row) bool) bool {
	for row, err := range snapshot.Scan(r.t.Context(), name, nil, nil) {
		check(r.t, err)
		if has(row) {
			return true
		}
	}
	return false
}

func (r *recorder) halfDelivered() {
	r.start("tridentd", "board.sql", items)
	r.do(runLine)
	r.leaveHalfDelivered(items, generate(1)[items], "board")
}

// leaveHalfDelivered leaves a recorded batch that the sink audit has received and a table in SQLite has not, as after a
// crash between their commits.
func (r *recorder) leaveHalfDelivered(file string, content []byte, table string) {
	r.leaveRecorded(file, content, table)

	before, saved := len(r.read("files out/audit")), r.t.TempDir()
	check(r.t, os.CopyFS(saved, os.DirFS(r.path())))
	r.do(runLine)
	check(r.t, os.RemoveAll(filepath.Join(saved, "out")))
	check(r.t, os.Rename(r.path("out"), filepath.Join(saved, "out")))
	check(r.t, os.RemoveAll(r.path()))
	check(r.t, os.Rename(saved, r.path()))

	if len(r.read("files out/audit")) <= before {
		r.t.Fatal("the recorded batch has no rows for the sink audit")
	}
	if recorded := r.ledger().Recorded; len(recorded) != 1 {
		r.t.Fatalf("%d batches are recorded, want 1", len(recorded))
	}
	r.also("files out/audit", "sqlite "+table)
	r.allChange = true
}

// itemsTopic is named like the file, so that it grows by the same input.
const itemsTopic = "items.jsonl"

// kafkaJournal leaves a store in Kafka.
func (r *recorder) kafkaJournal() {
	r.inKafka("SET ledger.kafka.lease = '10s';")
}

// kafkaCluster leaves the slots of a cluster in Kafka. They deliver a sink, and a batch with output for it is recorded.
func (r *recorder) kafkaCluster() {
	r.inKafka(`SET cluster.slots = 2;
CREATE TABLE prices WITH (connector = 'kafka', topic = 'prices', delivered_by = 'slots') AS SELECT id, price FROM items;`)
	r.leaveRecorded(topicPrefix+itemsTopic, generate(1)[items], "board")
	r.also("topic prices")
	for slot := range int32(2) {
		if log := r.broker.PartitionInfo("tridentd.board.slots-2", slot); log == nil || log.HighWatermark == 0 {
			r.t.Errorf("slot %d has no rows in Kafka", slot)
		}
	}
}

// inKafka runs a pipeline that reads a topic. The statements, which it appends, make it keep its store in Kafka.
func (r *recorder) inKafka(statements string) {
	r.start("tridentd", "board.sql", items)
	r.isInKafka = true
	r.Rounds = [][]string{{topicPrefix + itemsTopic}}
	r.grow(r.Pipeline, []byte("SET connections.kafka.brokers = '${KAFKA_BROKERS}';\n"+statements+"\n"))
	r.edit(r.Pipeline, "'file', paths = 'in/items.jsonl'", "'kafka', topics = '"+itemsTopic+"'")
	check(r.t, os.Mkdir(filepath.Join(r.root, kafkaDir), 0o750))
	r.startKafka(kfake.SeedTopics(1, itemsTopic, "prices"))
	r.produce(itemsTopic, readFile(r.t, r.path(items)))
	check(r.t, os.RemoveAll(r.path("in")))
	r.do(runLine)
	r.also("files out/audit", "sqlite board",
		"command query PIPELINE items --format json", "command query PIPELINE by_shop --format json")
	r.allChange = true
}

// stopKafka stops the broker, if there is one. If the store is in Kafka, it also removes the data directory.
func (r *recorder) stopKafka() {
	if r.broker != nil {
		r.broker.Close()
	}
	if r.isInKafka {
		check(r.t, os.RemoveAll(r.path(dataDir)))
	}
}
