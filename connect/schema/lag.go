package schema

import (
	"time"

	"github.com/tridentd/tridentd/internal/format/schemaid"
)

const (
	// askAgainAfter is the time between two requests for an unknown ID for which no record waits.
	askAgainAfter = time.Second
	// maxUnknown bounds the number of unknown IDs that are remembered.
	maxUnknown = 4096
	// idsAhead is how far the ID of a new schema may be above the highest known one and still look genuine.
	idsAhead = 1 << 20
	// idsNext is how far it may be above the highest known one to count as one of the next that are assigned.
	idsNext = 100
	// recoveryFactor is how much longer it takes to regain waiting time than to spend it.
	recoveryFactor = 20
)

// lag decides how long records wait for an ID that the registry does not know. A replica may only be late, but a record
// that was not written for a registry has an arbitrary ID, and each of those must not cost the full wait.
//
// So the waits that end without a schema are charged to an allowance, which recovers slowly. A registry assigns IDs in
// ascending order, so most arbitrary ones are implausible, and very few are just above the highest known one. Each of
// the three kinds has its own allowance. The waits shrink with it, so that a few cannot use it up.
type lag struct {
	limit   time.Duration // the longest wait for one ID
	highest int           // the highest ID that has been found
	hasGUID bool          // a GUID has been found
	unknown map[schemaKey]*miss
	doubted map[schemaKey]time.Time // since when the registry has given a doubtful schema

	next, plausible, implausible allowance
}

// miss is an ID that the registry has not known so far.
type miss struct {
	began, deadline time.Time // of the wait; zero until a record waits
	asked           time.Time // the time of the last answer
	abandoned       bool      // the wait has ended, and has been charged
}

// allowance is an amount of waiting time.
type allowance struct {
	capacity time.Duration
	spent    time.Duration // as of at
	at       time.Time
}

func (a *allowance) left(now time.Time) time.Duration {
	return a.capacity - max(a.spent-now.Sub(a.at)/recoveryFactor, 0)
}

// fractionLeft is between 0 and 1.
func (a *allowance) fractionLeft(now time.Time) float64 {
	return float64(a.left(now)) / float64(a.capacity)
}

func (a *allowance) charge(now time.Time, waited time.Duration) {
	a.spent = a.capacity - max(a.left(now)-waited, 0)
	a.at = now
}

func newLag(limit time.Duration) lag {
	return lag{
		limit:       limit,
		unknown:     map[schemaKey]*miss{},
		doubted:     map[schemaKey]time.Time{},
		next:        allowance{capacity: 2 * limit},
		plausible:   allowance{capacity: 2 * limit},
		implausible: allowance{capacity: limit},
	}
}

func (l *lag) allowanceOf(id schemaid.ID) *allowance {
	ahead := id.Number - l.highest
	if l.highest > 0 && ahead > 0 && ahead <= idsNext {
		return &l.next
	}
	if id.ByGUID && l.hasGUID || id.Number > 0 && ahead <= idsAhead {
		return &l.plausible
	}
	return &l.implausible
}

// isDue reports whether the registry should be asked for an ID. waits says that a record would wait for it.
func (l *lag) isDue(key schemaKey, waits bool, now time.Time) bool {
	m := l.unknown[key]
	return m == nil || waits && !m.abandoned || now.Sub(m.asked) >= askAgainAfter
}

// found notes that the registry knows an ID.
func (l *lag) found(key schemaKey) {
	delete(l.unknown, key)
	delete(l.doubted, key)
	l.highest = max(l.highest, key.id.Number)
	l.hasGUID = l.hasGUID || key.id.ByGUID
}

// missed notes that the registry does not know an ID.
func (l *lag) missed(key schemaKey, now time.Time) {
	if l.unknown[key] == nil {
		if len(l.unknown) >= maxUnknown {
			l.forgetIdle()
		}
		l.unknown[key] = new(miss)
	}
	l.unknown[key].asked = now
}

// forgetIdle forgets the IDs for which no record waits.
func (l *lag) forgetIdle() {
	for key, m := range l.unknown { // order: each is judged alone
		if m.abandoned || m.deadline.IsZero() {
			delete(l.unknown, key)
		}
	}
}

// timeLeft returns how much longer a record should wait for an ID that was missed. All its records share one deadline.
func (l *lag) timeLeft(key schemaKey, now time.Time) time.Duration {
	m := l.unknown[key]
	allowed := l.allowanceOf(key.id)
	if m.deadline.IsZero() {
		m.began = now
		wait := time.Duration(float64(l.limit) * allowed.fractionLeft(now))
		m.deadline = now.Add(wait)
	}
	if now.Before(m.deadline) {
		return m.deadline.Sub(now)
	}
	if !m.abandoned {
		m.abandoned = true
		allowed.charge(now, m.deadline.Sub(m.began))
	}
	return 0
}

// doubtLeft returns how much longer a doubtful schema may be the answer of a late replica. No allowance shortens this
// wait, because records would then be misread. It occurs at most once for each subject and registered schema.
func (l *lag) doubtLeft(key schemaKey, now time.Time) time.Duration {
	if l.doubted[key].IsZero() {
		l.doubted[key] = now
	}
	return max(l.limit-now.Sub(l.doubted[key]), 0)
}
