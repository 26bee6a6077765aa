package sqlsink

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/sink"
)

// The slots of a cluster keep their transactions open until all of them have prepared a batch. No slot may therefore
// depend on a row or a lock of another slot.

// Router implements sink.Divisible for a target with these settings. The database must be PostgreSQL.
func (c *Config) Router() (sink.Router, error) {
	if _, ok := c.dialect().(postgres); !ok {
		return nil, configError("use PostgreSQL", "slots cannot write to %s", c.dialect().Name())
	}
	if len(c.Key) == 0 {
		return func(*sink.Record) (uint64, bool) { return 0, false }, nil
	}
	key := slices.Compact(slices.Sorted(slices.Values(c.Key)))
	r := &router{scan: jsonscan.New(key), found: make([]jsonscan.Field, len(key))}
	return r.route, nil
}

// Router implements sink.Divisible. The database must be PostgreSQL.
func (t Target[T]) Router() (sink.Router, error) { return t.cfg.Router() }

// router hashes keys. It does not know the columns' types, so two keys get the same hash if any of routableTypes could
// treat them as equal.
type router struct {
	scan  *jsonscan.Scanner
	found []jsonscan.Field
	text  []byte
}

func (k *router) route(r *sink.Record) (uint64, bool) {
	object := r.Value
	if object == nil {
		object = r.Key
	}
	if err := k.scan.Scan(object, k.found); err != nil || !bytes.HasPrefix(bytes.TrimSpace(object), []byte("{")) {
		k.text = appendCanonical(k.text[:0], object) // the text of the only column, or a record that the sink refuses
		return xxhash.Sum64(k.text), true
	}
	k.text = k.text[:0]
	for _, f := range k.found {
		_, text := spelled(f)
		k.text = appendCanonical(k.text, text)
	}
	return xxhash.Sum64(k.text), true
}

var timeLayouts = []string{time.RFC3339Nano, "2006-01-02T15:04:05", "2006-01-02 15:04:05Z07:00", time.DateTime, time.DateOnly}

// appendCanonical appends a text that is the same for the usual spellings of a number, a time or a UUID.
func appendCanonical(dst, text []byte) []byte {
	text = bytes.TrimSpace(text)
	const uuidDigits = 32
	if len(text) > 0 && len(text) != uuidDigits && strings.IndexByte("+-.0123456789", text[0]) >= 0 {
		if len(text) >= len(time.DateOnly) && text[4] == '-' && text[7] == '-' {
			for _, layout := range timeLayouts {
				if t, err := time.Parse(layout, string(text)); err == nil {
					return strconv.AppendInt(dst, t.Round(time.Microsecond).UnixMicro(), 16)
				}
			}
		} else if f, err := strconv.ParseFloat(string(text), 64); err == nil {
			return strconv.AppendUint(dst, math.Float64bits(f+0), 16) // the sum turns -0 into 0
		}
	}
	for _, c := range text {
		if c != '-' && c != '{' && c != '}' {
			dst = append(dst, c|0x20) // lower case
		}
	}
	return dst
}

// routableTypes matches the types for which appendCanonical maps equal values to the same text.
var routableTypes = regexp.MustCompile(`^(text|character( varying)?(\(\d+\))?|bpchar|bytea|uuid|boolean|smallint|integer|bigint|` +
	`numeric(\(.*\))?|double precision|date|timestamp(\(6\))? with(out)? time zone)$`)

var bySlots = phrase.Option("delivered_by", "slots").InGo("engine.DeliveredBySlots")

// undividable is configError for a table that only the master can write to.
func undividable(remedy, format string, args ...any) error {
	return phrase.Advise(configError("", format, args...), phrase.Of("%s, or remove %s from the sink", remedy, bySlots))
}

