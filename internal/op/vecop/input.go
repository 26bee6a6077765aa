package vecop

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/format/schemaid"
	"github.com/tridentd/tridentd/internal/op/decode"
	"github.com/tridentd/tridentd/internal/op/keycheck"
	"github.com/tridentd/tridentd/internal/plan"
)

// decodeStep is the step label of records that cannot be decoded.
const decodeStep = "decode"

// recordInput fills the root frame of a source stage's task from records.
type recordInput struct {
	t          *task
	format     *catalog.Format
	task       decode.Task
	decoder    catalog.Decoder
	mem        vec.Arena        // values that cannot point into the record
	fields     []catalog.Target // decoded from the value
	properties []catalog.Target
	setters    []decode.Property // as properties
	key        decode.Key
	time       *setStep // computes the event time; nil if that is a field

	// These are empty unless the source is a table in SQL. The second also covers the fields of the key.
	conformFields, conformProperties decode.Conformer

	columns    []string // the header that the decoder was given last
	hasHeader  bool
	inPath     hive.Columns // of the file with that header
	fromPath   decode.PartitionColumns
	defaults   decode.Defaults
	lostFields *decode.LostFieldCheck // may be nil

	tombstones     bool    // a record without a value deletes a row of a table
	deleted        []int32 // those records of the block
	skipTombstones bool    // other branches ignore such a record

	primaryKey *decode.PrimaryKey // see TrustRecordKeys
	keyCheck   *keycheck.Reporter // see CheckRecordKeys
}

// newRecordInput returns the input of a task whose branches have been created.
func newRecordInput(t *task) *recordInput {
	format, scan := t.format(t.stage.Scan), t.stage.Scan
	in := &recordInput{t: t, format: format, tombstones: len(t.tombstones) > 0 && !format.Plain(), skipTombstones: format.SkipTombstones}
	for _, c := range scan.Columns {
		if !c.Needed() {
			continue
		}
		target := catalog.Target{Name: catalog.DataName(c.Name), Type: c.Type.Type, Column: t.root.column(c.ID), SQL: format.SQL[c.Name]}
		target.Unused = c.Unused
		switch path, inKey := catalog.KeyPath(c.Name); {
		case c.Origin == rel.FromRecord && inKey:
			target.Name = path
			in.key.Fields = append(in.key.Fields, target)
		case c.Origin == rel.FromRecord:
			in.properties = append(in.properties, target)
			in.setters = append(in.setters, decode.NewProperty(format, target, &in.mem))
		case c.Origin == rel.FromValue:
			in.fields = append(in.fields, target)
		}
	}
	in.openDecoders()
	if scan.TimeExpr != nil {
		in.time = newSet(site{t, t.root, plan.EventTimeStep}, []*scalar.Expr{scan.TimeExpr}, t.times)
	}
	in.task.Named = append(scan.Columns.Names(), setFields(t.stage.Steps)...)
	return in
}

// begin starts a batch.
func (in *recordInput) begin(tc *plan.TaskContext) {
	in.task.Context = tc
	if in.keyCheck != nil {
		in.keyCheck.Begin(tc)
	}
	schemaid.Announce(in.decoder, &tc.Lookups)
	schemaid.Announce(in.key.Decoder, &tc.Lookups)
	if in.primaryKey != nil {
		in.primaryKey.SetLookups(&tc.Lookups)
	}
}

func (in *recordInput) openDecoders() {
	in.decoder = decode.New(in.format, in.fields, &in.mem, &in.task)
	in.lostFields = decode.NewLostFieldCheck(in.format, in.decoder)
	if len(in.key.Fields) > 0 {
		in.key.Decoder = decode.New(in.format.Key, in.key.Fields, &in.mem, nil)
	}
	in.conformFields = decode.NewConformer(in.fields)
	in.conformProperties = decode.NewConformer(slices.Concat(in.properties, in.key.Fields))
}

// setFields lists the fields that steps set on the records themselves, before any Unnest.
func setFields(steps []*stages.Step) (names []string) {
	for _, s := range steps {
		switch s.Node.(type) {
		case *rel.Unnest:
			continue
		case *rel.Project, *rel.TableLookup:
			for _, c := range s.Node.Defines() {
				names = append(names, c.Name)
			}
		default:
		}
		names = append(names, setFields(s.Next)...)
	}
	return names
}

// header passes the column names of a chunk, and the partition columns of its file, to the decoder if they have changed.
func (in *recordInput) header(columns []string) error {
	inPath := in.t.tc.PartitionColumns
	if in.hasHeader && slices.Equal(in.columns, columns) && slices.Equal(in.inPath, inPath) {
		return nil
	}
	in.inPath = inPath
	in.fromPath = decode.NewPartitionColumns(in.decoder, in.fields, &in.mem, inPath)
	in.defaults = decode.NewDefaults(in.decoder, in.fields, inPath)
	in.columns = slices.Clone(columns)
	err := in.decoder.Header(in.columns)
	in.hasHeader = err == nil
	return locate(err, in.t.tc.Partition)
}

// locate adds a partition to a *batch.Error, and returns any other error as it is.
func locate(err error, p batch.Partition) error {
	if e, ok := errors.AsType[*batch.Error](err); ok {
		return e.At(p, batch.NoOffset)
	}
	return err
}

// reset prepares the columns for a block.
func (in *recordInput) reset(rows int) {
	in.mem.Reset()
	in.decoder.Reset()
	for _, targets := range [...][]catalog.Target{in.properties, in.key.Fields, in.fields} {
		for _, f := range targets {
			f.Column.Reset(f.Type, rows)
		}
	}
}

