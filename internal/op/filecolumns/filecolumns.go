// Package filecolumns stops a pipeline when a Parquet or Avro file lacks a used column that an earlier file has had.
//
// A column that a file lacks is null. That is right for the files from before their producer added the column, but not
// after it has renamed or dropped it. A state therefore remembers the columns that the files of each source have had, so
// a restart, a replay and a cluster all come to the same decision. Files count in the order in which the ledger applies
// them: by batch, and within one in partition order. The source sees to it that this is their true order. Where it has
// not, a missing column does not stop the pipeline.
//
// Earlier releases have not recorded the columns, and their files may be gone. So after an upgrade, all columns that the
// pipeline used then are presumed to have been there.
package filecolumns

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// seenState has a row for each column that a file has had.
const seenState = "_file_columns"

// Watch adds the check to a finished plan, for the sources that have plan.Fields.Required.
func Watch(p *plan.Plan) {
	slot := len(p.Exchanges)
	isNeeded := false
	for _, s := range p.Sources {
		if len(s.Fields.Required) == 0 {
			continue
		}
		isNeeded = true
		newTask := s.NewTask
		s.NewTask = func() plan.Task {
			return &task{Task: newTask(), slot: slot, fields: &s.Fields, optional: s.OptionalColumns}
		}
	}
	if !isNeeded {
		return
	}
	seen := &plan.State{Clock: plan.ClockBatch, Schema: state.Schema{
		Name: seenState, Kind: "opaque",
		Key: []state.Column{{Name: "source", Type: "string"}, {Name: "column", Type: "string"}},
	}}
	e := plan.NewExchange(seenState, nil)
	e.Kind = &plan.Process{State: seen, NewOperator: func() plan.Operator { return new(operator) }}
	e.Upstream = new(plan.Upstream)
	p.Exchanges = append(slices.Clip(p.Exchanges), e)
}

// task is the task of a source. It reports which columns each file has.
type task struct {
	plan.Task
	slot     int
	fields   *plan.Fields
	optional []string // the state remembers these too, so that it does not depend on the setting

	tc          *plan.TaskContext
	hasReported bool                // in this batch
	isUnordered bool                // see SetUnordered
	presumed    []plan.SourceColumn // see SetPresumed
}

// SetUnordered says whether the next batch was planned without regard to the columns of its files. A file that lacks a
// column may then be older than one that the ledger has before it.
func (t *task) SetUnordered(isUnordered bool) { t.isUnordered = isUnordered }

// SetPresumed sets the columns that the files of the next batch must have, even if the state has no row for them.
func (t *task) SetPresumed(columns []plan.SourceColumn) { t.presumed = columns }

// Begin implements plan.Task.
func (t *task) Begin(tc *plan.TaskContext) error {
	t.tc = tc
	t.hasReported = false
	return t.Task.Begin(tc)
}

// Process implements plan.Task.
func (t *task) Process(c *batch.Chunk) error {
	if !t.hasReported && len(c.Records) > 0 {
		t.hasReported = true
		if err := t.report(c); err != nil {
			return batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, "decode", err, "lower batch.max_records")
		}
	}
	return t.Task.Process(c)
}

// report sends a sighting for each column that a file has, and at its beginning also for each that it lacks.
func (t *task) report(c *batch.Chunk) error {
	missing := t.fields.Missing(c.Fields, t.fields.Required)
	if missing == nil { // the decoder reports the header
		return nil
	}
	for _, column := range t.fields.Required {
		_, lacks := missing[column]
		s := sighting{file: t.tc.Partition, column: column, lacks: lacks && !t.tc.PartitionColumns.Has(column)}
		if s.lacks && (t.isUnordered || c.Records[0].Offset > 0 || slices.Contains(t.optional, column)) {
			continue
		}
		s.isPresumed = slices.Contains(t.presumed, plan.SourceColumn{Source: s.file.Source, Column: column})
		key := value.AppendKeyString(value.AppendKeyString(nil, s.file.Source), column)
		if err := t.tc.Out[t.slot].Add(key, s.encode()); err != nil {
			return err
		}
	}
	return nil
}

// sighting says whether a file has a column.
type sighting struct {
	file       batch.Partition
	column     string
	lacks      bool
	isPresumed bool // see SetPresumed
}

func (s sighting) encode() []byte {
	b := enc.AppendString(nil, s.file.Source)
	b = enc.AppendString(b, s.file.Topic)
	b = enc.AppendString(b, s.column)
	b = enc.AppendBool(b, s.lacks)
	return enc.AppendBool(b, s.isPresumed)
}

func decodeSighting(b []byte) (sighting, error) {
	r := enc.NewReader(b)
	file := batch.Partition{Source: r.String(), Topic: r.String()}
	s := sighting{file: file, column: r.String(), lacks: r.Bool(), isPresumed: r.Bool()}
	return s, r.Err()
}

// operator is the operator of seenState. A row has the name of the first file with its column.
type operator struct {
	plan.HoldsNothing
	opstate.NoTimers
}

// Key implements plan.Operator.
func (*operator) Key(_ *plan.KeyContext, _, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	all := make([]sighting, len(deltas))
	for i, d := range deltas {
		if all[i], err = decodeSighting(d); err != nil {
			return nil, false, err
		}
	}
	slices.SortStableFunc(all, func(a, b sighting) int { return a.file.Compare(b.file) })
	first := string(old)
	for _, s := range all {
		switch {
		case s.lacks && first != "":
			return nil, false, lostError(s, first+" had")
		case s.lacks && s.isPresumed:
			return nil, false, lostError(s, "the files from before the upgrade may have had")
		case !s.lacks && first == "":
			first = s.file.Topic
		}
	}
	return []byte(first), first != "", nil
}

func lostError(s sighting, evidence string) error {
	cause := fmt.Errorf("the file lacks the column %s, which %s: its producer may have renamed or dropped it", s.column, evidence)
	optional := phrase.Option("optional_columns", s.column).List().Where("in the file settings").
		InGo(fmt.Sprintf("container.Rows[T](%q)", s.column))
	remedy := phrase.Of("replace the file; or, to read null where the column is missing, %s", phrase.Set(optional))
	return phrase.NewError(batch.Permanent, batch.CodeColumnMissing, "decode", cause, remedy).At(s.file, 0)
}

// DescribeRetention implements plan.RetentionDescriber.
func (*operator) DescribeRetention() (waiting, output string) {
	return "the names of the columns that files have had", ""
}
