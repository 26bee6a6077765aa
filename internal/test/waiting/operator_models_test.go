package waiting

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"
)

// The models follow the manual, and use no code of the engine. All times are minutes since origin.

// round is the input of one run, and the settings that it runs under. The events of each side have different times, in
// ascending order. The last of them is at until, which is the watermark afterwards.
type round struct {
	settings
	sides [2][]event // invoices and payments
	until int
	inSQL bool
}

func (r round) invoices() []event { return r.sides[0] }

func (e event) minute() int { return int(e.At.Sub(origin) / time.Minute) }

// outcome is a result that a model emits or retracts.
type outcome struct {
	pair
	round int
	// isRetracted says that an earlier result is taken back.
	isRetracted bool
	// covers has the ids of the events that the result accounts for. isHeld says that it has waited in the operator.
	covers []int64
	isHeld bool
	// reach is the earliest time of an event that can affect a result which the engine withholds after a gap in the input.
	// It is nil for other results.
	reach *int
}

const (
	never = math.MaxInt
	// wallClock stands for the time of every batch. It is later than all events, and no duration passes during a test.
	wallClock = 1 << 20
	century   = 100 * 365 * 24 * 60
)

func idsOf(events []event) (ids []int64) {
	for _, e := range events {
		ids = append(ids, e.ID)
	}
	return ids
}

// sumOf returns the result of a window.
func sumOf(events []event) (sum int64) {
	for _, e := range events {
		sum += e.ID
	}
	return sum
}

func closedWindow(round int, events []event, reach *int) outcome {
	return outcome{pair: pair{A: sumOf(events)}, round: round, covers: idsOf(events), isHeld: true, reach: reach}
}

// showing adds the row of a window that is open after a round to the outcomes, and its retraction in the next round.
func showing(all []outcome, r round, open outcome) []outcome {
	if !r.ShowsOpen {
		return all
	}
	retraction := open
	retraction.round++
	retraction.isRetracted = true
	return append(all, open, retraction)
}

// replacing returns the outcomes with which a round replaces all current results.
func replacing(round int, before, after []pair) (all []outcome) {
	for _, p := range before {
		all = append(all, outcome{pair: p, round: round, isRetracted: true})
	}
	for _, p := range after {
		all = append(all, outcome{pair: p, round: round})
	}
	return all
}

func passModel(rounds []round) (all []outcome) {
	for n, r := range rounds {
		for _, e := range r.invoices() {
			all = append(all, outcome{pair: pair{A: e.ID}, round: n, covers: []int64{e.ID}})
		}
	}
	return all
}

// windowStart returns the latest boundary of some windows that is not after a time.
func (s settings) windowStart(at int) int {
	slide, offset := cmp.Or(s.Slide, s.Size), s.Offset
	if s.Zone == india {
		offset -= indiaOffset
	}
	return at - ((at-offset)%slide+slide)%slide
}

// windowsOf returns the end of each window that holds a time, by its start.
func (s settings) windowsOf(at int) map[int]int {
	ends := map[int]int{}
	if !s.InMonths {
		for start := s.windowStart(at); start+s.Size > at; start -= cmp.Or(s.Slide, s.Size) {
			ends[start] = start + s.Size
		}
		return ends
	}
	size, slide, offset := s.months()
	if s.Zone == india {
		offset -= indiaOffset
	}
	boundary := func(month int) int { return event{At: origin.AddDate(0, month, 0)}.minute() + offset }
	for month := 0; month >= -size; month -= cmp.Or(slide, size) { // a window of each size starts in the month of origin
		if boundary(month) <= at && at < boundary(month+size) {
			ends[boundary(month)] = boundary(month + size)
		}
	}
	return ends
}

// matchable returns the first and the last time of a row that can match one of a side.
func (s settings) matchable(side, at int) (first, last int) {
	switch {
	case s.Shape == "window":
		return s.windowStart(at), s.windowStart(at) + s.Size - 1
	case s.Shape == "within":
		return at - s.Size, at + s.Size
	case side == 0:
		return at - s.Offset, at + s.Size
	}
	return at - s.Size, at + s.Offset
}

// conditions has the further conditions of joins.
var conditions = map[string]func(invoice, payment event) bool{
	"":      func(_, _ event) bool { return true },
	"even":  func(invoice, payment event) bool { return (invoice.ID+payment.ID)%2 == 0 },
	"later": func(invoice, payment event) bool { return invoice.ID < payment.ID },
}

// keepsUnmatched reports whether a join emits the rows of a side that have no match.
func (s settings) keepsUnmatched(side int) bool {
	return s.Kind == "full" || side == 0 && (s.Kind == "left" || s.Kind == "anti") || side == 1 && s.Kind == "right"
}

