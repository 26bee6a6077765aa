package cdc

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// A column that an event lacks is null. That is right for the events from before the database added the column. After
// the database has renamed or dropped it, the nulls would replace stored values. columnsState therefore remembers the
// earliest event that had each column, and a later event without it stops the pipeline. Because that is a state, a
// restart, a replay and a cluster all come to the same decision.
//
// The state has a row for each database table of a source. Events that lack a table's name or a position can be ordered
// only within their topic or partition, so they have a row for each of these. A row lists a name and a sighting for
// each column on each server, because the shards of a database are not altered at the same time.
const columnsState = "_columns"

// ChangeSource describes a source of change events for WatchColumns.
type ChangeSource struct {
	Renamed   map[string][]string // as in debezium.Options
	Snapshots debezium.Snapshots
	Flattened bool
	// Remedy says, in the language of the pipeline, how to declare that a column has been renamed or dropped.
	Remedy func(column string) string
}

// ChangeTask is the task of a source that may have change events.
type ChangeTask interface {
	plan.Task
	// ChangeDecoder returns the decoder of the events, or nil.
	ChangeDecoder() *debezium.Decoder
}

// WatchColumns makes a finished plan notice the columns that the events of the given sources, by ID, cease to have. The
// tasks of these sources must implement ChangeTask, and have a decoder. It also tells the tables what the snapshots of
// these sources mean, and marks the sources whose order matters.
func WatchColumns(p *plan.Plan, sources map[string]ChangeSource) {
	if len(sources) == 0 {
		return
	}
	awaitSnapshots(p, sources)
	slot := len(p.Exchanges)
	for _, s := range p.Sources {
		source, ok := sources[s.ID]
		if !ok {
			continue
		}
		s.Flattened = source.Flattened
		s.OrderMatters = s.OrderMatters || s.Flattened
		// The new names are in the plan's text but not in its definition, so declaring them needs no migration.
		if len(source.Renamed) > 0 {
			p.Text += fmt.Sprintf("\nsource %s renamed %q\n", s.ID, source.Renamed) // sorted by key
		}
		if source.Snapshots == debezium.WholeSnapshots { // likewise
			p.Text += fmt.Sprintf("\nsource %s whole snapshots\n", s.ID)
		}
		newTask := s.NewTask
		s.NewTask = func() plan.Task {
			return &sightingTask{ChangeTask: newTask().(ChangeTask), slot: slot, reported: map[batch.Partition]map[string]*report{}}
		}
	}
	seen := &plan.State{Clock: plan.ClockBatch, Schema: state.Schema{
		Name: columnsState, Kind: "opaque",
		Key: []state.Column{
			{Name: "source", Type: "string"},
			{Name: "table", Type: "string"},
			{Name: "topic", Type: "string"},
			{Name: "partition", Type: "int"},
		},
	}}
	e := plan.NewExchange(columnsState, nil)
	e.Kind = &plan.Process{State: seen, NewOperator: func() plan.Operator { return &columnWatch{sources: sources} }}
	e.Upstream = new(plan.Upstream)
	p.Exchanges = append(slices.Clip(p.Exchanges), e)
}

// sighting locates an event in its source and in the database's log.
type sighting struct {
	plan.Origin
	position debezium.Position
}

func (s *sighting) append(b []byte) []byte {
	return s.position.Append(enc.AppendVarint(appendPartition(b, s.Partition), s.Offset))
}

func readSighting(r *enc.Reader) sighting {
	return sighting{plan.Origin{Partition: readPartition(r), Offset: r.Varint()}, debezium.ReadPosition(r)}
}

// follows reports whether s is known to be a later change than earlier. An event that a connector repeats is not, and
// neither is one from a partition that lags behind.
func (s *sighting) follows(earlier *sighting) bool {
	switch {
	case debezium.Precedes(s.position, earlier.position, 0):
		return false
	case debezium.Precedes(earlier.position, s.position, 0), s.position.Time > earlier.position.Time:
		return true
	}
	return s.Partition == earlier.Partition && s.Offset > earlier.Offset
}

// The first byte of a delta for columnsState. A sighting and the names of some columns follow it.
const (
	hasColumns  = iota
	schemaLacks // the event's schema does not have them
	rowLacks    // the event has no schema, and its row does not have them
)

// sightingTask is the task of a source of change events. It reports each event that lacks columns, and each event that
// may be the earliest with one of its columns.
//
// Most batches report nothing, and so have no work for the slot that holds columnsState. That relies on what the task
// remembers from earlier batches. No result depends on that memory, because a report that it saves would change
// nothing.
type sightingTask struct {
	ChangeTask
	slot     int
	reported map[batch.Partition]map[string]*report // by table

	tc       *plan.TaskContext
	tables   map[string]*report // the reports of the current partition, by table
	key, buf []byte
	err      error // the batch is too large
}

// report is the last event of a table in a partition whose columns a task has reported.
type report struct {
	sighting
	lacking []int // see debezium.RowColumns
}

// covers reports whether r makes it needless to report the columns of an event. A batch that is retried reads the
// record of r again, so only later records are covered.
func (r *report) covers(at *sighting, lacking []int) bool {
	if r == nil || r.position.Log != at.position.Log {
		return false
	}
	if at.Offset <= r.Offset || !slices.Equal(lacking, r.lacking) {
		return false
	}
	return r.position == at.position || !r.follows(at) // the rows of a snapshot have one position
}

// maxReportedPartitions bounds sightingTask.reported. Each file is a partition.
const maxReportedPartitions = 4096