// checkDivided fails if the rows of one slot can affect those of another.
func (s *Sink) checkDivided(ctx context.Context, q Queryer, t *shape) error {
	for _, i := range t.key {
		if c := t.columns[i]; c.Folds || !routableTypes.MatchString(c.BaseType()) {
			return undividable("give the column another type", "slots cannot write to table %s: "+
				"they cannot tell which values of the key's column %s (%s) are equal", s.cfg.Table, c.Name, collated(c.Type, c))
		}
	}
	var what string
	err := q.QueryRowContext(ctx, `WITH tables (oid) AS (SELECT to_regclass($1) UNION SELECT relid FROM pg_partition_tree(to_regclass($1)))
SELECT 'unique index or exclusion constraint ' || indexrelid::regclass FROM pg_index
WHERE indrelid IN (TABLE tables) AND (indisexclusion OR indisunique AND (indpred IS NOT NULL OR indexprs IS NOT NULL
	OR ARRAY(SELECT attname::text FROM pg_attribute WHERE attrelid = indrelid AND attnum = ANY ((indkey::int2[])[:indnkeyatts - 1])
		ORDER BY 1) <> ARRAY(SELECT unnest($2::text[]) COLLATE "C" ORDER BY 1))
	AND NOT EXISTS (SELECT FROM pg_attribute a WHERE attrelid = indrelid AND attnum = ANY ((indkey::int2[])[:indnkeyatts - 1])
		AND attname::text <> ALL ($3::text[]) AND (attidentity <> '' OR pg_get_serial_sequence(attrelid::regclass::text, attname) IS NOT NULL)))
UNION ALL SELECT 'foreign key ' || conname FROM pg_constraint
WHERE contype = 'f' AND (conrelid IN (TABLE tables) OR confrelid IN (TABLE tables))
UNION ALL SELECT 'trigger ' || tgname FROM pg_trigger WHERE tgrelid IN (TABLE tables) AND NOT tgisinternal
UNION ALL SELECT 'rule ' || rulename FROM pg_rewrite WHERE ev_class IN (TABLE tables)
LIMIT 1`, sqldb.Quote(s.cfg.Table), append([]string{}, s.cfg.Key...), s.cfg.Columns).Scan(&what)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	} else if err != nil {
		return err
	}
	return undividable("drop it",
		"slots cannot write to table %s: its %s can involve the rows of several slots", s.cfg.Table, what)
}

// lossyTypes matches the routable types that drop a part of some values, or accept spellings that the router does not know.
var lossyTypes = regexp.MustCompile(`^(date|timestamp.* without time zone|numeric\(.*|boolean)$`)

// requireExactKeys makes a divided sink refuse a key that its column would shorten, such as a time of day in a date. Another
// slot could have a key that is shortened to the same value.
func (s *Sink) requireExactKeys(ctx context.Context, q Queryer, t *shape) error {
	for _, i := range t.key {
		c := t.columns[i]
		if !s.cfg.Divided || !lossyTypes.MatchString(c.BaseType()) {
			continue
		}
		styles, err := postgres{}.styles(ctx, q, c)
		if err != nil {
			return err
		}
		t.checks = append(t.checks, make([]valueCheck, len(t.columns)-len(t.checks))...)
		other := t.checks[i]
		t.checks[i] = func(v jsonscan.Field) string {
			if _, text := spelled(v); !slices.ContainsFunc(styles, func(fits style) bool { return fits(text) }) {
				return "slots deliver the sink, so its key must be written as the type " + c.BaseType() + " stores it"
			} else if other != nil {
				return other(v)
			}
			return ""
		}
	}
	return nil
}

// takeOver handles a change of delivered_by. It deletes the entries of keysTable that the slots wrote if the master now
// delivers the sink, and the reverse. It fails if any of them is a waiting row, which would never be written.
func (l *keyLog) takeOver(ctx context.Context) error {
	s := l.sink
	if _, ok := s.dialect.(postgres); !ok || !l.usable || strings.Contains(s.cfg.Sink, ".slot-") {
		return nil
	}
	other := " FROM " + l.name() + " WHERE pipeline = $1 AND starts_with(sink, $2 || '.slot-')"
	if s.cfg.Divided {
		other, _ = l.own()
	}
	var waiting int64
	err := s.queryValue(ctx, &waiting, "SELECT count(*)"+other+" AND stored_key <> '' AND record <> ''", s.cfg.Pipeline, s.cfg.Sink)
	if err != nil {
		return err
	}
	if waiting > 0 {
		return configError("set delivered_by as it was, until no row waits",
			"the sink's delivered_by has changed while %d of its rows wait in %s", waiting, keysTable)
	}
	return s.in(ctx, func(tx *transaction) error { return tx.exec(ctx, "DELETE"+other, s.cfg.Pipeline, s.cfg.Sink) })
}
