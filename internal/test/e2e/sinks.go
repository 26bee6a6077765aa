package e2e

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/tridentd/tridentd/internal/test/aged"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// SalesTable declares the table of SalesJob.
const SalesTable = `CREATE TABLE sales (id int PRIMARY KEY, shop text NOT NULL, item text NOT NULL, units int NOT NULL,
  at timestamptz NOT NULL) WITH (connector = 'file', paths = 'sales*.csv', format = 'csv');`

// SalesJob has three sales, and has not run.
func SalesJob(t *testing.T, statements ...string) *Job {
	j := SQLJob(t, Lines(SalesTable)+Lines(statements...))
	j.Sells("1", "1,north,tea,2,2026-03-02T09:00:00Z", "2,north,jam,5,2026-03-02T15:00:00Z", "3,south,tea,4,2026-03-03T11:00:00Z")
	return j
}

// Sells adds a file of sales.
func (j *Job) Sells(file string, rows ...string) {
	j.Put("sales"+file+".csv", "id,shop,item,units,at\n"+Lines(rows...))
}

// PredateSinkCorrections makes the store look like one of d8447103.
func (j *Job) PredateSinkCorrections() {
	j.T.Helper()
	aged.Store(j.T, j.Store(), j.Name, txstate.Semantics4, aged.Members{"sink_forms": nil})
}

// RemoveFromDefinition deletes a member of the stored definition, as if an earlier release had written that.
func (j *Job) RemoveFromDefinition(member string) {
	j.T.Helper()
	ctx := j.T.Context()
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: j.Store(), Pipeline: j.Name})
	if err != nil {
		j.T.Fatal(err)
	}
	var members map[string]json.RawMessage
	stored, _, err := db.Plan(ctx)
	if err := errors.Join(err, json.Unmarshal(stored.Definition, &members)); err != nil {
		j.T.Fatal(err)
	}
	delete(members, member)
	stored.Definition, err = json.Marshal(members)
	if err := errors.Join(err, db.SetPlan(ctx, stored), db.Close()); err != nil {
		j.T.Fatal(err)
	}
}

// CheckKeyCorrection takes a sink with the key of d8447103 through both remedies of its refusal. holds checks the keys in
// the destination: first the items jam and tea, then those of shop north without jam.
func CheckKeyCorrection(t *testing.T, setting, options string, holds func(j *Job, corrected bool)) {
	j := SalesJob(t, setting, "CREATE TABLE north WITH ("+options+`, key = 'item') AS
		SELECT shop, item, sum(units) AS units FROM sales WHERE shop = 'north' GROUP BY shop, item;`)
	j.Run(0)
	j.Replace(", key = 'item'", "")
	j.PredateSinkCorrections()

	j.Tells(j.Run(4), "key = 'item'", "--rebuild north")

	j.Replace(options, options+", key = 'item'")
	j.Sells("2", "4,north,tea,1,2026-03-03T12:00:00Z")
	j.Run(0)
	j.Replace(", key = 'item'", "")
	j.PredateSinkCorrections()
	holds(j, false)

	j.Succeeds("migrate", "--rebuild", "north")
	j.Succeeds("migrate", "--rebuild", "north") // the old keys are still to be deleted
	j.Sells("3", "2,south,jam,5,2026-03-02T15:00:00Z")
	j.Run(0)
	j.Succeeds("replay", "--verify", "--min-batches", "1")
	holds(j, true)
}

// WidenKeys runs two sinks with the given options, whose keys have one and two columns. The key k then becomes a
// decimal. That edit deletes the key 2. Later input moves 5 to 7, and gives 4 a count of 2.
func WidenKeys(t *testing.T, settings, one, two string) *Job {
	t.Helper()
	j := SalesJob(t, settings, "CREATE VIEW v AS SELECT units AS k, shop FROM sales WHERE units > 0 AND shop IS NOT NULL;",
		"CREATE TABLE one WITH ("+one+") AS SELECT k, count(*) AS n FROM v WHERE k IS NOT NULL GROUP BY k;",
		"CREATE TABLE two WITH ("+two+") AS SELECT k, shop, count(*) AS n FROM v WHERE k IS NOT NULL GROUP BY k, shop;")
	j.Run(0)
	j.Replace("units AS k", "units::numeric AS k")
	j.Replace("units > 0", "units > 2")
	j.Succeeds("migrate")
	j.Run(0)
	j.Sells("2", "2,north,jam,7,2026-03-02T15:00:00Z", "4,south,jam,4,2026-03-03T12:00:00Z")
	j.Run(0)
	j.Succeeds("replay", "--verify")
	return j
}
