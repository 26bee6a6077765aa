package sqlsink

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
)

// Bytes are base64 in a record. The statements decode a bytea column, but cannot reach into arrays and composite values.
// The sink therefore rewrites the bytes in those to PostgreSQL's hex format.

// nesting is implemented by a Dialect whose arrays and composite values can contain bytes.
type nesting interface {
	// nestedBytes returns shape.nested.
	nestedBytes(ctx context.Context, q Queryer, cfg *Config) ([]*bytesPaths, error)
}

var _ nesting = postgres{}

// bytesPaths says where a value has bytes. It applies to each element of an array.
type bytesPaths struct {
	fields map[string]*bytesPaths // of a composite value; nil if the value itself is bytes
}

func (postgres) nestedBytes(ctx context.Context, q Queryer, cfg *Config) ([]*bytesPaths, error) {
	paths, err := sqldb.Texts(q.QueryContext(ctx, `WITH RECURSIVE t (path, type, nested) AS (
	SELECT ARRAY[attname::text], atttypid, false FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnum > 0
	UNION ALL
	SELECT CASE typtype WHEN 'c' THEN path || attname::text ELSE path END,
		CASE typtype WHEN 'c' THEN atttypid WHEN 'd' THEN typbasetype ELSE typelem END, nested OR typtype <> 'd'
	FROM t JOIN pg_type y ON y.oid = type LEFT JOIN pg_attribute ON attrelid = typrelid AND attnum > 0
	WHERE typtype IN ('c', 'd') OR typcategory = 'A')
SELECT array_to_json(path)::text FROM t WHERE nested AND type = 'bytea'::regtype`, sqldb.Quote(cfg.Table)))
	if err != nil {
		return nil, err
	}
	var row bytesPaths
	for _, text := range paths {
		var path []string
		if err := json.Unmarshal([]byte(text), &path); err != nil {
			return nil, err
		}
		if slices.Contains(cfg.Columns, path[0]) {
			row.add(path)
		}
	}
	if row.fields == nil {
		return nil, nil
	}
	all := make([]*bytesPaths, len(cfg.Columns))
	for i, name := range cfg.Columns {
		all[i] = row.fields[name]
	}
	return all, nil
}

func (p *bytesPaths) add(path []string) {
	for _, name := range path {
		if p.fields == nil {
			p.fields = map[string]*bytesPaths{}
		}
		if p.fields[name] == nil {
			p.fields[name] = &bytesPaths{}
		}
		p = p.fields[name]
	}
}

// withNestedBytes converts the nested bytes in s.found, and returns the record's new object. It leaves a string alone,
// which is an array or a composite value in PostgreSQL's own syntax.
func (s *Sink) withNestedBytes() ([]byte, error) {
	for i, paths := range s.shape.nested {
		f := &s.found[i]
		if paths == nil || f.Kind != jsonscan.Array && f.Kind != jsonscan.Object {
			continue
		}
		var err error
		if f.Raw, err = paths.toHex(f.Raw); err != nil {
			return nil, fmt.Errorf("column %s: %w", s.cfg.Columns[i], err)
		}
	}
	return s.appendFound(nil, func(int) bool { return true }), nil
}

// toHex returns a JSON value with its bytes in the hex format.
func (p *bytesPaths) toHex(value []byte) (_ []byte, err error) {
	switch {
	case bytes.HasPrefix(value, []byte("[")):
		var elements []json.RawMessage
		err = json.Unmarshal(value, &elements)
		for i := 0; i < len(elements) && err == nil; i++ {
			elements[i], err = p.toHex(elements[i])
		}
		if err != nil {
			return nil, err
		}
		return json.Marshal(elements)
	case bytes.HasPrefix(value, []byte("{")) && p.fields != nil:
		var fields map[string]json.RawMessage
		if err := json.Unmarshal(value, &fields); err != nil {
			return nil, err
		}
		for name, field := range fields {
			if inner := p.fields[name]; inner != nil {
				if fields[name], err = inner.toHex(field); err != nil {
					return nil, errNotBase64 // not err, which would depend on the iteration order
				}
			}
		}
		return json.Marshal(fields)
	case bytes.HasPrefix(value, []byte(`"`)) && p.fields == nil:
		var text string
		if err := json.Unmarshal(value, &text); err != nil || strings.HasPrefix(text, `\x`) || strings.HasPrefix(text, "{") {
			return value, err
		}
		raw, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return nil, errNotBase64
		}
		return fmt.Appendf(nil, `"\\x%x"`, raw), nil
	}
	return value, nil
}

var errNotBase64 = errors.New("bytes in the value are not valid base64")
