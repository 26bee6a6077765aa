package sqlsink

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
)

var _ rounding = postgres{}

// scalarTypes lists the columns of a table and their types, with domains and arrays resolved to their elements.
// The type money is written as the numeric of its scale.
const scalarTypes = `WITH RECURSIVE t (name, type, modifier, depth) AS (
	SELECT attname, atttypid, atttypmod, 0 FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped
	UNION ALL
	SELECT name, CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END, CASE typtype WHEN 'd' THEN typtypmod ELSE modifier END, depth + 1
	FROM t JOIN pg_type y ON y.oid = t.type WHERE typtype = 'd' OR typcategory = 'A')
SELECT DISTINCT ON (name) name,
	CASE WHEN type = 'money'::regtype THEN 'numeric(19,' || scale(0::money::numeric) || ')' ELSE format_type(type, modifier) END
FROM t ORDER BY name, depth DESC`

// checks refuses the exact numbers that PostgreSQL would round: it does so without an error. Floats are approximate, so
// they may be rounded.
func (postgres) checks(ctx context.Context, q Queryer, cfg *Config, columns []Column) ([]valueCheck, error) {
	types, err := sqldb.Pairs(q.QueryContext(ctx, scalarTypes, sqldb.Quote(cfg.Table)))
	if err != nil {
		return nil, err
	}
	all := make([]valueCheck, len(columns))
	for i, c := range columns {
		var precision, scale int
		switch typ := types[c.Name]; {
		case typ == "real" || typ == "double precision":
			bits := 64
			if typ == "real" {
				bits = 32
			}
			all[i] = numberCheck(c.Type, "use the type numeric, or convert the value to a float",
				func(v jsonscan.Field) bool { return survivesFloat(v.Raw, bits) })
		case strings.HasPrefix(typ, "numeric("):
			if _, err := fmt.Sscanf(typ, "numeric(%d,%d)", &precision, &scale); err != nil {
				return nil, fmt.Errorf("column %s has the type %s: %w", c.Name, typ, err)
			}
			all[i] = numberCheck(c.Type, "widen the column, or round the value in the pipeline",
				func(v jsonscan.Field) bool { return fitsScale(v.Raw, scale) })
		}
	}
	return all, nil
}

// numberCheck returns a check that applies exact to a value, or to each element of an array. It skips values that may
// be floats, since those may be rounded. Decimals are JSON strings, and a float without a fraction looks like an
// integer.
func numberCheck(typ, remedy string, exact func(jsonscan.Field) bool) valueCheck {
	var check valueCheck
	first := func(array []byte) (why string) {
		jsonscan.Elements(array, func(e jsonscan.Field) bool {
			why = check(e)
			return why == ""
		})
		return why
	}
	check = func(v jsonscan.Field) string {
		if v.Escaped {
			text, err := jsonscan.Unescape(nil, v.Raw)
			if err != nil {
				return "" // the database refuses it
			}
			v.Raw, v.Escaped = text, false
		}
		switch {
		case v.Kind == jsonscan.Array:
			return first(v.Raw)
		case v.Kind == jsonscan.String && bytes.IndexByte(v.Raw, '{') >= 0: // an array in PostgreSQL's own syntax
			for _, e := range bytes.FieldsFunc(v.Raw, func(r rune) bool { return strings.ContainsRune(`{},"`, r) }) {
				if why := check(jsonscan.Field{Kind: jsonscan.String, Raw: e}); why != "" {
					return why
				}
			}
		case v.Kind == jsonscan.String && !exact(v), v.Kind == jsonscan.Number && !exact(v) && !wholeFloat(v.Raw):
			return fmt.Sprintf("the type %s would round %s; %s", typ, v.Raw, remedy)
		}
		return ""
	}
	return check
}