func alone(side int, e event) pair {
	if side == 0 {
		return pair{A: e.ID}
	}
	return pair{B: e.ID}
}

func intervalModel(rounds []round) (all []outcome) {
	var waiting [2][]event
	isMatched := map[int64]bool{}
	watermark := 0
	for n, r := range rounds {
		expire := func() {
			for side := range waiting {
				waiting[side] = slices.DeleteFunc(waiting[side], func(e event) bool {
					first, last := r.matchable(side, e.minute())
					if r.inSQL && r.Shape == "window" { // the rows of a window can be that far apart
						first, last = e.minute()-r.Size, e.minute()+r.Size-1
					}
					if last < watermark && !isMatched[e.ID] && r.keepsUnmatched(side) {
						all = append(all, outcome{pair: alone(side, e), round: n, covers: []int64{e.ID}, isHeld: true, reach: &first})
					}
					return last < watermark
				})
			}
		}
		expire() // an edit may have shortened the wait
		for side, events := range r.sides {
			for _, e := range events {
				first, last := r.matchable(side, e.minute())
				for _, other := range waiting[1-side] {
					var both [2]event
					both[side], both[1-side] = e, other
					if e.Key != other.Key || other.minute() < first || other.minute() > last || !conditions[r.Condition](both[0], both[1]) {
						continue
					}
					isMatched[e.ID] = true
					isMatched[other.ID] = true
					if r.Kind != "anti" {
						all = append(all, outcome{pair: pair{both[0].ID, both[1].ID}, round: n, covers: idsOf(both[:])})
					}
				}
				waiting[side] = append(waiting[side], e)
			}
		}
		watermark = r.until
		expire()
	}
	return all
}

// clock returns the time that a TTL counts, given an event time.
func (s settings) clock(at int) int {
	if s.ByBatch {
		return wallClock
	}
	return at
}

// expiry returns the time at which a row expires that an event has changed.
func (s settings) expiry(e event) int {
	if s.TTL == 0 {
		return never
	}
	return s.clock(e.minute()) + s.TTL
}

// expiring is a row with a TTL. It keeps its expiry through an edit.
type expiring struct {
	event
	sum     int64
	expires int
}

// retracts reports whether an unbounded join can take a result back.
func (s settings) retracts() bool { return s.Kind != "inner" && (s.Kind != "semi" || s.TTL > 0) }

// unboundedModel joins the rows that have not expired. After an edit of the TTL, the rows of a key get the new one when
// the first of them was to expire.
func unboundedModel(rounds []round) (all []outcome) {
	var stored [2][]event
	var current []pair
	var lastID int64
	stamps, timers := map[int64]int{}, map[string]int{}
	watermark := 0
	for n, r := range rounds {
		setTimer := func(e event) { timers[e.Key] = min(cmp.Or(timers[e.Key], never), stamps[e.ID]+r.TTL) }
		expire := func() {
			now := r.clock(watermark)
			due := maps.Clone(timers)
			maps.DeleteFunc(due, func(_ string, at int) bool { return r.TTL == 0 || at > now })
			maps.DeleteFunc(timers, func(key string, _ int) bool { return due[key] != 0 })
			for side := range stored {
				stored[side] = slices.DeleteFunc(stored[side], func(e event) bool { return due[e.Key] != 0 && stamps[e.ID]+r.TTL <= now })
			}
			for _, e := range slices.Concat(stored[:]...) {
				if due[e.Key] != 0 {
					setTimer(e)
				}
			}
		}
		expire()
		for side, events := range r.sides {
			for _, e := range events {
				stored[side] = append(stored[side], e)
				stamps[e.ID] = r.clock(e.minute())
				setTimer(e)
			}
		}
		for _, p := range r.join(stored) {
			isOld := r.Kind == "inner" && max(p.A, p.B) <= lastID // an earlier condition has dropped it
			if !r.retracts() && !isOld && !slices.Contains(current, p) {
				all = append(all, outcome{pair: p, round: n})
				current = append(current, p)
			}
		}
		lastID = slices.Max(append(idsOf(r.sides[1]), lastID))
		watermark = r.until
		expire()
		if r.retracts() {
			all = append(all, replacing(n, current, r.join(stored))...)
			current = r.join(stored)
		}
	}
	return all
}

// join returns the results of an unbounded join of some rows.
func (s settings) join(stored [2][]event) (results []pair) {
	isMatched := map[int64]bool{}
	for _, invoice := range stored[0] {
		for _, payment := range stored[1] {
			if invoice.Key != payment.Key || !conditions[s.Condition](invoice, payment) {
				continue
			}
			isMatched[invoice.ID] = true
			isMatched[payment.ID] = true
			if s.Kind != "semi" && s.Kind != "anti" {
				results = append(results, pair{invoice.ID, payment.ID})
			}
		}
	}
	for side, rows := range stored {
		for _, e := range rows {
			if isMatched[e.ID] && s.Kind == "semi" && side == 0 || !isMatched[e.ID] && s.keepsUnmatched(side) {
				results = append(results, alone(side, e))
			}
		}
	}
	return results
}

