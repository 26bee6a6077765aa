//go:build record

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// ledger returns the positions and the recorded batches of the stopped store.
func (r *recorder) ledger() (loaded txstate.Snapshot) {
	r.inspect(func(db *pebblestate.DB, _ *pebblestate.Snapshot, _ []state.Schema) {
		var err error
		loaded, err = db.Store().Load(r.t.Context())
		check(r.t, err)
	})
	return loaded
}

// requireEntry checks that a committed entry of the ledger has a field.
func (r *recorder) requireEntry(field string, has func(txstate.Entry) bool) {
	r.inspect(func(db *pebblestate.DB, snapshot *pebblestate.Snapshot, _ []state.Schema) {
		for entry, err := range db.Store().Entries(r.t.Context(), 1, snapshot.Txid()) {
			check(r.t, err)
			if has(entry) {
				return
			}
		}
		r.t.Errorf("no entry of the ledger has %s", field)
	})
}

// formats leaves a partly read file in CSV: the run has stopped at a bad record, which has then been corrected. Both
// the records that it has read and the others have empty cells, with and without quotes.
func (r *recorder) formats() {
	const (
		file   = "in/orders.csv"
		orders = `id,note,amount,due,packed,at
1,gift,19.95,2026-01-05,2026-01-01 00:30:00,2026-01-01T10:12:00Z
2,,5,2026-07-05,2026-07-01 12:00:00.123456,2026-01-01T10:01:00Z
3,"",,,,2026-01-01T10:15:00Z
4,gift,0.10,2026-01-06,2026-01-01 09:00:00,2026-01-01T10:03:00Z
five,,7.50,2026-01-07,2026-01-01 23:30:00,2026-01-01T10:21:00Z
6,"",1,,,2026-01-01T10:05:00Z
`
	)
	r.start("tridentd", "formats.sql")
	r.grow(file, []byte(orders))
	r.exits(4, runLine)
	r.edit(file, "five,", "5,")
	r.resumeWith(file, "7,,,2026-01-08,2026-01-02 08:00:00,2026-01-01T10:35:00Z\n")
	r.also("files out/copied", "files out/lake")
	r.allChange = true

	hasMore := func(p txstate.SavedPosition) bool { return strings.HasSuffix(p.Identity, ";more") }
	if positions := r.ledger().Positions; !slices.ContainsFunc(positions, hasMore) {
		r.t.Errorf("no position says that a record follows: %+v", positions)
	}
	r.requireEntry("a held watermark", func(e txstate.Entry) bool { return len(e.HeldWatermarks) > 0 })
	hasBoth := func(group row) bool { return string(group["note"]) == `""` && string(group["n"]) == "2" }
	if notes := r.read("state notes"); !slices.ContainsFunc(notes, hasBoth) {
		r.t.Errorf("the two empty cells are not both read as empty text: %s", notes)
	}
}

// stamps leaves a table that has read one partition of its topic. The other partition then gets an older record of the
// first key and a newer record of the second. Only the stored timestamps show which of them counts.
func (r *recorder) stamps() {
	const topic = "prices"
	r.start("tridentd", "stamps.sql")
	check(r.t, os.Mkdir(filepath.Join(r.root, kafkaDir), 0o750))
	r.startKafka(kfake.SeedTopics(2, topic))
	brokers := kgo.SeedBrokers(r.broker.ListenAddrs()...)
	client, err := kgo.NewClient(brokers, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	check(r.t, err)
	defer client.Close()
	now := time.Now()
	produce := func(partition int32, id, price int, age time.Duration) {
		record := kgo.StringRecord(fmt.Sprintf(`{"id":%d,"price":%d}`, id, price))
		record.Topic = topic
		record.Partition = partition
		record.Timestamp = now.Add(-age)
		check(r.t, client.ProduceSync(r.t.Context(), record).FirstErr())
	}

	produce(0, 1, 10, 2*time.Minute)
	produce(0, 2, 20, 2*time.Minute)
	r.do(runLine)
	produce(1, 1, 11, 3*time.Minute)
	produce(1, 2, 21, time.Minute)
	r.Rounds = [][]string{nil}

	r.require("a row", "_stamps.prices", "", anyRow)
	r.requireEntry("the time through which it has read", func(e txstate.Entry) bool { return e.ReadThrough != 0 })
	r.checkResumed = func() {
		want := parseRows(r.t, []byte(`[{"id":1,"price":10},{"id":2,"price":21}]`))
		if d := difference(r.Resumed["state prices"], want, nil); d != "" {
			r.t.Errorf("the later timestamps have not won: %s", d)
		}
	}
}
