package plantext

import "strings"

// ZoneSetting encodes the name of the source's setting that has the zone to which a column converts its times:
//
//	time zone of column NAME
func ZoneSetting(column string) string { return zoneSettingMark + column }

const zoneSettingMark = "time zone of column "

// ParseZoneSetting is the inverse of ZoneSetting and EventZoneSetting. ok is false for the name of any other setting.
func ParseZoneSetting(setting string) (column string, ok bool) {
	if column, ok = ParseEventZoneSetting(setting); ok {
		return column, true
	}
	return strings.CutPrefix(setting, zoneSettingMark)
}

const eventZoneSettingMark = "time zone of event time column "

// EventZoneSetting replaces ZoneSetting for a column that the event time is read or computed from:
//
//	time zone of event time column NAME
func EventZoneSetting(column string) string { return eventZoneSettingMark + column }

// ParseEventZoneSetting is the inverse of EventZoneSetting. ok is false for the name of any other setting.
func ParseEventZoneSetting(setting string) (column string, ok bool) {
	return strings.CutPrefix(setting, eventZoneSettingMark)
}

// PropertyZoneSetting names the setting of a column that converts a property of the records, such as their timestamp or
// their key, to a zone other than UTC. Its value is "true" if an option states the zone of the input.
func PropertyZoneSetting(column string) string { return "stated zone of " + column }

// Zone returns the zone in the column's type, or "".
func (c Column) Zone() string {
	afterLayout := c.Type[strings.LastIndexByte(c.Type, '"')+1:]
	_, zone, _ := strings.Cut(afterLayout, zoneMark)
	return zone
}