func windowModel(rounds []round) (all []outcome) {
	type window struct {
		key        string
		start, end int
	}
	open := map[window][]event{}
	for n, r := range rounds {
		if r.ByBatch { // none of them closes
			return nil
		}
		for _, e := range r.invoices() {
			for start, end := range r.windowsOf(e.minute()) {
				w := window{e.Key, start, end}
				open[w] = append(open[w], e)
			}
		}
		for w, events := range open {
			if w.end+r.Lateness <= r.until {
				all = append(all, closedWindow(n, events, &w.start))
				delete(open, w)
			} else if r.Lateness == 0 || w.end <= r.until {
				all = showing(all, r, closedWindow(n, events, &w.start))
			}
		}
	}
	return all
}

func sessionModel(rounds []round) (all []outcome) {
	var open [][]event
	for n, r := range rounds {
		if r.ByBatch { // none of them closes
			return nil
		}
		endOf := func(events []event) int { return events[len(events)-1].minute() + r.Size }
		for _, e := range r.invoices() {
			takes := func(events []event) bool { return events[0].Key == e.Key && e.minute() < endOf(events) }
			if i := slices.IndexFunc(open, takes); i >= 0 {
				open[i] = append(open[i], e)
			} else {
				open = append(open, []event{e})
			}
		}
		var stillOpen [][]event
		for _, events := range open {
			result := closedWindow(n, events, new(events[0].minute()-r.Size+1)) // a whole gap separates sessions
			if endOf(events)+r.Lateness <= r.until {
				all = append(all, result)
				continue
			}
			stillOpen = append(stillOpen, events)
			if r.Lateness == 0 || endOf(events) <= r.until {
				all = showing(all, r, result)
			}
		}
		open = stillOpen
	}
	return all
}

func countModel(rounds []round) (all []outcome) {
	seen := map[string][]event{}
	for n, r := range rounds {
		for _, e := range r.invoices() {
			seen[e.Key] = append(seen[e.Key], e)
			start := len(seen[e.Key]) - r.Size
			closes := start >= 0 && start%cmp.Or(r.Slide, r.Size) == 0
			if r.Trailing {
				closes = len(seen[e.Key])%r.Slide == 0
			}
			if closes {
				all = append(all, closedWindow(n, seen[e.Key][max(start, 0):], nil))
			}
		}
	}
	return all
}

func dedupModel(rounds []round) (all []outcome) {
	if rounds[0].Last {
		return expiringModel(rounds, func(e expiring) int64 { return e.ID })
	}
	expires := map[string]int{}
	for n, r := range rounds {
		for _, e := range r.invoices() {
			until, isKnown := expires[e.Key]
			if !isKnown || r.TTL > 0 && until <= r.clock(e.minute()) {
				expires[e.Key] = r.expiry(e)
				all = append(all, outcome{pair: pair{A: e.ID}, round: n})
			}
		}
		maps.DeleteFunc(expires, func(_ string, until int) bool { return r.TTL > 0 && until <= r.clock(r.until) })
	}
	return all
}

func ttlModel(rounds []round) []outcome {
	if rounds[0].IsTable {
		return expiringModel(rounds, func(e expiring) int64 { return e.ID })
	}
	return expiringModel(rounds, func(e expiring) int64 { return e.sum })
}

// expiringModel keeps one row for each key of the invoices, until it expires.
func expiringModel(rounds []round, resultOf func(expiring) int64) (all []outcome) {
	rows := map[string]expiring{}
	var current []pair
	for n, r := range rounds {
		for _, e := range r.invoices() {
			next := expiring{event: e, sum: e.ID, expires: r.expiry(e)}
			if old, exists := rows[e.Key]; exists && old.expires > r.clock(e.minute()) {
				next.sum += old.sum
				if old.expires != never {
					next.expires = max(next.expires, old.expires)
				}
			}
			rows[e.Key] = next
		}
		maps.DeleteFunc(rows, func(_ string, e expiring) bool { return r.TTL > 0 && e.expires <= r.clock(r.until) })
		var next []pair
		for _, e := range rows {
			next = append(next, pair{A: resultOf(e)})
		}
		all = append(all, replacing(n, current, next)...)
		current = next
	}
	return all
}

// inTimeOrder calls a function for each invoice, in the round in which the watermark passes it.
func inTimeOrder(rounds []round, release func(n int, e event)) {
	var waiting []event
	for n, r := range rounds {
		waiting = append(waiting, r.invoices()...)
		for len(waiting) > 0 && waiting[0].minute() < r.until {
			release(n, waiting[0])
			waiting = waiting[1:]
		}
	}
}

