package file

import "time"

// pace is a rate limiter. It allows burst actions in quick succession, and then one action per gap.
type pace struct {
	gap   time.Duration
	burst int
	share int // the actions may take at most 1/share of the elapsed time

	paid time.Time // when the next action would be allowed if there were no burst
}

// next returns the earliest time of the next action.
func (p *pace) next() time.Time { return p.paid.Add(-time.Duration(p.burst-1) * p.gap) }

// spend records an action.
func (p *pace) spend(began, ended time.Time) {
	p.paid = later(p.paid, began).Add(max(p.gap, time.Duration(p.share)*ended.Sub(began)))
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// A listing waits until no new file has been written for settleTime, but no longer than settleLimit. A file that is
// written quickly is then seen complete and under its final name.
const (
	settleTime  = 5 * time.Millisecond
	settleLimit = 100 * time.Millisecond
)

// schedule decides when notifications are acted on. A check examines the files that were named in notifications, and
// a listing expands the source's paths.
type schedule struct {
	checks, listings pace

	notified    bool      // a check is wanted
	first, last time.Time // of the requests for a listing; zero if none is wanted
}

func newSchedule() *schedule {
	return &schedule{
		checks:   pace{gap: 10 * time.Millisecond, burst: 16, share: 2},
		listings: pace{gap: 100 * time.Millisecond, burst: 4, share: 20},
	}
}

// wantListing requests a listing.
func (s *schedule) wantListing(now time.Time) {
	if s.first.IsZero() {
		s.first = now
	}
	s.last = now
}

// listingAt returns the time of the requested listing.
func (s *schedule) listingAt() time.Time {
	settled := s.last.Add(settleTime)
	if limit := s.first.Add(settleLimit); limit.Before(settled) || s.notified { // the new files may still be written
		settled = limit
	}
	return later(settled, s.listings.next())
}

// due returns when there is something to do, and whether that is a listing. ok is false if nothing is wanted.
func (s *schedule) due() (at time.Time, listing, ok bool) {
	wanted := !s.first.IsZero()
	if s.notified && (!wanted || s.checks.next().Before(s.listingAt())) {
		return s.checks.next(), false, true
	}
	return s.listingAt(), true, wanted
}

// checked records a check.
func (s *schedule) checked(began, ended time.Time) {
	s.notified = false
	s.checks.spend(began, ended)
}

// listed records a listing.
func (s *schedule) listed(began, ended time.Time) {
	s.first, s.last = time.Time{}, time.Time{}
	s.listings.spend(began, ended)
}
