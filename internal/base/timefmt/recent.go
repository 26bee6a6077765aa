package timefmt

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/tridentd/tridentd/internal/base/mem"
)

// Recent parses timestamps like 2006-01-02T15:04:05.999Z faster than Format.Parse, by remembering the minute of the
// previous one. The zero value is ready for use by one goroutine.
type Recent struct {
	known  bool
	text   [2]uint64 // the text of the previous timestamp, up to its minutes
	minute int64     // in nanoseconds since 1970
}

// Parse returns the nanoseconds since 1970 that a Format without a layout reads from text. ok is false if the text has
// another spelling, is not valid, or is out of range.
func (r *Recent) Parse(text []byte) (nanos int64, ok bool) {
	if len(text) < 20 || len(text) > 30 {
		return 0, false
	}
	head := [2]uint64{binary.LittleEndian.Uint64(text), binary.LittleEndian.Uint64(text[8:])}
	if !r.known || head[0] != r.text[0] || head[1] != r.text[1] {
		return r.learn(text, head)
	}
	tens := text[17] - '0'
	units := text[18] - '0'
	last := len(text) - 1
	if text[16] != ':' || tens > 5 || units > 9 || text[last] != 'Z' {
		return 0, false
	}
	nanos = r.minute + int64(tens*10+units)*int64(time.Second)
	if last == 19 {
		return nanos, true
	}
	if text[19] != '.' || last == 20 {
		return 0, false
	}
	fraction := 0
	for _, c := range text[20:last] {
		c -= '0'
		if c > 9 {
			return 0, false
		}
		fraction = fraction*10 + int(c)
	}
	return nanos + int64(fraction*fractionUnits[last-21]), true
}

func (r *Recent) learn(text []byte, head [2]uint64) (nanos int64, ok bool) {
	var c civil
	if !c.readUTC(mem.Text(text)) || !c.valid() {
		return 0, false
	}
	const limit = math.MaxInt64/int64(time.Second) - 60
	minute := c.wall() - int64(c.second)
	if minute < -limit || minute >= limit {
		return 0, false
	}
	r.known = true
	r.text = head
	r.minute = minute * int64(time.Second)
	return r.minute + int64(c.second)*int64(time.Second) + int64(c.nano), true
}

// ReadsUTCAsIs reports whether a Recent gives the same results as f.
func (f *Format) ReadsUTCAsIs() bool { return f == nil || f.Layout == nil && f.Local == nil }