// asOfModel pairs each invoice with the latest payment of its key that is not later.
func asOfModel(rounds []round) (all []outcome) {
	inTimeOrder(rounds, func(n int, e event) {
		result := pair{A: e.ID}
		for _, r := range rounds {
			for _, payment := range r.sides[1] {
				if payment.Key == e.Key && !payment.At.After(e.At) {
					result.B = payment.ID
				}
			}
		}
		if result.B != 0 || rounds[n].Kind == "left" {
			all = append(all, outcome{pair: result, round: n, covers: []int64{e.ID}, isHeld: true})
		}
	})
	return all
}

// overModel sums a frame of Size rows, of Slide minutes, or of all earlier rows.
func overModel(rounds []round) (all []outcome) {
	seen := map[string][]event{}
	inTimeOrder(rounds, func(n int, e event) {
		seen[e.Key] = append(seen[e.Key], e)
		frame := slices.Clone(seen[e.Key])
		var reach *int
		switch r := rounds[n]; {
		case r.Size > 0:
			frame = frame[max(len(frame)-r.Size, 0):]
		case r.Slide > 0:
			reach = new(e.minute() - r.Slide)
			frame = slices.DeleteFunc(frame, func(other event) bool { return other.minute() < *reach })
		}
		all = append(all, outcome{pair: pair{e.ID, sumOf(frame)}, round: n, covers: []int64{e.ID}, isHeld: true, reach: reach})
	})
	return all
}

// scores is the number of different scores.
const scores = 5

func scoreOf(e event) int64 { return e.ID % scores }

// rankingModel ranks the invoices of each key by their scores, which descend under Last. Their ids break ties. It
// keeps Size ranks, in each window of Slide minutes if that is set.
func rankingModel(rounds []round) (all []outcome) {
	if rounds[0].Slide > 0 {
		return windowedRankingModel(rounds)
	}
	seen := map[string][]event{}
	var current []pair
	for n, r := range rounds {
		for _, e := range r.invoices() {
			seen[e.Key] = append(seen[e.Key], e)
		}
		var next []pair
		for _, events := range seen {
			next = append(next, r.rank(events)...)
		}
		all = append(all, replacing(n, current, next)...)
		current = next
	}
	return all
}

func windowedRankingModel(rounds []round) (all []outcome) {
	events := map[int64]event{}
	windows := slices.Clone(rounds)
	for n, r := range rounds {
		windows[n].settings = settings{Size: r.Slide}
		for _, e := range r.invoices() {
			events[e.ID] = e
		}
	}
	for _, closed := range windowModel(windows) {
		var members []event
		for _, id := range closed.covers {
			members = append(members, events[id])
		}
		for _, p := range rounds[closed.round].rank(members) {
			all = append(all, outcome{pair: p, round: closed.round, covers: []int64{p.A}, isHeld: true, reach: closed.reach})
		}
	}
	return all
}

// ranked returns the result for a ranked event.
func (s settings) ranked(e event, rank int) pair {
	if s.HidesRanks {
		return pair{A: e.ID}
	}
	return pair{e.ID, int64(rank)}
}

func (s settings) rank(events []event) (results []pair) {
	sign := 1
	if s.Last {
		sign = -1
	}
	slices.SortFunc(events, func(a, b event) int { return cmp.Or(sign*cmp.Compare(scoreOf(a), scoreOf(b)), cmp.Compare(a.ID, b.ID)) })
	rank := 0
	for i, e := range events {
		isTie := i > 0 && scoreOf(events[i-1]) == scoreOf(e) && s.Kind != "break"
		switch {
		case isTie:
		case s.Kind == "dense":
			rank++
		default:
			rank = i + 1
		}
		if rank > s.Offset && rank <= s.Offset+s.Size {
			results = append(results, s.ranked(e, rank))
		}
	}
	return results
}

// updaterModel emits each invoice when the timer fires that it has set, Size minutes after its time.
func updaterModel(rounds []round) (all []outcome) {
	var waiting []event
	timers := map[int64]int{}
	for n, r := range rounds {
		waiting = append(waiting, r.invoices()...)
		for len(waiting) > 0 && (!r.InOrder || waiting[0].minute() < r.until) {
			timers[waiting[0].ID] = waiting[0].minute() + r.Size
			waiting = waiting[1:]
		}
		for id, at := range timers {
			if at < r.until || at == r.until && !r.InOrder {
				all = append(all, outcome{pair: pair{A: id}, round: n, covers: []int64{id}, isHeld: true})
				delete(timers, id)
			}
		}
	}
	return all
}
