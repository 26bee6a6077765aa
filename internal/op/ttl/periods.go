package ttl

import (
	"encoding/binary"
	"iter"
	"math"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// Periods divides the values of one key of an aggregate with a TTL in event time into periods of activity. Values that
// are less than the TTL apart belong to one period, as they would to one session, and the key's row is the aggregate of
// its last period. Earlier periods are kept until the watermark passes their ends, because a value that is out of order
// may still connect them. Which values the row covers therefore does not depend on batch boundaries, if they are on
// time or in order. A period that a late value starts is kept until the watermark has advanced by the TTL.
//
// A key usually has one period. While it has several, its operator writes the values to a log, each as an entry of its
// own with the number of its arrival. The log supplies them when periods are joined.
type Periods struct {
	TTL int64

	held    int64 // the watermark until which the last period is kept, if that is after its end
	last    Period
	added   uint64      // the number of the latest call of Add, from 1
	at      int64       // a time in the period of those values
	earlier opstate.Map // the start of a period, with its varint end
	log     opstate.Map // a time and a number, with the values
	key     []byte
}

// Maps is how many maps of the index the Periods use. They have the lowest numbers.
const Maps = 2

// Period lasts from its first value until the TTL after its last.
type Period struct{ Start, End int64 }

// noPeriod is the last period of a key without values.
var noPeriod = Period{math.MinInt64, math.MinInt64}

func (a Period) overlaps(b Period) bool { return a.Start < b.End && b.Start < a.End }
func (a Period) union(b Period) Period  { return Period{min(a.Start, b.Start), max(a.End, b.End)} }

func periodOf(e opstate.Entry) Period {
	return Period{opstate.TimeOf(e.Key), enc.NewReader(e.Value).Varint()}
}

func (l *Periods) keyOf(at int64) []byte {
	l.key = opstate.AppendTime(l.key[:0], at)
	return l.key
}

// Open starts from nil, or from bytes that begin with what Save has appended. It returns the rest of them.
//
// It also reads an expiry time alone, as an Operator stores it. The key then has one period with an unknown start, so all
// values before that time belong to it.
func (l *Periods) Open(x *index.Index, saved []byte) (rest []byte, _ error) {
	var earlier, log []byte
	r := enc.NewReader(saved)
	l.held = math.MinInt64
	l.last = noPeriod
	l.added = 0
	if saved != nil {
		l.held = r.Varint()
		l.last = Period{math.MinInt64, l.held}
	}
	if len(r.Rest()) > 0 {
		l.last = Period{r.Varint(), r.Varint()}
		l.added = r.Uvarint()
		earlier = r.Bytes()
		log = r.Bytes()
	}
	l.earlier.Open(x, 0, earlier)
	l.log.Open(x, 1, log)
	return r.Rest(), r.Err()
}

// Save appends the periods. They begin with the varint time at which the last is forgotten.
func (l *Periods) Save(dst []byte) []byte {
	dst = enc.AppendVarint(enc.AppendVarint(enc.AppendVarint(dst, max(l.last.End, l.held)), l.last.Start), l.last.End)
	return l.log.AppendSaved(l.earlier.AppendSaved(enc.AppendUvarint(dst, l.added)))
}

// Empty reports whether the key has no period.
func (l *Periods) Empty() bool { return l.last == noPeriod }

// Several reports whether the key has more than one period.
func (l *Periods) Several() bool { return !l.earlier.Empty() }

// First returns the earliest period.
func (l *Periods) First() Period {
	if e, ok := l.earlier.Front(); ok {
		return periodOf(e)
	}
	return l.last
}

// Last returns the latest period.
func (l *Periods) Last() Period { return l.last }

// Expire forgets the periods that have ended by the watermark, with their entries in the log. It reports whether the
// last period is one of them.
func (l *Periods) Expire(watermark int64) (all bool) {
	all = !l.Empty() && max(l.last.End, l.held) <= watermark
	for e, ok := l.earlier.Front(); ok && periodOf(e).End <= watermark; e, ok = l.earlier.Front() {
		l.earlier.Delete(e.Key)
	}
	if all {
		l.last = noPeriod
	}
	first := l.First()
	for e, ok := l.log.Front(); ok && (all || opstate.TimeOf(e.Key) < first.Start); e, ok = l.log.Front() {
		l.log.Delete(e.Key)
	}
	return all
}

// Effect is what some values do to the last period.
type Effect uint8

// The effects of Periods.Add.
const (
	Extends  Effect = iota // they belong to it, or are the key's first
	Joins                  // they belong to it, and connect it with earlier periods
	Follows                // they start a later period
	Precedes               // they belong to an earlier period
)

// Add takes the times of some values that belong to one period. Values that are all before the watermark and before the
// last period count for the first period.
func (l *Periods) Add(watermark int64, values Span) Effect {
	effect, whole := l.Preview(watermark, values)
	l.added++
	l.at = l.periodOfValues(watermark, values).Start
	switch {
	case l.Empty():
		l.held = opstate.Plus(watermark, l.TTL)
	case effect == Follows:
		l.setEarlier(l.last)
		l.held = max(l.held, opstate.Plus(watermark, l.TTL))
	case effect != Extends:
		for e, ok := l.earlier.Preceding(l.keyOf(whole.End)); ok && periodOf(e).overlaps(whole); e, ok = l.earlier.Preceding(e.Key) {
			l.earlier.Delete(e.Key)
		}
	}
	if effect == Precedes {
		l.setEarlier(whole)
	} else {
		l.last = whole
	}
	return effect
}

// Preview returns what Add would, and the period to which the values would then belong.
func (l *Periods) Preview(watermark int64, values Span) (Effect, Period) {
	own := l.periodOfValues(watermark, values)
	switch {
	case l.Empty():
		return Extends, own
	case own.Start >= l.last.End:
		return Follows, own
	case own.Start >= l.last.Start:
		return Extends, l.last.union(own)
	}
	whole, effect := own, Extends
	for e, ok := l.earlier.Preceding(l.keyOf(own.End)); ok && periodOf(e).overlaps(own); e, ok = l.earlier.Preceding(e.Key) {
		whole, effect = whole.union(periodOf(e)), Joins
	}
	if !own.overlaps(l.last) {
		return Precedes, whole
	}
	return effect, l.last.union(whole)
}

// periodOfValues returns the period for which some values count.
func (l *Periods) periodOfValues(watermark int64, values Span) Period {
	own := Period{values.First, opstate.Plus(values.Last, l.TTL)}
	if own.Start < l.last.Start && values.Last < watermark && !own.overlaps(l.last) {
		first := l.First()
		return Period{first.Start, max(own.End, first.End)}
	}
	return own
}

func (l *Periods) setEarlier(period Period) {
	var end [binary.MaxVarintLen64]byte
	l.earlier.Set(l.keyOf(period.Start), enc.AppendVarint(end[:0], period.End))
}

// Number returns the number that the latest call of Add gave to its values. Numbers ascend from 1.
func (l *Periods) Number() uint64 { return l.added }

// Log writes the values of the latest Add to the log.
func (l *Periods) Log(values []byte) { l.log.Set(l.logKey(l.at, l.added), values) }

func (l *Periods) logKey(at int64, number uint64) []byte {
	l.key = enc.AppendUint64(l.keyOf(at), number)
	return l.key
}

// Logged is an entry of the log.
type Logged struct {
	At     int64
	Number uint64
	Values []byte
}

// Logged yields the entries of the periods that start at or after a time, in order of time.
func (l *Periods) Logged(start int64) iter.Seq[Logged] {
	return func(yield func(Logged) bool) {
		for e := range l.log.From(l.keyOf(start)) {
			if !yield(Logged{opstate.TimeOf(e.Key), binary.BigEndian.Uint64(e.Key[opstate.TimeSize:]), e.Value}) {
				return
			}
		}
	}
}

// DropLogged removes the entries of the last period from the log.
func (l *Periods) DropLogged() { l.log.DropFrom(l.keyOf(l.last.Start)) }
