// Package encode turns rows in columns into the records of a sink. It is the counterpart of package decode.
package encode

import (
	"errors"
	"time"

	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/sink"
)

// Encoder encodes the rows of one rel.Write in one task.
type Encoder struct {
	write *rel.Write

	columns  []*vec.Column
	members  []jsonColumn      // one for each of columns
	all      []int             // the indices of all columns
	writer   catalog.RowWriter // nil for JSON
	validate catalog.Validator // may be nil
	keys     *vec.Column       // nil for none
	localKey []string          // see catalog.Sink
	key      *schemaKey        // replaces keys if they have a schema
	envelope *envelope         // nil for none

	nameFolder  func(time.Time) string
	folderTimes *vec.Column // nil if the sink has no directories
	hour        time.Time   // the hour of the previous row
	lastFolder  string      // and its directory; empty before the first
}

// shortLead is the size up to which a jsonColumn.lead is copied without a call, and its least capacity.
const shortLead = 16

// jsonColumn writes one member of JSON objects.
type jsonColumn struct {
	lead    []byte // a comma, the name as a JSON key and a colon
	times   value.TimeWriter
	numbers bool // its decimals are written as numbers
	local   bool // its timestamps are written without a zone
}

// New returns the encoder of a write. column returns where the caller keeps a column, or nil for 0. computed returns
// where it will put the values of an expression.
func New(w *rel.Write, to *catalog.Sink, column func(rel.ColumnID) *vec.Column, computed func(*scalar.Expr) *vec.Column) *Encoder {
	optional := func(x *scalar.Expr) *vec.Column {
		if x == nil {
			return nil
		}
		return computed(x)
	}
	e := &Encoder{
		write: w, keys: optional(w.Key), localKey: to.LocalKey, envelope: newEnvelope(w, to.LocalHeaders, optional),
		nameFolder: to.Folder, folderTimes: column(w.FolderTime),
	}
	fields := rel.Fields(w.Fields)
	for i, c := range w.Fields {
		values := column(c.ID)
		if to.Convert != nil {
			if x := to.Convert(c); x != nil {
				values, fields[i].Type = computed(x), x.Type
			}
		}
		lead := append(value.AppendJSON(append(make([]byte, 0, shortLead), ','), value.StringOf(c.Name)), ':')
		e.columns = append(e.columns, values)
		numbers := to.WritesNumbers != nil && to.WritesNumbers(c.Name)
		local := to.WritesLocalTime != nil && to.WritesLocalTime(c.Name)
		e.members = append(e.members, jsonColumn{lead: lead, numbers: numbers, local: local})
		e.all = append(e.all, i)
	}
	if to.NewWriter != nil {
		e.writer = to.NewWriter(fields, e.columns)
	}
	if to.NewKeyWriter != nil {
		e.key = newSchemaKey(w, to, computed)
	}
	if to.NewValidator != nil {
		e.validate = to.NewValidator(e.ordinaryColumns())
	}
	return e
}

// ordinaryColumns returns the columns that are written as members of a JSON object, by name. It omits local times.
func (e *Encoder) ordinaryColumns() map[string]*vec.Column {
	columns := map[string]*vec.Column{}
	for i, c := range e.write.Fields {
		if e.writer == nil && !e.write.Plain && !e.members[i].local {
			columns[c.Name] = e.columns[i]
		}
	}
	return columns
}

// Encode fills in the record of row i, which deletes its key if remove is set. It returns how many bytes that takes in
// the arena. An error rejects the row.
func (e *Encoder) Encode(r *sink.Record, out *Arena, i int, remove bool) (size int, _ error) {
	start := out.reserve()
	if err := e.fill(r, out, i, remove); err != nil {
		out.bytes = out.bytes[:start]
		return 0, err
	}
	if e.folderTimes != nil && !remove {
		r.Topic = e.folder(i)
	}
	size = len(out.bytes) - start
	out.rowSize = min(size, maxArena/4)
	return size, nil
}

