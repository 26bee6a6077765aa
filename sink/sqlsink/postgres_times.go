package sqlsink

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// A pipeline in SQL writes every time in UTC. If the column has another type than the value, the sink converts the
// value as INSERT ... SELECT would in the pipeline's time zone.

// timeCast converts the values of one column.
type timeCast struct {
	column int // in Config.Columns
	to     timeTarget
	zone   *time.Location
}

type timeTarget uint8

const (
	toWall      timeTarget = iota + 1 // a timestamptz becomes a date or a timestamp
	toTimeOfDay                       // a timestamptz becomes a time, with or without a zone
	toInstant                         // a date or a timestamp becomes a timestamptz
)

// timeTargetOf returns the conversion between two types, or 0 if none depends on the zone.
func timeTargetOf(from, to string) timeTarget {
	element := func(typ string) string { return typeModifiers.ReplaceAllString(strings.TrimSuffix(typ, "[]"), "") }
	isInstant := func(typ string) bool { return typ == "timestamptz" || typ == "timestamp with time zone" }
	isWall := func(typ string) bool {
		return typ == "date" || typ == "timestamp" || typ == "timestamp without time zone"
	}
	switch from, to := element(from), element(to); {
	case isInstant(from) && isWall(to):
		return toWall
	case isInstant(from) && (to == "time without time zone" || to == "time with time zone"):
		return toTimeOfDay
	case isWall(from) && isInstant(to):
		return toInstant
	}
	return 0
}

// timeCasts returns the conversions that a form needs for some columns.
func timeCasts(form sinkport.Form, columns []Column) (casts []timeCast, err error) {
	zone := time.UTC
	if form.Zone != "" {
		if zone, err = pgtext.LoadZone(form.Zone); err != nil {
			return nil, err
		}
	}
	for i, c := range columns {
		to := timeTargetOf(form.Types[c.Name].Postgres, c.BaseType())
		if to == toTimeOfDay || to != 0 && form.Zone != "" {
			casts = append(casts, timeCast{i, to, zone})
		}
	}
	return casts, nil
}

// apply converts a value, or each element of an array.
func (c timeCast) apply(f jsonscan.Field) jsonscan.Field {
	return mapStrings(f, func(text []byte) []byte {
		layout := time.DateOnly
		if slices.Contains(text, 'T') {
			layout = time.RFC3339Nano
		}
		iso := string(text)
		if iso == lastDayBC+eraBC {
			iso = lastDayOfYearZero
		}
		at, err := value.ParseTime(layout, iso)
		if err != nil { // infinity stays as it is
			return text
		}
		return c.text(pgtext.StampOf(at))
	})
}

// mapStrings replaces a string, or each string in an array.
func mapStrings(f jsonscan.Field, replace func(text []byte) []byte) jsonscan.Field {
	switch f.Kind {
	case jsonscan.String:
		f.Raw = replace(f.Raw)
	case jsonscan.Array:
		array := []byte{'['}
		jsonscan.Elements(f.Raw, func(e jsonscan.Field) bool {
			if len(array) > 1 {
				array = append(array, ',')
			}
			array = appendField(array, mapStrings(e, replace))
			return true
		})
		f.Raw = append(array, ']')
	}
	return f
}

// text converts a time and formats the result. Around a clock change, two different times can convert to the same
// value. One of them is then written with a UTC offset, so that they remain different spellings of a key.
func (c timeCast) text(at pgtext.Stamp) []byte {
	wall, instant := pgtext.WallAt(at, c.zone), at
	if c.to == toInstant {
		wall, instant = at, pgtext.AtWall(at, c.zone)
	}
	offset := time.FixedZone("", int(time.Duration(wall-instant)*time.Microsecond/time.Second))
	switch {
	case c.to == toTimeOfDay:
		return instant.Time().In(offset).AppendFormat(nil, "15:04:05.999999-07:00:00")
	case wall.Time().Year() == 0: // PostgreSQL calls that year 1 BC
		return instant.Time().In(offset).AppendFormat([]byte("0001"), "-01-02 15:04:05.999999-07:00:00 BC")
	case pgtext.AtWall(wall, c.zone) != instant, pgtext.WallAt(instant, c.zone) != wall, instant.Time().Year() == 0:
		return instant.Time().In(offset).AppendFormat(nil, "2006-01-02 15:04:05.999999-07:00:00")
	case c.to == toWall:
		return wall.Time().AppendFormat(nil, time.RFC3339Nano)
	}
	return instant.Time().AppendFormat(nil, time.RFC3339Nano)
}

// ISO 8601 calls the year before the year 1 the year 0, which PostgreSQL accepts only as 1 BC. Only its last day is in the
// range of a pipeline's times.
const (
	lastDayOfYearZero = "0000-12-31"
	lastDayBC         = "0001-12-31"
	eraBC             = " BC"
)

// respellYearZero rewrites the dates and times in s.found that are on lastDayOfYearZero, and reports whether there were
// any.
func (s *Sink) respellYearZero() (found bool) {
	if s.cfg.URL == "" {
		return false
	}
	day := []byte(lastDayOfYearZero)
	for i := range s.shape.columns {
		f := s.found[i]
		hasDay := bytes.HasPrefix(f.Raw, day) || f.Kind == jsonscan.Array && bytes.Contains(f.Raw, day)
		if !hasDay {
			continue
		}
		typ := strings.TrimSuffix(s.shape.columns[i].BaseType(), "[]")
		if typ != "date" && !strings.HasPrefix(typ, "time") {
			continue
		}
		found = true
		s.found[i] = mapStrings(f, func(text []byte) []byte {
			if clock, ok := bytes.CutPrefix(text, day); ok {
				return fmt.Appendf(nil, "%s%s%s", lastDayBC, clock, eraBC)
			}
			return text
		})
	}
	return found
}

// SetForm implements sinkport.Formed.
func (s abilities) SetForm(form sinkport.Form) {
	s.form = form
	s.cfg.scales = scalesOf(form)
}

// ZonedColumns implements sinkport.Zoned.
func (s abilities) ZonedColumns(ctx context.Context) (names []string, _ error) {
	if s.cfg.URL == "" || s.form.Zone == "" {
		return nil, nil
	}
	fit, err := s.fitTable(ctx, s.db)
	if err != nil {
		return nil, err
	}
	for _, c := range fit.columns {
		from := s.form.Types[c.Name].Postgres
		// In UTC only dates depend on the zone. They have no offset, so the server would read them in its own zone.
		depends := s.form.Zone != time.UTC.String() || strings.HasPrefix(from, "date")
		if depends && timeTargetOf(from, c.BaseType()) != 0 {
			names = append(names, c.Name)
		}
	}
	return names, nil
}