// Begin implements plan.Task.
func (t *sightingTask) Begin(tc *plan.TaskContext) error {
	t.tc = tc
	t.tables = t.reported[tc.Partition]
	t.err = nil
	if t.tables == nil {
		if len(t.reported) == maxReportedPartitions {
			clear(t.reported)
		}
		t.tables = map[string]*report{}
		t.reported[tc.Partition] = t.tables
	}
	if err := t.ChangeTask.Begin(tc); err != nil {
		return err
	}
	t.ChangeDecoder().OnNewRow(t.see)
	return nil
}

// Process implements plan.Task.
func (t *sightingTask) Process(c *batch.Chunk) error {
	if err := t.ChangeTask.Process(c); err != nil {
		return err
	}
	return t.err
}

func (t *sightingTask) see(row debezium.RowColumns) {
	at := sighting{plan.Origin{Partition: t.tc.Partition, Offset: row.Offset}, row.Position}
	if !t.tables[row.Table].covers(&at, row.Lacking) {
		t.tables[row.Table] = &report{at, slices.Clone(row.Lacking)}
		t.send(hasColumns, &at, row)
	}
	switch {
	case len(row.Lacking) == 0:
	case row.HasSchema:
		t.send(schemaLacks, &at, row)
	default:
		t.send(rowLacks, &at, row)
	}
}

func (t *sightingTask) send(kind byte, at *sighting, row debezium.RowColumns) {
	t.buf = at.append(append(t.buf[:0], kind))
	for i := range row.Wanted {
		if has := !slices.Contains(row.Lacking, i); has == (kind == hasColumns) {
			t.buf = enc.AppendString(t.buf, row.Wanted[i].Name)
		}
	}
	t.key = appendTableKey(t.key[:0], t.tc.Partition, &row)
	if err := t.tc.Out[t.slot].Add(t.key, t.buf); err != nil {
		t.err = batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, "decode", err, "lower batch.max_records")
	}
}

// appendTableKey appends the key in columnsState of the events that can be ordered with that of a row.
func appendTableKey(b []byte, from batch.Partition, row *debezium.RowColumns) []byte {
	const anyPartition = -1
	topic, number := from.Topic, from.Number
	if !row.Position.IsUnknown() {
		number = anyPartition
		if row.Table != "" {
			topic = ""
		}
	}
	b = value.AppendKeyString(value.AppendKeyString(b, from.Source), row.Table)
	return value.AppendKeyInt(value.AppendKeyString(b, topic), int64(number))
}

// serverColumn is a column on one server, or on any if log is 0.
type serverColumn struct {
	name string
	log  int64 // see debezium.Position.Log
}

func (c serverColumn) compare(d serverColumn) int {
	return cmp.Or(cmp.Compare(c.name, d.name), cmp.Compare(c.log, d.log))
}

// columnWatch is the operator of columnsState.
type columnWatch struct {
	plan.HoldsNothing
	opstate.NoTimers
	sources map[string]ChangeSource
}

// Key implements plan.Operator. It notes which columns the batch's events have before it looks at those that they
// lack, so the order of the partitions does not matter.
func (o *columnWatch) Key(_ *plan.KeyContext, _, old []byte, deltas [][]byte) (_ []byte, keep bool, _ error) {
	earliest := map[serverColumn]sighting{}
	for r := enc.NewReader(old); len(r.Rest()) > 0; {
		column, at := r.String(), readSighting(r)
		earliest[serverColumn{column, at.position.Log}] = at
		if err := r.Err(); err != nil {
			return nil, false, err
		}
	}
	err := eachColumn(deltas, func(kind byte, column string, at *sighting) error {
		id := serverColumn{column, at.position.Log}
		if first, ok := earliest[id]; kind == hasColumns && (!ok || first.follows(at)) {
			earliest[id] = *at
		}
		return nil
	})
	if err != nil {
		return nil, false, err
	}
	err = eachColumn(deltas, func(kind byte, column string, at *sighting) error {
		hadOn := func(log int64) bool {
			first, had := earliest[serverColumn{column, log}]
			return had && at.follows(&first)
		}
		if kind != hasColumns && (hadOn(at.position.Log) || hadOn(0)) {
			return o.lostError(kind, column, at)
		}
		return nil
	})
	var val []byte
	for _, column := range slices.SortedFunc(maps.Keys(earliest), serverColumn.compare) {
		first := earliest[column]
		val = first.append(enc.AppendString(val, column.name))
	}
	return val, len(val) > 0, err
}

// eachColumn calls f for each column in each delta.
func eachColumn(deltas [][]byte, f func(kind byte, column string, at *sighting) error) error {
	for _, d := range deltas {
		r := enc.NewReader(d)
		kind, at := r.Byte(), readSighting(r)
		for r.Err() == nil && len(r.Rest()) > 0 {
			if err := f(kind, r.String(), &at); err != nil {
				return err
			}
		}
		if err := r.Err(); err != nil {
			return err
		}
	}
	return nil
}

var setOmitsNulls = phrase.Set(phrase.Option("omits_nulls", "true").Where("under decode.debezium").InGo("debezium.Format.OmitsNulls"))

func (o *columnWatch) lostError(kind byte, column string, at *sighting) error {
	subject := "the event's schema"
	remedy := phrase.Of("%s", o.sources[at.Partition.Source].Remedy(column))
	if kind == rowLacks {
		subject = "the event"
		remedy = phrase.Of("%s; if the converter leaves out the columns that are null, %s", remedy, setOmitsNulls)
	}
	cause := fmt.Errorf("%s lacks the column %s, which earlier events had: the database may have renamed or dropped it",
		subject, column)
	return phrase.NewError(batch.Permanent, batch.CodeColumnMissing, "decode", cause, remedy).At(at.Partition, at.Offset)
}

// DescribeRetention implements plan.RetentionDescriber.
func (*columnWatch) DescribeRetention() (waiting, output string) {
	return "the names of the columns that change events have had", ""
}
