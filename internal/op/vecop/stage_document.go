package vecop

import (
	"cmp"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// document returns the used fields of a row of the block as JSON. After a deduplication, those include the event time,
// so that the source can read the document as a record.
func (s *stage) document(row int32) []byte {
	source := s.sourceOf(row)
	_, isDedup := s.exchange.Node.(*rel.Dedup)
	addsTime := isDedup && source != nil && source.TimeField != "" && int(row) < len(s.times)
	doc := []byte{'{'}
	var written []string
	add := func(name string, v value.Value) {
		if len(written) > 0 {
			doc = append(doc, ',')
		}
		written = append(written, name)
		doc = append(value.AppendJSON(doc, value.StringOf(name)), ':')
		doc = appendField(doc, source, name, v)
	}
	for k, c := range s.columns {
		isConvertedTime := addsTime && c.Name == ""
		if s.vectors[k] != nil && !isConvertedTime {
			add(c.Name, s.values[int(row)*len(s.columns)+k])
		}
	}
	if addsTime && !slices.Contains(written, source.TimeField) {
		add(source.TimeField, value.Instant{Nanos: s.times[row]}.Value())
	}
	return append(doc, '}')
}

// sourceOf returns the source of the record that a row comes from, or nil if there is no such record.
func (s *stage) sourceOf(row int32) *catalog.Source {
	ref := s.refs[row]
	if ref.Partition == 0 {
		return nil
	}
	return s.t.catalog.Sources[s.t.tc.Batch.Ranges[ref.Partition-1].Source]
}

// appendField appends a value as JSON, and times in the form that their source reads. source may be nil.
func appendField(doc []byte, source *catalog.Source, name string, v value.Value) []byte {
	switch {
	case source == nil:
	case v.Kind() == value.Time:
		return appendTime(doc, v, source.Format.TimeFormat(name), source.Format.SQL[name])
	case v.Kind() == value.List:
		doc = append(doc, '[')
		for i, element := range v.List() {
			if i > 0 {
				doc = append(doc, ',')
			}
			doc = appendField(doc, source, name, element)
		}
		return append(doc, ']')
	}
	return value.AppendJSON(doc, v)
}

// appendTime appends a time as the JSON from which a column reads that same time. f and column may be nil.
func appendTime(doc []byte, v value.Value, f *timefmt.Format, column *catalog.SQLColumn) []byte {
	local := column.LocalZone()
	if v.Instant().IsInfinite() {
		return value.AppendJSON(doc, v)
	}
	if f == nil || f.Layout == nil && f.Zone == nil {
		if local != nil {
			return timefmt.AppendLocalJSON(doc, v)
		}
		return value.AppendJSON(doc, v)
	}
	at := v.Time().UTC()
	if isDate := column != nil && column.Type.Kind == sqlfunc.Date.Kind; !isDate { // a date is the same day in any zone
		if local != nil {
			at = withOffset(at, local)
		}
		at = at.In(cmp.Or(f.Zone, at.Location()))
	}
	if f.Layout == nil {
		return value.AppendJSONString(doc, at.UTC().AppendFormat(nil, time.RFC3339Nano))
	}
	return value.AppendJSONString(doc, f.Layout.Append(nil, at))
}

// withOffset returns the moment at which the clocks of a zone show a local time. The result shows that time too, even if
// the clocks skip it.
func withOffset(wall time.Time, zone *time.Location) time.Time {
	at := timefmt.AtWall(wall, zone)
	name, _ := at.In(zone).Zone()
	return at.In(time.FixedZone(name, int(wall.Sub(at).Seconds())))
}
