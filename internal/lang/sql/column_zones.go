package sql

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file decides to which zone a column without one converts the times of its input that have one.

// noZone is the value of a column's option zone with which its input is not converted to the pipeline's zone.
const noZone = "none"

// hasFixedType reports whether a column takes no options for its type, except the zones noZone and UTC. That holds for
// the properties of a record, apart from the fields of its key.
func hasFixedType(column string) bool {
	_, isKeyField := catalog.KeyPath(column)
	return catalog.IsProperty(column) && !isKeyField
}

// isZoneOf reports whether one of optionsByColumn is the zone of a column.
func isZoneOf(o sqlfile.Option, column string) bool {
	return slices.Equal(o.Path, []string{"types", column, "zone"})
}

// setsZone reports whether one of optionsByColumn gives a zone to a column.
func setsZone(o sqlfile.Option, column, zone string) bool {
	return isZoneOf(o, column) && len(o.Values) == 1 && strings.EqualFold(o.Values[0].Text, zone)
}

// hasZoneOption reports whether any option of a table gives a zone to a column.
func hasZoneOption(t *sqlfile.Table, column, zone string) bool {
	return slices.ContainsFunc(optionsByColumn(t), func(o sqlfile.Option) bool { return setsZone(o, column, zone) })
}

// withoutOwnZones removes the zones that only SQL has from optionsByColumn: noZone, and UTC for a column with a fixed type.
func withoutOwnZones(t *sqlfile.Table, options []sqlfile.Option) []sqlfile.Option {
	for _, c := range t.Columns {
		if c.Type.Kind != sqlfunc.Timestamp.Kind && c.Type.Kind != sqlfunc.Date.Kind {
			continue
		}
		options = slices.DeleteFunc(options, func(o sqlfile.Option) bool {
			return setsZone(o, c.Name, noZone) || hasFixedType(c.Name) && setsZone(o, c.Name, time.UTC.String())
		})
	}
	return options
}

// readingZone returns catalog.SQLColumn.Zone. The columns of a replicated table have the types of its database.
func (s *script) readingZone(source *decl.Source, c sqlquery.Column) *time.Location {
	if s.content.Locale.Zone == "" || source.Decode.Kind == decl.ReplicatedRows {
		return nil
	}
	if hasZoneOption(s.table(source.Name), c.Name, noZone) {
		return nil
	}
	return s.content.Locale.Location()
}

// zoneSettings returns the settings that say to which zone the used columns convert their times.
func (s *script) zoneSettings(t *sqlfile.Table, format *catalog.Format) (all []plan.Setting) {
	if format.Replicated {
		return nil
	}
	for _, c := range t.Columns {
		zone := s.targetZone(t, c, format)
		switch {
		case zone == "":
		case feedsEventTime(t, c.Name):
			all = append(all, plan.Setting{Name: plantext.EventZoneSetting(c.Name), Value: zone, Optional: true})
		case s.usesColumn(t, c.Name):
			all = append(all, plan.Setting{Name: plantext.ZoneSetting(c.Name), Value: zone, Optional: true})
		}
		if catalog.IsProperty(c.Name) && zone != "" && zone != time.UTC.String() {
			isStated := slices.ContainsFunc(optionsByColumn(t), func(o sqlfile.Option) bool { return isZoneOf(o, c.Name) })
			all = append(all, plan.Setting{
				Name: plantext.PropertyZoneSetting(c.Name), Value: strconv.FormatBool(isStated), Policy: true, Optional: true,
			})
		}
	}
	return all
}

// targetZone names the zone to which a column converts its times, or returns "" if it converts none. All timestamps are
// converted, and so are the dates of a format with a schema. Such a format can also have local times for a timestamptz.
func (s *script) targetZone(t *sqlfile.Table, c sqlquery.Column, format *catalog.Format) string {
	hasSchema := format.Schema.InSchema != nil
	switch kind := c.Type.Kind; {
	case kind == sqlfunc.Timestamp.Kind, kind == sqlfunc.Date.Kind && hasSchema:
		if hasZoneOption(t, c.Name, noZone) {
			return time.UTC.String()
		}
		return cmp.Or(s.content.Locale.Zone, time.UTC.String())
	case kind == sqlfunc.Timestamptz.Kind && hasSchema && s.content.Locale.Zone != "" && !catalog.IsProperty(c.Name):
		return "UTC, also from local times"
	}
	return ""
}

// feedsEventTime reports whether a column is the event time of its table, or that is computed from it.
func feedsEventTime(t *sqlfile.Table, column string) bool {
	if t.GeneratedTime != nil {
		return readsColumn(t.GeneratedTime.Tree(), "", column)
	}
	return column == t.Time
}
