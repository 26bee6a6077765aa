package debezium

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/jsonvalue"
)

// Document holds the parts of an event from MongoDB.
type Document struct {
	Before, After value.Value // strings of Extended JSON, or null
	Update        value.Value // the object updateDescription, or null
}

// documents reads the fields of MongoDB's documents.
type documents struct {
	columns []Column
	id      int // the index of the column _id, or -1
	mem     *vec.Arena
	fields  *JSON
	values  jsonvalue.Decoder
	keys    Reader // reads the member id of a record's key
}

func newDocuments(columns []Column, newReader NewReader, mem *vec.Arena) *documents {
	return &documents{
		columns: columns, id: slices.Index(Names(columns), "_id"), mem: mem, fields: NewJSON(columns, mem),
		keys: newReader([]Column{{Name: "id", Kind: vec.Any}}, mem),
	}
}

// read fills a row from a document, unless that is null.
func (m *documents) read(text value.Value, row []value.Value) error {
	if text.Kind() != value.String {
		return nil
	}
	if err := m.fields.readRow(vec.Raw(text.Str()), new(Parts), row); err != nil {
		return fmt.Errorf("the document is not valid Extended JSON: %w", err)
	}
	for i := range row {
		if err := m.set(row, i, row[i]); err != nil {
			return err
		}
	}
	return nil
}

func (m *documents) set(row []value.Value, column int, v value.Value) (err error) {
	c := &m.columns[column]
	if v, err = fromExtended(v); err == nil {
		row[column], err = declared(v, c)
	}
	if err == nil && c.Holds == Documents {
		row[column], err = bytesAsBase64(row[column])
	}
	if err != nil {
		return fmt.Errorf("field %s: %w", c.Name, err)
	}
	return nil
}

// bytesAsBase64 writes binary data, alone or in a list, as JSON does. It is then not taken for the text of a document.
func bytesAsBase64(v value.Value) (value.Value, error) {
	switch v.Kind() {
	case value.Bytes:
		return value.StringOf(base64.StdEncoding.EncodeToString(v.Bytes())), nil
	case value.List:
		return mapList(v, bytesAsBase64)
	default:
		return v, nil
	}
}

// readID sets the column _id from a record's key, whose member id is Extended JSON unless a transform has flattened it.
func (m *documents) readID(key *batch.Record, flattened bool, row []value.Value) error {
	p := Parts{Before: make([]value.Value, 1)}
	if err := m.keys.ReadKey(key, &p); err != nil {
		return err
	}
	id := p.Before[0]
	if id.Kind() == value.String && !flattened {
		var err error
		if id, err = m.values.Parse(vec.Raw(id.Str()), m.mem); err != nil {
			return err
		}
	}
	return m.set(row, m.id, id)
}

const wholeDocuments = "set the connector's capture.mode to change_streams_update_full, " +
	"and capture.mode.full.update.type to post_image"

// patch fills a row from the description of an update. It returns the columns that the update has left alone.
func (m *documents) patch(update value.Value, row []value.Value) (unchanged []int, err error) {
	if update.Kind() != value.Object {
		return nil, batch.WithRemedy(errors.New("the event has no document"), wholeDocuments)
	}
	changed := map[string]value.Value{} // by path; null if it has been removed
	var partly []string
	if text, _ := update.Member("updatedFields"); text.Kind() == value.String {
		fields, err := m.values.Parse(vec.Raw(text.Str()), m.mem)
		if err != nil || fields.Kind() != value.Object {
			return nil, fmt.Errorf("updatedFields %.40q is not a document", text.Str())
		}
		maps.Insert(changed, fields.Members())
	}
	for _, path := range listIn(update, "removedFields") {
		changed[textOf(path)] = value.NullValue()
	}
	for _, array := range listIn(update, "truncatedArrays") {
		partly = append(partly, strings.Split(textOf(member(array, "field")), ".")[0])
	}
	for _, path := range slices.Sorted(maps.Keys(changed)) {
		if name, _, nested := strings.Cut(path, "."); nested {
			partly = append(partly, name)
		}
	}
	named := slices.Concat(slices.Sorted(maps.Keys(changed)), partly)
	wanted := Names(m.columns)
	for i, c := range m.columns {
		name, err := names.Match(c.Name, named, wanted)
		if err != nil {
			return nil, err
		}
		switch v, ok := changed[name]; {
		case slices.Contains(partly, name):
			err = fmt.Errorf("field %s: the event has only a part of the new value, and no document", c.Name)
			return nil, batch.WithRemedy(err, wholeDocuments)
		case ok:
			if err := m.set(row, i, v); err != nil {
				return nil, err
			}
		case i != m.id:
			unchanged = append(unchanged, i)
		}
	}
	return unchanged, nil
}

