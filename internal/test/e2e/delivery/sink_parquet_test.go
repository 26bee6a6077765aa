package delivery_test

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// lakeInNanoseconds returns a job that has written one Parquet file.
func lakeInNanoseconds(t *testing.T) *e2e.Job {
	j := e2e.NewJob(t, e2e.FakeBrokers(t), `pipeline: lake
sources:
  events: {file: {paths: ["*.csv"]}, decode: csv, types: {at: timestamp}}
sinks:
  lake: {from: events, encode: parquet, fields: [at], file: {dir: out, time_unit: ns}}
`)
	j.Put("1.csv", e2e.Lines("at", "2026-03-02T00:00:00Z"))
	j.Run(0)
	return j
}

func TestChangingTheTimeUnitInYAMLNeedsADecision(t *testing.T) {
	t.Parallel()
	j := lakeInNanoseconds(t)
	j.Put("2.csv", e2e.Lines("at", "9999-01-01T00:00:00Z"))
	j.HaltsWith(batch.CodeBadRecord).Says("time_unit: us")
	j.Replace("dir: out, time_unit: ns", "dir: ./out/, time_unit: us")
	j.HaltsWith(batch.CodePlanChanged).Says("time_unit has changed", "a new directory").Follow("migrate")
	j.Run(0)
}

func TestANewDirectoryMayHaveAnotherTimeUnit(t *testing.T) {
	t.Parallel()
	j := lakeInNanoseconds(t)
	j.Replace("dir: out, time_unit: ns", "dir: micros, time_unit: us")
	j.Put("2.csv", e2e.Lines("at", "9999-01-01T00:00:00Z"))
	j.HaltsWith(batch.CodeSinkBehind).Follow("sinks reset")
	j.Run(0)
}