// CheckRecords implements plan.RecordChecker.
func (t *task) CheckRecords(c *batch.Chunk) error {
	if t.tc == nil {
		t.tc = &plan.TaskContext{Batch: new(batch.Batch), Silent: true}
		t.input.begin(t.tc)
	}
	if err := t.input.header(c.Fields); err != nil {
		return plan.UndecodableAt(batch.NoOffset, err)
	}
	t.input.reset(len(c.Records))
	for i := range c.Records {
		if err := t.input.record(&c.Records[i], i); err != nil {
			return plan.UndecodableAt(c.Records[i].Offset, err)
		}
	}
	return nil
}

// decode fills the root frame, rejects bad records and returns the others. An error is not the fault of a record.
func (in *recordInput) decode(records []batch.Record) ([]int32, error) {
	t := in.t
	in.reset(len(records))
	if d, ok := in.decoder.(*decode.Changes); ok {
		sel, err := in.decodeChanges(d, records)
		if slices.ContainsFunc(t.stage.Steps, advancesWatermark) {
			t.noteTimes(d)
		}
		return sel, err
	}
	sel := t.sel[:0]
	in.deleted = in.deleted[:0]
	for i := range records {
		rec := &records[i]
		var err error
		if rec.Value == nil && (in.tombstones || in.skipTombstones) {
			err = in.tombstone(rec, i)
		} else if err = in.record(rec, i); err == nil {
			sel = append(sel, int32(i))
		}
		if err != nil {
			if e, ok := errors.AsType[*batch.Error](err); ok {
				return nil, e.At(t.tc.Partition, rec.Offset)
			}
			t.rejectUndecodable(i, err)
		}
	}
	if in.keyCheck != nil {
		if err := in.checkRecordKeys(records, sel); err != nil {
			return nil, err
		}
	}
	t.sel = sel
	t.tc.Rows.Emitted += int64(len(records) - len(t.rejected))
	if t.times != nil {
		sel = in.checkTimes(sel)
	}
	return sel, nil
}

// record fills row i from a record.
func (in *recordInput) record(rec *batch.Record, i int) error {
	if err := in.decoder.Decode(rec, i); err != nil {
		if rec.Value == nil {
			return decode.ErrTombstone
		}
		if err = decode.Tagged(in.decoder, rec, i, err); err != nil {
			return err
		}
	}
	if in.lostFields != nil {
		if err := in.lostFields.Check(rec); err != nil {
			return err
		}
	}
	if err := in.fromPath.Fill(i); err != nil {
		return err
	}
	if len(in.defaults) > 0 {
		if err := in.defaults.Fill(i); err != nil {
			return err
		}
	}
	if err := in.conformFields.Row(i); err != nil {
		return err
	}
	if len(in.properties) == 0 && in.key.Decoder == nil {
		return nil
	}
	return in.setProperties(rec, i)
}

// tombstone takes a record without a value. Tables delete its key. Other branches skip it or find it a bad record.
func (in *recordInput) tombstone(rec *batch.Record, i int) error {
	t := in.t
	if in.tombstones {
		if err := in.setProperties(rec, i); err != nil {
			return err
		}
		if in.primaryKey != nil {
			if err := in.primaryKey.Decode(rec, i); err != nil {
				return err
			}
		}
		in.deleted = append(in.deleted, int32(i))
		if len(t.branches) == len(t.tombstones) {
			return nil
		}
	}
	if !in.skipTombstones {
		return decode.ErrTombstone
	}
	t.tc.Filtered++
	return nil
}

// checkTimes returns the rows that have a valid event time, and raises the partition's event time.
func (in *recordInput) checkTimes(sel []int32) []int32 {
	t := in.t
	if in.time != nil && len(sel) > 0 {
		sel = in.time.run(sel)
	}
	c, limit := t.times, t.tc.FutureLimit()
	kept := sel[:0]
	for _, i := range sel {
		switch ns := c.Int[i]; {
		case c.IsNull(int(i)):
			t.reject(i, plan.RejectBad, plan.EventTimeStep, in.timeName()+" is null")
		case !decode.IsEventTime(c.Instant(int(i))):
			cause := fmt.Sprintf("%s is %s, and event time must be within the years %d to %d",
				in.timeName(), c.Value(int(i)), decode.FirstYear, decode.LastYear)
			t.reject(i, plan.RejectBad, plan.EventTimeStep, cause)
		case ns <= limit:
			t.tc.EventTime = max(t.tc.EventTime, ns)
			t.tc.ShowsTime = true
			kept = append(kept, i)
		case t.tc.RejectsFuture():
			t.reject(i, plan.RejectFuture, plan.EventTimeStep, t.tc.FutureCause(ns))
		default:
			kept = append(kept, i)
		}
	}
	return kept
}

func (in *recordInput) timeName() string {
	if in.time != nil {
		return "the value of time.expr"
	}
	return "field " + in.t.stage.Scan.Columns.Find(in.t.stage.Scan.Time).Name
}

func (in *recordInput) setProperties(rec *batch.Record, i int) error {
	for k := range in.setters {
		if err := in.setters[k].Set(i, rec, &in.t.tc.Partition); err != nil {
			return err
		}
	}
	if in.key.Decoder != nil {
		if err := in.key.Decode(rec, i); err != nil {
			return err
		}
	}
	return in.conformProperties.Row(i)
}
