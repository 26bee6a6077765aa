package keyedwindow

import (
	"cmp"
	"math"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// maxListedSessions is how many open sessions a key's value holds before they move into a map. It decides what is
// stored, so a change needs a new semantics version.
const maxListedSessions = 256

// closingSessions is how many sessions of that map are in memory while they close.
const closingSessions = 1024

// The maps of a key.
const (
	closedMap = iota
	openMap
)

// indexedSessions describes the open sessions of a key that has many. They are the entries of a map, by their ends, so
// that a batch reads only those that it changes or closes.
type indexedSessions struct {
	count             int64 // 0 if the key's value lists its sessions
	firstEnd, lastEnd int64
	lastChunk         uint64 // see chunker.lastID
	saved             []byte // the map
}

// indexedMark begins stored indexedSessions. The map of closed sessions begins with its length, which is never 0.
const indexedMark = 0

// readIndexed reads nothing if the key has no indexed sessions.
func readIndexed(r *enc.Reader) indexedSessions {
	if rest := r.Rest(); len(rest) == 0 || rest[0] != indexedMark {
		return indexedSessions{}
	}
	r.Byte()
	return indexedSessions{r.Varint(), r.Varint(), r.Varint(), r.Uvarint(), r.Bytes()}
}

func (x *indexedSessions) appendTo(dst []byte) []byte {
	dst = append(dst, indexedMark)
	dst = enc.AppendVarint(dst, x.count)
	dst = enc.AppendVarint(dst, x.firstEnd)
	dst = enc.AppendVarint(dst, x.lastEnd)
	dst = enc.AppendUvarint(dst, x.lastChunk)
	return enc.AppendBytes(dst, x.saved)
}

// endKey returns a key of the map, which is valid until o.key is used again.
func (o *Session) endKey(end int64) []byte {
	o.key = opstate.AppendTime(o.key[:0], end)
	return o.key
}

// loadEntry appends an entry of the map to o.open.
func (o *Session) loadEntry(e opstate.Entry) error {
	v, err := o.chunks.load(&o.Aggregate, e.Value[opstate.TimeSize:])
	if err != nil {
		return opstate.Corrupt(err)
	}
	o.open = append(o.open, session{span: span{opstate.TimeOf(e.Value), opstate.TimeOf(e.Key)}, content: v})
	return nil
}

// loadTouched loads the indexed sessions that the deltas can join into o.open. It writes nothing.
func (o *Session) loadTouched(c *plan.KeyContext, deltas [][]byte) error {
	o.byEnd.Open(c.Index, openMap, o.indexed.saved)
	var reaches []span
	for _, b := range deltas {
		d, err := ReadDelta(b)
		if err != nil {
			return err
		}
		if o.ByBatch {
			d.Time = c.Now
		}
		if d.Time < o.indexed.lastEnd {
			reaches = append(reaches, o.reach(&d))
		}
	}
	slices.SortFunc(reaches, func(a, b span) int { return cmp.Compare(a.start, b.start) })
	next := int64(math.MinInt64) // no session that remains to be loaded starts earlier
	for _, reach := range reaches {
		if reach.end <= next {
			continue
		}
		from := max(reach.start, next)
		next = math.MaxInt64
		for e := range o.byEnd.From(o.endKey(from + 1)) {
			if start := opstate.TimeOf(e.Value); start >= reach.end {
				next = start
				break
			}
			if err := o.loadEntry(e); err != nil {
				return err
			}
		}
	}
	return nil
}

// needsIndex reports whether the open sessions belong in the map after this batch.
func (o *Session) needsIndex() bool {
	if o.indexed.count > 0 {
		return true
	}
	beyond := len(o.open) - maxListedSessions
	return beyond > 0 && !o.timings.Closes(o.open[beyond-1].end) && !o.inOneValue
}

// indexOpen moves o.open into the map, in place of the sessions that were loaded from it.
func (o *Session) indexOpen(c *plan.KeyContext) {
	x := &o.indexed
	if x.count == 0 {
		o.byEnd.Open(c.Index, openMap, nil)
		x.lastEnd = math.MinInt64
	} else {
		for i := range o.was {
			o.byEnd.Delete(o.endKey(o.was[i].end))
		}
		x.count -= int64(len(o.was))
	}
	for i := range o.open {
		s := &o.open[i]
		o.val = opstate.AppendTime(o.val[:0], s.start)
		o.val = append(o.val, o.chunks.encode(&s.content)...)
		o.byEnd.Set(o.endKey(s.end), o.val)
		x.lastEnd = max(x.lastEnd, s.end)
	}
	x.count += int64(len(o.open))
	x.lastChunk = o.chunks.lastID
	o.open = o.open[:0]
}

// closeIndexed is close for the sessions in the map, which it then saves.
func (o *Session) closeIndexed(c *plan.KeyContext, key []byte) error {
	for more := true; more; {
		if err := o.takeClosing(); err != nil {
			return err
		}
		more = len(o.open) == closingSessions
		if err := o.publish(c, key); err != nil {
			return err
		}
		if err := o.close(c, key); err != nil {
			return err
		}
	}
	o.indexed.saved = o.byEnd.Save(nil)
	return nil
}

// takeClosing moves up to closingSessions sessions that close from the map to o.open.
func (o *Session) takeClosing() error {
	for e, ok := o.byEnd.Front(); ok; e, ok = o.byEnd.Front() {
		o.indexed.firstEnd = opstate.TimeOf(e.Key)
		if !o.timings.Closes(o.indexed.firstEnd) || len(o.open) == closingSessions {
			break
		}
		if err := o.loadEntry(e); err != nil {
			return err
		}
		o.byEnd.Delete(e.Key)
		o.indexed.count--
	}
	return nil
}