// member returns null unless v is an object with that member.
func member(v value.Value, name string) value.Value {
	if v.Kind() != value.Object {
		return value.NullValue()
	}
	m, _ := v.Member(name)
	return m
}

func listIn(v value.Value, name string) []value.Value {
	if list := member(v, name); list.Kind() == value.List {
		return list.List()
	}
	return nil
}

func textOf(v value.Value) string {
	if v.Kind() != value.String {
		return ""
	}
	return v.Str()
}

// fromExtended replaces the wrappers of Extended JSON, in its legacy, relaxed and canonical forms, with the values that
// they stand for. Those of types that tridentd lacks, such as $timestamp and $regex, stay objects.
func fromExtended(v value.Value) (_ value.Value, err error) {
	if v.Kind() == value.List {
		return mapList(v, fromExtended)
	}
	if v.Kind() != value.Object {
		return v, nil
	}
	pairs := slices.Clone(v.Pairs())
	for i := 1; i < len(pairs); i += 2 {
		if pairs[i], err = fromExtended(pairs[i]); err != nil {
			return v, err
		}
	}
	if data := member(v, "$binary"); !data.IsNull() {
		return fromBinary(data, member(v, "$type"))
	}
	if len(pairs) == 2 {
		if unwrapped, ok, err := fromWrapper(pairs[0].Str(), pairs[1]); err != nil {
			return v, fmt.Errorf("%.60s is not a valid value: %w", v, err)
		} else if ok {
			return unwrapped, nil
		}
	}
	return value.ObjectOf(pairs)
}

func fromWrapper(name string, content value.Value) (v value.Value, ok bool, err error) {
	text := textOf(content)
	switch name {
	case "$oid", "$symbol", "$uuid":
		return content, true, nil
	case "$undefined":
		return value.NullValue(), true, nil
	case "$numberInt", "$numberLong":
		n, err := strconv.ParseInt(text, 10, 64)
		return value.IntOf(n), true, err
	case "$numberDouble":
		f, err := strconv.ParseFloat(text, 64)
		return value.FloatOf(f), true, err
	case "$numberDecimal":
		if f, ok := nonFinite[text]; ok {
			return value.FloatOf(f), true, nil
		}
		d, err := decimal.Parse(text)
		return value.DecimalOf(d), true, err
	case "$date":
		if content.Kind() != value.Int {
			v, err = isoTime(text)
			return v, true, err
		}
		t, err := value.Epoch(content.Int(), time.Millisecond)
		return t.Value(), true, err
	}
	return v, false, nil
}

// fromBinary converts binary data to bytes, and a standard UUID to its text.
func fromBinary(data, subtype value.Value) (value.Value, error) {
	if data.Kind() == value.Object {
		data, subtype = member(data, "base64"), member(data, "subType")
	}
	if data.Kind() != value.String {
		return data, errors.New("$binary has no base64")
	}
	b, err := binary(data)
	if number(textOf(subtype), 16) == 4 && len(b) == 16 {
		return value.StringOf(uuidText([16]byte(b))), err
	}
	return value.BytesOf(b), err
}

func uuidText(id [16]byte) string {
	h := hex.EncodeToString(id[:])
	return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
}
