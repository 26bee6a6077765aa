package vecop

import (
	"encoding/binary"
	"math"

	"github.com/tridentd/tridentd/internal/base/keytable"
)

// pane is a span of time whose instants all belong to the same windows.
type pane struct {
	from, last int64   // its first and its last instant, or any span within it
	all        []int64 // the starts of the windows, earliest first
	isLate     bool    // one of them has closed
	lastClosed int64   // the start of the last one that has
}

// panes finds the groups of rows that belong to several windows. The groups of a key are the same throughout a pane, so
// they are looked up once, and each further row costs one lookup however many windows it has.
type panes struct {
	recent [4]pane // the latest first; rows are roughly in the order of time
	known  int     // how many of them are valid

	keys   keytable.Table // a pane and a key
	ends   []int          // for each of those, the end of its groups
	groups []int32

	numbers []int32 // in keys, of the rows that are being looked up
	rows    []int32 // the block's rows, once for each window
	key     []byte
}

// maxPaneGroups is how many groups panes remembers from one block to the next.
const maxPaneGroups = 1 << 18

func (p *panes) reset() {
	p.keys.Reset()
	p.known = 0
	p.ends = p.ends[:0]
	p.groups = p.groups[:0]
}

// paneOf returns the pane of an instant. It is valid until the next call.
func (s *combineStep) paneOf(at int64) *pane {
	ps := &s.panes
	for i := range ps.recent[:ps.known] {
		if p := &ps.recent[i]; p.from <= at && at <= p.last {
			return p
		}
	}
	all := s.layout.Starts(ps.recent[len(ps.recent)-1].all[:0], at)
	copy(ps.recent[1:], ps.recent[:])
	ps.known = min(ps.known+1, len(ps.recent))
	p := &ps.recent[0]
	*p = pane{from: at, last: at, all: all}
	p.lastClosed, p.isLate = s.c.mark.LastClosed(&s.layout, all)
	every := s.layout.Slide
	if every == 0 {
		every = s.layout.Size
	}
	// The pane ends where a window starts or ends. In a time zone, and where that could overflow, it stays one instant.
	first := all[0]
	last := all[len(all)-1]
	end := s.layout.End(all[0])
	if s.layout.Zone == nil && first >= math.MinInt64+every && last <= math.MaxInt64-every && end < math.MaxInt64 {
		p.from, p.last = max(last, end-every), min(last+every, end)-1
	}
	return p
}

// rowTime returns the time that decides the windows of row i.
func (s *combineStep) rowTime(i int32, batchTime int64) int64 {
	if s.times == nil {
		return batchTime
	}
	return s.times.Int[s.f.records[i]]
}

// groupByPane returns each row once for each window that contains it, and finds the group of each.
func (s *combineStep) groupByPane(sel []int32) []int32 {
	ps, batchTime := &s.panes, s.t.tc.Batch.Time.UnixNano()
	ps.rows = ps.rows[:0]
	if s.layout.Slide == 0 { // a row has one window, so there is nothing to share
		s.starts = s.starts[:0]
		for _, i := range sel {
			for _, start := range s.paneOf(s.rowTime(i, batchTime)).all {
				ps.rows = append(ps.rows, i)
				s.starts = append(s.starts, start)
			}
		}
		s.group(ps.rows)
		return ps.rows
	}
	s.chooseEncodings()
	keys, ends := s.key[:0], s.keyEnds[:0]
	ps.numbers = ps.numbers[:0]
	for n, i := range sel {
		p := s.paneOf(s.rowTime(i, batchTime))
		keys = binary.LittleEndian.AppendUint64(keys, uint64(p.all[0]))
		keys = binary.LittleEndian.AppendUint32(keys, uint32(len(p.all)))
		keys = s.appendGroupKey(keys, int(i))
		ends = append(ends, len(keys))
		if len(keys) >= keysAtOnce || n == len(sel)-1 {
			ps.numbers = ps.keys.NumberAll(ps.numbers, keys, ends)
			keys, ends = keys[:0], ends[:0]
		}
	}
	s.key, s.keyEnds = keys, ends
	for k, n := range ps.numbers {
		if int(n) == len(ps.ends) {
			s.addPaneKey(sel[k], s.paneOf(s.rowTime(sel[k], batchTime)))
		}
		from := 0
		if n > 0 {
			from = ps.ends[n-1]
		}
		for _, g := range ps.groups[from:ps.ends[n]] {
			ps.rows = append(ps.rows, sel[k])
			s.groups = append(s.groups, g)
		}
	}
	return ps.rows
}

// addPaneKey looks up the groups of row i, which is the first with its key in its pane.
func (s *combineStep) addPaneKey(i int32, p *pane) {
	ps := &s.panes
	keys, ends := s.key[:0], s.keyEnds[:0]
	ps.key = s.appendGroupKey(ps.key[:0], int(i))
	for _, start := range p.all {
		keys = append(s.appendWindow(keys, start), ps.key...)
		ends = append(ends, len(keys))
	}
	ps.groups = s.c.groups.NumberAll(ps.groups, keys, ends)
	s.key = keys
	s.keyEnds = ends
	ps.ends = append(ps.ends, len(ps.groups))
}
