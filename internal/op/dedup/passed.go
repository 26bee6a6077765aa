package dedup

import (
	"math"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// passedRow is what firstInTime remembers of a row.
type passedRow struct {
	at        int64 // its event time, or unknownTime
	expires   int64 // the TTL after that
	forgotten int64 // the watermark that removes it
}

// unknownTime is the time of a row of which only the expiry is known. Every row before that expiry counts as its
// duplicate, because it may be one.
const unknownTime = math.MinInt64

// noRow is the latest row of a key that has none.
var noRow = passedRow{at: unknownTime, expires: math.MinInt64, forgotten: math.MinInt64}

// passedRows holds the rows of one key that have passed and are not yet forgotten.
//
// Most keys have a single row, and use neither the maps nor the index. But a key can have one for each TTL between the
// watermark and its latest time, and any number of late ones. A row then costs a few reads and writes of the index.
type passedRows struct {
	ttl int64

	index  *index.Index
	now    int64
	wake   int64 // when the last of the rows is forgotten
	latest passedRow

	usesMaps bool        // the maps are open for the current key
	earlier  opstate.Map // the rows before the latest, by time
	queue    opstate.Map // the same rows in the order in which they are forgotten, which differs if some were late

	key, lifetime []byte
}

// open starts from a key's stored value, which may be nil, and forgets the rows that are due at the watermark.
func (p *passedRows) open(x *index.Index, val []byte, watermark int64) error {
	p.index = x
	p.now = watermark
	p.usesMaps = false
	if val == nil || wakeOf(val) <= watermark {
		clearTails(x, val)
		p.clear()
		return nil
	}
	if err := p.load(val); err != nil {
		return err
	}
	p.advance(watermark)
	return nil
}

// advance forgets the rows that are due at the watermark.
func (p *passedRows) advance(watermark int64) {
	p.now = watermark
	if p.wake <= watermark {
		p.clear()
	} else if p.usesMaps {
		p.forget()
	}
}

// forget removes the rows that are due. At least one of the key's rows is not.
func (p *passedRows) forget() {
	for e, ok := p.queue.Front(); ok && opstate.TimeOf(e.Key) <= p.now; e, ok = p.queue.Front() {
		p.earlier.Delete(e.Key[opstate.TimeSize:])
		p.queue.Delete(e.Key)
	}
	if p.latest.forgotten > p.now {
		return
	}
	if e, ok := p.earlier.Preceding(p.timeKey(p.latest.at)); ok {
		p.latest = rowOf(e)
		p.earlier.Delete(e.Key)
		p.queue.Delete(p.queueKey(p.latest))
	}
}

// clear removes all rows.
func (p *passedRows) clear() {
	if p.usesMaps {
		p.earlier.Clear()
		p.queue.Clear()
	}
	p.usesMaps = false
	p.latest = noRow
	p.wake = math.MinInt64
}

func (p *passedRows) isEmpty() bool { return p.latest == noRow }

// isRepeatedAt reports whether a row with the given time is a duplicate. Only its two neighbours in time can make it
// one.
func (p *passedRows) isRepeatedAt(at int64) bool {
	if at >= p.latest.at {
		return at < p.latest.expires
	}
	next := p.latest.at
	if p.usesMaps {
		if e, ok := p.earlier.AtOrAfter(p.timeKey(at)); ok {
			next = opstate.TimeOf(e.Key)
		}
	}
	if next < opstate.Plus(at, p.ttl) {
		return true
	}
	if !p.usesMaps {
		return false
	}
	previous, ok := p.earlier.Preceding(p.timeKey(at))
	return ok && at < rowOf(previous).expires
}

// add remembers a row that is not a duplicate.
func (p *passedRows) add(row passedRow) {
	if row.forgotten <= p.now { // the watermark is at the end of time
		return
	}
	p.wake = max(p.wake, row.forgotten)
	if row.at >= p.latest.at {
		row, p.latest = p.latest, row
	}
	if row == noRow {
		return
	}
	if !p.usesMaps {
		p.openMaps(nil, nil)
	}
	p.lifetime = appendLifetime(p.lifetime[:0], row)
	p.earlier.Set(p.timeKey(row.at), p.lifetime)
	p.queue.Set(p.queueKey(row), nil)
}

func (p *passedRows) openMaps(earlier, queue []byte) {
	p.earlier.Open(p.index, 0, earlier)
	p.queue.Open(p.index, 1, queue)
	p.usesMaps = true
}

// timeKey returns a key of passedRows.earlier. It is valid until the next call of timeKey or queueKey.
func (p *passedRows) timeKey(at int64) []byte {
	p.key = opstate.AppendTime(p.key[:0], at)
	return p.key
}

// queueKey is like timeKey for passedRows.queue.
func (p *passedRows) queueKey(row passedRow) []byte {
	p.key = opstate.AppendTime(p.timeKey(row.forgotten), row.at)
	return p.key
}
