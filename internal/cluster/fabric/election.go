package fabric

import (
	"cmp"
	"maps"
	"slices"
)

// Workers with different versions of a pipeline cannot compute a batch together. One version therefore runs, and only
// its workers get slots and the journal's lock. The others wait. A waiting version becomes the successor when it has as
// many workers as the running one, and takes over when the master has yielded. During a rollout the slots are thus
// spread over at least half of the workers.
//
// No result depends on an election: workers ignore the batch protocol's messages from other versions.

// Offer is what a worker says about itself.
type Offer struct {
	// Checked means that the worker's pipeline fits the stored one. Only then does it count for a waiting version.
	Checked bool
	// Unfit means that the worker cannot work because of its own disk, or hangs. It gets no work while another worker
	// of its version can work.
	Unfit bool
	// Failing means that the worker cannot work for a reason that others may share, such as an unreachable source. It
	// gets no work while at most half of its version's fit workers are failing, so an outage never moves all slots to
	// the first worker that recovers. It has no influence on which version runs.
	Failing bool
}

// Standing is the status of a worker's version in its cluster.
type Standing uint8

// The standings.
const (
	Running   Standing = iota
	Leaving            // it runs, but has a successor
	Waiting            // another version runs
	Uncounted          // like Waiting, but no election has seen the worker as checked yet
	Next               // it is the successor of the version that runs
)

// Verdict is the result of an election.
type Verdict struct {
	Term      uint64 // grows with each change of Version
	Version   string // the version that runs
	Successor string // empty if there is none
}

// Candidate is what an election knows of a process. The group stores nothing, so candidates carry the last verdict.
type Candidate struct {
	Process uint64 // a random ID of the process
	Seq     uint64 // if a process is described several times, the highest Seq wins
	Version string
	Offer
	Memo  string // see Fabric.SetMemo
	Heard Verdict
	// Counted is set once an election has seen Checked.
	Counted bool
	// Ran is set once the candidate's version has run. If that version waits later, the candidate counts for it only if
	// the running version cannot work. Otherwise two versions would keep replacing each other.
	Ran bool
	// Yields is set by the master when no batch is left for Heard.Successor to finish, or when it cannot find out. It does
	// not count if the candidate is about to lose the lock to a worker of its version, which then decides.
	Yields bool
}

// Propose replaces the candidate's offer, and reports whether that can change an election. Checked matters only to a
// waiting version.
func (c *Candidate) Propose(o Offer) (matters bool) {
	was := c.Offer
	c.Offer = o
	if o.Unfit != was.Unfit || o.Failing != was.Failing {
		c.Yields = false // another master may have begun batches since
		return true
	}
	return o.Checked != was.Checked && !c.Ran
}

// Hear notes the verdict of an election.
func (c *Candidate) Hear(v Verdict) {
	c.Yields = c.Yields && v == c.Heard
	c.Heard, c.Ran = v, c.Ran || v.Version == c.Version
}

// Standing returns the status of the candidate's version. It is Running before the first verdict.
func (c *Candidate) Standing() Standing {
	switch v := c.Heard; {
	case v.Term == 0, v.Version == c.Version && v.Successor == "":
		return Running
	case v.Version == c.Version:
		return Leaving
	case v.Successor == c.Version:
		return Next
	case !c.Counted && !c.Ran:
		return Uncounted
	}
	return Waiting
}

// party counts the workers of one version.
type party struct {
	version                        string
	all, fit, checked, challengers int // each is a subset of the one before
	failing                        int // the number of fit workers that are failing
}

// employs reports whether a candidate gets work while the party's version runs.
func (p party) employs(c Candidate) bool {
	switch {
	case c.Version != p.version:
		return false
	case c.Unfit:
		return p.fit == 0
	}
	return !c.Failing || 2*p.failing > p.fit
}

// Elect decides which version runs, and returns the processes that share the work. candidates must not be empty.
//
// now is the time, in any unit. It orders the verdicts of groups that have no member in common, as when a frozen worker
// returns after all others have been restarted.
func Elect(candidates []Candidate, now uint64) (_ Verdict, chosen map[uint64]bool) {
	candidates = slices.SortedFunc(slices.Values(candidates), func(a, b Candidate) int {
		return cmp.Or(cmp.Compare(a.Process, b.Process), cmp.Compare(b.Seq, a.Seq))
	})
	candidates = slices.CompactFunc(candidates, func(a, b Candidate) bool { return a.Process == b.Process })
	var last Verdict
	parties := map[string]party{}
	for _, c := range candidates {
		if c.Heard.Term > last.Term {
			last = c.Heard
		}
		p := parties[c.Version]
		p.version, p.all = c.Version, p.all+1
		if !c.Unfit {
			p.fit++
		}
		if !c.Unfit && c.Failing {
			p.failing++
		}
		if !c.Unfit && c.Checked {
			p.checked++
		}
		if !c.Unfit && c.Checked && !c.Ran {
			p.challengers++
		}
		parties[c.Version] = p
	}
	var running, rival party
	for _, version := range slices.Sorted(maps.Keys(parties)) {
		switch p := parties[version]; {
		case last.Term > 0 && version == last.Version:
			running = p
		case cmp.Or(p.challengers-rival.challengers, p.checked-rival.checked, p.fit-rival.fit, p.all-rival.all) > 0:
			rival = p
		}
	}

	v := Verdict{Term: last.Term, Version: last.Version}
	if rival.challengers >= max(running.fit, 1) || running.fit == 0 && rival.checked > 0 {
		v.Successor = rival.version
	}
	yielded := slices.ContainsFunc(candidates, func(c Candidate) bool { return c.Yields && c.Heard == v && running.employs(c) })
	if running.all == 0 || v.Successor != "" && yielded {
		v, running = Verdict{Term: max(last.Term+1, now), Version: rival.version}, rival
	}
	chosen = map[uint64]bool{}
	for _, c := range candidates {
		chosen[c.Process] = running.employs(c)
	}
	return v, chosen
}
