package timefmt

import (
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
)

// A local time has no zone. It is stored as the instant at which a clock in UTC shows it.

// InLocal returns the local time that the clocks of a zone show at t.
func InLocal(t value.Instant, zone *time.Location) (value.Instant, error) {
	if t.IsInfinite() {
		return t, nil
	}
	return value.InstantOf(Wall(t.Time(), zone))
}

// FromLocal is the inverse of InLocal, by the rules of AtWall.
func FromLocal(t value.Instant, zone *time.Location) (value.Instant, error) {
	if t.IsInfinite() {
		return t, nil
	}
	return value.InstantOf(AtWall(t.Time(), zone))
}

// AppendLocalJSON is value.AppendJSON, but omits the Z that would make a local time, or those in a list, a time in UTC.
func AppendLocalJSON(dst []byte, v value.Value) []byte { return appendLocal(dst, v, value.AppendJSON) }

// AppendLocalText is the same for value.AppendText.
func AppendLocalText(dst []byte, v value.Value) []byte { return appendLocal(dst, v, value.AppendText) }

func appendLocal(dst []byte, v value.Value, appendValue func([]byte, value.Value) []byte) []byte {
	start := len(dst)
	dst = appendValue(dst, v)
	if !hasOnlyTimes(v) {
		return dst
	}
	text := slices.DeleteFunc(dst[start:], func(c byte) bool { return c == 'Z' })
	return dst[:start+len(text)]
}

// hasOnlyTimes reports whether v is a time or null, or a list of those.
func hasOnlyTimes(v value.Value) bool {
	if v.Kind() == value.List {
		return !slices.ContainsFunc(v.List(), func(element value.Value) bool { return !hasOnlyTimes(element) })
	}
	return v.Kind() == value.Time || v.IsNull()
}

// LocalProperty marks the timestamps without a zone in the Avro schema that stands for a Parquet file. Its value is true.
const LocalProperty = "parquet.local"

// WithoutLocalMarks returns the header of a file without LocalProperty, which stored fingerprints do not cover.
func WithoutLocalMarks(header []string) (plain []string) {
	for _, text := range header {
		plain = append(plain, strings.ReplaceAll(text, `"`+LocalProperty+`":true,`, ""))
	}
	return plain
}