// fill fills in the record of row i, which deletes its key if remove is set. An error rejects the row.
func (e *Encoder) fill(r *sink.Record, out *Arena, i int, remove bool) (err error) {
	if e.envelope != nil {
		if err := e.envelope.fill(r, i, out); err != nil {
			return err
		}
	}
	if e.key != nil {
		if err := e.key.fill(r, i, out); err != nil {
			return err
		}
	}
	start := len(out.bytes)
	if e.keys != nil && !e.keys.IsNull(i) {
		out.bytes = appendKey(out.bytes, e.keys.Value(i), e.localKey)
		r.Key, start = out.since(start), len(out.bytes)
	}
	switch {
	case remove && !e.write.Tombstone:
		out.bytes = e.appendObject(out.bytes, i, e.write.RemoveKey)
		r.Key = out.since(start)
		return nil
	case remove && r.Key == nil:
		return errKeylessTombstone
	case remove, e.write.Plain && e.columns[0].IsNull(i):
		return nil
	case e.write.Plain && e.writer == nil:
		out.bytes, err = appendPlain(out.bytes, e.columns[0].Value(i), e.write.Text, e.members[0].local)
	case e.writer == nil:
		out.bytes = e.appendObject(out.bytes, i, e.all)
	default:
		out.bytes, err = e.writer.Write(out.bytes, i)
	}
	r.Value = out.since(start)
	if err == nil && e.validate != nil {
		err = e.validate(i, r.Value)
	}
	return err
}

var errKeylessTombstone = errors.New("the row needs a tombstone, and its key is null")

// folder returns the directory of row i. It caches the last one, which neighbouring rows mostly share.
func (e *Encoder) folder(i int) string {
	if e.folderTimes.IsNull(i) {
		return e.nameFolder(time.Time{})
	}
	at := e.folderTimes.Instant(i).Time()
	if since := at.Unix() - e.hour.Unix(); since < 0 || since >= 3600 || e.lastFolder == "" {
		hour := at.Truncate(time.Hour)
		// The first instant of the year 1 is the zero time, which stands for null, so a later one names the hour.
		e.hour, e.lastFolder = hour, e.nameFolder(hour.Add(time.Minute))
	}
	return e.lastFolder
}

// appendObject appends the given columns of row i as a JSON object.
func (e *Encoder) appendObject(dst []byte, i int, columns []int) []byte {
	if len(columns) == 0 {
		return append(dst, "{}"...)
	}
	start := len(dst)
	for _, k := range columns {
		c, m := e.columns[k], &e.members[k]
		if n := len(dst); len(m.lead) <= shortLead && cap(dst)-n >= shortLead {
			lead := [shortLead]byte(m.lead[:shortLead])
			*(*[shortLead]byte)(dst[n : n+shortLead]) = lead
			dst = dst[:n+len(m.lead)]
		} else {
			dst = append(dst, m.lead...)
		}
		switch kind := c.Type.Kind; {
		case c.IsNull(i):
			dst = append(dst, "null"...)
		case kind == vec.Int:
			dst = value.AppendJSONInt(dst, c.Int[i])
		case kind == vec.String:
			dst = value.AppendJSONString(dst, c.Str[i])
		case m.local:
			dst = timefmt.AppendLocalJSON(dst, c.Value(i))
		case kind == vec.Time:
			dst = append(m.times.Append(append(dst, '"'), c.Instant(i)), '"')
		case m.numbers:
			dst = appendWithNumbers(dst, c.Value(i))
		default:
			dst = value.AppendJSON(dst, c.Value(i))
		}
	}
	dst[start] = '{'
	return append(dst, '}')
}

// appendKeyText appends a record's key as text. Strings and bytes are not quoted or escaped.
func appendKeyText(dst []byte, v value.Value) []byte {
	if v.Kind() == value.Bytes {
		return append(dst, v.Bytes()...)
	}
	return value.AppendText(dst, v)
}
