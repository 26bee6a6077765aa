package sqlsink

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/sink"
)

// object returns the JSON object that the statements take for a record, and leaves its fields in s.found. The error says
// why the record cannot become a row.
func (s *Sink) object(r *sink.Record) (object []byte, err error) {
	object = r.Value
	if object == nil {
		if object, err = s.deletion(r.Key); err != nil {
			return nil, err
		}
	}
	if err := s.scan.Scan(object, s.found); err != nil {
		return nil, fmt.Errorf("the value is not a JSON object: %w", err)
	}
	if r.Value != nil && s.found[len(s.cfg.Columns)].Kind != jsonscan.Missing {
		return nil, fmt.Errorf("the value has a field %q", Deleted)
	}
	if err := s.inlineDocuments(); err != nil {
		return nil, err
	}
	for _, c := range s.shape.times {
		s.found[c.column] = c.apply(s.found[c.column])
	}
	respelled := s.respellYearZero()
	relabeled := s.translateLabels(r.Value == nil)
	for _, i := range s.shape.key {
		if kind := s.found[i].Kind; kind == jsonscan.Missing || kind == jsonscan.Null {
			return nil, fmt.Errorf("column %s is in the sink's key, and is null", s.cfg.Columns[i])
		}
	}
	for i, check := range s.shape.checks {
		if check == nil {
			continue
		}
		if why := check(s.found[i]); why != "" {
			return nil, fmt.Errorf("column %s: %s", s.cfg.Columns[i], why)
		}
	}
	if len(s.shape.nested) > 0 || len(s.shape.inlined) > 0 || len(s.shape.times) > 0 || respelled || relabeled {
		return s.withNestedBytes()
	}
	return object, nil
}

// inOrder yields the records with their positions in Output.All, in the order in which they are applied.
func (s *Sink) inOrder(tx *transaction, out *sink.Output) iter.Seq2[int, *sink.Record] {
	return func(yield func(int, *sink.Record) bool) {
		pass := func(selected func(*sink.Record) bool) bool {
			index := -1
			for _, r := range out.All() {
				index++
				if selected(r) && (tx.selects == nil || tx.selects(r)) && !yield(index, r) {
					return false
				}
			}
			return true
		}
		if !s.cfg.Upsert {
			pass(func(*sink.Record) bool { return true })
		} else if pass(func(r *sink.Record) bool { return r.Value == nil && !s.relabeling.skips(r) }) {
			pass(func(r *sink.Record) bool { return r.Value != nil })
		}
	}
}

// deletion returns the object that deletes the row with a key. The key is a JSON object with the key's columns, or the
// text of the only one.
func (s *Sink) deletion(key []byte) ([]byte, error) {
	if len(s.cfg.Key) == 0 {
		return nil, errors.New("the value is null, which deletes the row with the record's key, and the sink has no key")
	}
	fields := map[string]json.RawMessage{}
	if len(key) == 0 || key[0] != '{' || json.Unmarshal(key, &fields) != nil {
		if len(s.cfg.Key) > 1 || key == nil {
			return nil, errors.New("the value is null, and the key is not a JSON object with the key's columns")
		}
		text, err := json.Marshal(string(key))
		if err != nil {
			return nil, err
		}
		fields = map[string]json.RawMessage{s.cfg.Key[0]: text}
	}
	fields[Deleted] = json.RawMessage("true")
	return json.Marshal(fields) // it sorts the names
}

// appendFound appends a JSON object with the fields of s.found for which keep returns true. The others must be left
// out: the database parses every field that it receives, and could refuse the row because of one that is not written.
func (s *Sink) appendFound(dst []byte, keep func(field int) bool) []byte {
	dst = append(dst, '{')
	empty := len(dst)
	for i, f := range s.found {
		if f.Kind == jsonscan.Missing || !keep(i) {
			continue
		}
		if len(dst) > empty {
			dst = append(dst, ',')
		}
		dst = appendField(append(append(dst, s.names[i]...), ':'), f)
	}
	return append(dst, '}')
}

// foundKey returns an object with the key in s.found.
func (s *Sink) foundKey() []byte {
	return s.appendFound(nil, func(i int) bool { return slices.Contains(s.shape.key, i) })
}

// appendField appends a field's value as JSON.
func appendField(dst []byte, f jsonscan.Field) []byte {
	if f.Kind == jsonscan.String {
		return append(append(append(dst, '"'), f.Raw...), '"')
	}
	return append(dst, f.Raw...)
}
