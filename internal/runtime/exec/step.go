package exec

import "github.com/tridentd/tridentd/state"

// bounds are what the shards of an exchange must know about the batch as a whole.
type bounds struct {
	number       int       // of the exchange in Plan.Exchanges
	closing      [][]byte  // the encoded starts of the windows to emit
	closingSpans []keySpan // their keys
	now          int64     // the operator's clock
	horizon      int64     // the latest timer for which a key is packed: see runHorizon
}

// step is the turn of one exchange in a batch.
type step struct {
	bounds
	job       *job
	tasks     []task // of all earlier stages, in task order
	timersDue bool   // the hints do not rule out that a timer fires

	prior past
	out   *stateOutput
}

func (s *stages) newStep(j *job, prior past, i int, out *stateOutput) *step {
	e, step := s.plan.Exchanges[i], &step{bounds: bounds{number: i}, job: j, tasks: out.tasks, prior: prior, out: out}
	st := e.State
	if emitsCloses(e) {
		name, written := st.Schema.Name, map[string]struct{}{}
		for _, t := range out.tasks {
			if len(t.Deltas) > 0 {
				addStarts(written, name, t.Deltas[i])
			}
			if len(t.feeds) > 0 {
				for _, start := range t.feeds[i].starts {
					written[start] = struct{}{}
				}
			}
		}
		step.closing = closingWindows(st, j.clockOf(st, prior.times), prior.windows[name], written)
		step.closingSpans = closingSpans(step.closing, prior.windows[name])
	}
	if e.Operator != nil {
		step.now = j.clockOf(st, prior.times)
		step.horizon = runHorizon(j, step.now, j.clockOf(st, out.times))
		wake, known := prior.wakes[st.Schema.Name]
		out.wakes[st.Schema.Name], step.timersDue = wake, !known || wake <= step.now
	}
	return step
}

// slotChange is what a share of a batch has written to one state in one step.
type slotChange struct {
	// set has Shards only if the rows are needed to deliver them or to keep them as changes.
	set     *state.WriteSet
	starts  []string // of the windows that it writes to
	expired []string // see writes.expired; only with the rows
}

// addChanges completes a step that ran in shares. wake is the least of their timer hints.
func (p *program) addChanges(step *step, changes []slotChange, wake int64) {
	out := step.out
	if e := p.plan.Exchanges[step.number]; e.Operator != nil {
		out.wakes[e.State.Schema.Name] = wake
	}
	for _, c := range changes {
		name := c.set.State
		if c.set.Shards == nil {
			c.set.Shards = make([][]state.Write, p.shards)
		}
		out.include(c.set)
		for _, key := range c.expired {
			out.expire(name, []byte(key))
		}
		for _, start := range c.starts {
			if out.starts == nil {
				out.starts = map[string][]string{}
			}
			out.starts[name] = append(out.starts[name], start)
		}
	}
}
