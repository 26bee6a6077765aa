//go:build record

package compat

import (
	"path/filepath"
	"strings"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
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

// seeking runs a pipeline with joins that seek, and with each kind of key that a sink adds or checks.
func (r *recorder) seeking() {
	r.start("tridentd", "seeking.sql", items, shops)
	r.do(runLine)
	r.also("sqlite digested", "sqlite numbered", "sqlite checked")
	r.allChange = true

	plans := string(toJSON(r.t, r.definition().Queries))
	for _, part := range []string{`"Seeks"`, `"percentiles"`, `"Kind":"digest"`, `"Kind":"numbered"`, `"Kind":"checked"`} {
		if !strings.Contains(plans, part) {
			r.t.Errorf("no stored plan has %s", part)
		}
	}
	for _, table := range []string{"sqlite digested", "sqlite numbered"} {
		if r.read(table)[0]["tridentd_key"] == nil {
			r.t.Errorf("%s has no column tridentd_key", table)
		}
	}
}

// suspendedView leaves a suspended view with a held sink. The batch that the view has missed also changes one of its
// pairs. Resuming only deletes the rows that made it run away.
func (r *recorder) suspendedView() {
	const people = "in/people.jsonl"
	written, missed, deleted := input{}, input{}, input{}
	for id, phone := range []string{"a", "a", "b", "c", "c"} {
		written.add(people, `{"id":%d,"phone":%q}`, id, phone)
	}
	missed.add(people, `{"id":1,"phone":"b"}`)
	for id := 10; id < 3000; id++ {
		missed.add(people, `{"id":%d,"phone":""}`, id)
		deleted.add(people, `{"id":%d,"gone":true}`, id)
	}

	r.start("tridentd", "runaway.sql")
	r.grow(people, written[people])
	r.do(runLine)
	r.grow(people, missed[people])
	r.Suspended = "duplicates"
	r.Failing = map[string]string{r.Suspended: "[code=suspended]"}
	r.runUntilReading(r.Suspended, "suspended")
	r.resumeWith(people, string(deleted[people]))
	r.also("sqlite pairs")
	r.allChange = true
	r.require("a row", "_suspended", "", anyRow)
}

// nested leaves nested structs in states and on both sides of joins. Transfers 1 and 3 and receipt 4 wait for their
// matches. Resuming also lowers transfer 1, so that the ranking needs a row that it has only stored.
func (r *recorder) nested() {
	const (
		transfers = "in/transfers.jsonl"
		receipts  = "in/receipts.jsonl"
	)
	transfer := func(in input, id, cents, fee int) {
		in.add(transfers, `{"id":%d,"bank":"b","account":"a%d","amount":{"cents":%d,"fee":%d},"refund":{"cents":%[1]d},`+
			`"parts":[{"cents":9,"fee":%[4]d},{"cents":%[3]d}],"at":%[5]q}`, id, id%2, cents, fee, atMinute(id))
	}
	receipt := func(in input, id, fee int) {
		in.add(receipts, `{"id":%d,"charged":{"cents":%d,"fee":%d},"at":%q}`, id, 1000+id, fee, atMinute(id))
	}
	stored, more := input{}, input{}
	transfer(stored, 1, 500, 1)
	transfer(stored, 2, 300, 2)
	transfer(stored, 3, 7, 0)
	receipt(stored, 2, 20)
	receipt(stored, 4, 40)
	receipt(more, 1, 10)
	receipt(more, 2, 21)
	receipt(more, 3, 30)
	transfer(more, 4, 60, 4)
	transfer(more, 1, 50, 5)

	r.Program = "nested"
	r.Pipeline = "payments"
	for _, file := range []string{receipts, transfers} {
		r.grow(file, stored[file])
		r.resumeWith(file, string(more[file]))
	}
	r.do(runLine)
	r.allChange = true
	for _, operator := range []string{"waiting.", "matched.", "largest."} {
		r.require("a row", operator, "", anyRow)
	}
}
