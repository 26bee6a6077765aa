package pace

import "time"

const (
	// shortestPeriod is the period below which a rhythm saves too little against the spacing.
	shortestPeriod = 3 * spacing
	// longestGathering limits how long a batch waits after a tick for the sources that it has woken.
	longestGathering = 50 * time.Millisecond
	// trialEvery is the number of periods from one trial to the next.
	trialEvery = 10
	// These bound the number of periods without a rhythm after a trial has failed. It doubles with each failure.
	shortestCooldown, longestCooldown = 4, 64
)

// stage is a part of a period.
type stage int

const (
	off       stage = iota // there is no rhythm
	firstHalf              // of a trial, after which the sources fetch once more than usual
	checking               // the sources of a trial fetch what has arrived in the first half
	waiting                // for the tick
	gathering              // the tick has woken the sources, and the batch waits for what they fetch
)

// rhythm gives a steady stream one batch in each period.
//
// Some periods are trials, which pass if input arrives both early and late in them. A writer that waits for its results
// fails them, and so does a source whose buffer is full. Both would only be slowed down by the rhythm.
type rhythm struct {
	period time.Duration

	stage     stage
	stageEnd  time.Time
	tick      time.Time
	heard     bool // input has arrived in this period; in a trial, since the check
	heardSoon bool // input has arrived before the end of a trial's check
	isTrial   bool
	hadBatch  bool // a batch has started in this period

	untilTrial int       // in periods
	cooldown   int       // in periods
	retryAt    time.Time // the end of the cooldown

	resting  int           // the sources that wait for woken
	woken    chan struct{} // nil while no source waits
	fetching int           // the sources that have been woken, and do not rest again yet
	// fetchedAt is the last tick whose fetches have been gathered, or else the start of the rhythm.
	fetchedAt time.Time
}

// gatherFor returns how long after a tick the batch starts at the latest.
func (r *rhythm) gatherFor() time.Duration { return min(r.period/4, longestGathering) }

// begin starts a period.
func (r *rhythm) begin(now time.Time, isTrial bool) {
	if r.stage == off {
		r.fetchedAt = now
	}
	r.tick = now.Add(r.period)
	r.heard = false
	r.isTrial = isTrial
	r.stage, r.stageEnd = waiting, r.tick
	if isTrial {
		r.stage, r.stageEnd = firstHalf, now.Add(r.period/2)
	}
}

// tickBy brings the next tick forward to a time, unless that has passed.
func (r *rhythm) tickBy(now, at time.Time) {
	if r.stage == waiting && at.After(now) && at.Before(r.tick) {
		r.tick, r.stageEnd = at, at
	}
}

// stop ends the rhythm.
func (r *rhythm) stop() {
	r.wake()
	r.stage = off
}

// rest adds a source that has fetched new records. It returns a channel that is closed when it should fetch again.
func (r *rhythm) rest() <-chan struct{} {
	if r.resting == 0 {
		r.woken = make(chan struct{})
	}
	r.resting++
	r.fetching = max(r.fetching-1, 0)
	r.heard = true
	return r.woken
}

func (r *rhythm) wake() {
	if r.resting > 0 {
		close(r.woken)
	}
	r.fetching = r.resting
	r.resting, r.woken = 0, nil
}

// hasGathered reports whether all the sources that a tick has woken rest again.
func (r *rhythm) hasGathered() bool { return r.stage == gathering && r.fetching == 0 }

// advance moves through the stages that have ended. It reports whether the period is over.
func (r *rhythm) advance(now time.Time) bool {
	for r.stage != off && (r.hasGathered() || !now.Before(r.stageEnd)) {
		switch r.stage {
		case firstHalf:
			r.wake()
			r.stage, r.stageEnd = checking, now.Add(r.period/4)
		case checking:
			r.heardSoon, r.heard = r.heard, false
			r.stage, r.stageEnd = waiting, r.tick
		case waiting:
			r.wake()
			r.stage, r.stageEnd = gathering, now.Add(r.gatherFor())
		default:
			return true
		}
	}
	return false
}

// next follows a period that is over with another one, if the stream has been steady. tries allows that to be a trial.
func (r *rhythm) next(now time.Time, tries bool) {
	switch {
	case r.isTrial && r.heardSoon && r.heard:
		r.cooldown = 0
		r.untilTrial = trialEvery
	case r.isTrial:
		r.cooldown = min(max(2*r.cooldown, shortestCooldown), longestCooldown)
		r.retryAt = now.Add(time.Duration(r.cooldown) * r.period)
		r.stop()
		return
	case !r.heard:
		r.stop()
		return
	}
	r.fetchedAt = r.tick
	r.untilTrial--
	r.hadBatch = false
	r.begin(now, tries && r.untilTrial == 0)
}
