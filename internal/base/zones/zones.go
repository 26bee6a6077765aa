// Package zones loads named time zones, and summarizes their rules so that an update of the machine's database can be
// noticed.
package zones

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	_ "time/tzdata" // for machines without a list of zones
)

var (
	loaded sync.Map // maps a zone's name to its *time.Location
	count  atomic.Int64
)

// Load returns the zone with an IANA name. Its rules stay the same for the life of the process.
func Load(name string) (*time.Location, error) {
	if z, ok := loaded.Load(name); ok {
		return z.(*time.Location), nil
	}
	z, err := time.LoadLocation(name)
	if err != nil {
		return nil, err
	}
	first, known := loaded.LoadOrStore(name, z)
	if !known {
		count.Add(1)
	}
	return first.(*time.Location), nil
}

// Count returns the number of zones that the process has loaded.
func Count() int64 { return count.Load() }

// Loaded returns the names of the zones that the process has loaded, sorted.
func Loaded() (names []string) {
	for name := range loaded.Range {
		names = append(names, name.(string))
	}
	slices.Sort(names)
	return names
}

// Rules has a checksum of a zone's offsets for each year from FirstYear on. The first one also covers earlier years.
type Rules []uint32

// The years of Rules. Later years repeat the rules of the last.
const FirstYear, lastYear = 1970, 2099

// RulesOf summarizes a zone.
func RulesOf(z *time.Location) Rules {
	rules := make(Rules, lastYear-FirstYear+1)
	previous := 0
	for t := (time.Time{}).In(z); t.UTC().Year() <= lastYear; {
		if _, offset := t.Zone(); offset != previous {
			sum := &rules[max(t.UTC().Year()-FirstYear, 0)]
			change := binary.AppendVarint(binary.AppendVarint(nil, t.Unix()), int64(offset))
			*sum, previous = crc32.Update(*sum, crc32.IEEETable, change), offset
		}
		switch _, end := t.ZoneBounds(); {
		case end.IsZero():
			return rules
		case end.After(t):
			t = end
		default: // beyond its table of transitions, Go ends a leap year one day early
			t = t.Add(24 * time.Hour)
		}
	}
	return rules
}

// Differ returns the first year in which two summaries differ.
func (r Rules) Differ(other Rules) (year int, differ bool) {
	for i := range min(len(r), len(other)) {
		if r[i] != other[i] {
			return FirstYear + i, true
		}
	}
	return 0, false
}
