package plan

import (
	"context"
	"slices"
	"time"
)

// Call makes a Lookup take its rows from an external service. The answers are recorded as input of the batch.
type Call struct {
	// Name identifies the answers in the ledger.
	Name string
	// Shape is a digest of the types of the keys and the answers. Answers of another shape cannot be read.
	Shape string
	// Ask sends one request for distinct keys in ascending order. It returns an encoded answer for each, which is not
	// empty. It is safe for concurrent use. After an error of usercode.MarkTransient, the request is repeated.
	Ask func(ctx context.Context, keys [][]byte) (answers [][]byte, err error)

	RequestSize int           // the most keys in a request
	Concurrency int           // the most requests in flight
	Timeout     time.Duration // of one request

	// Dependents names the states whose rows depend on the answers.
	Dependents []string
	// Steps names the exchanges without a state whose results depend on the answers, including the call's own.
	Steps []string
}

// Call returns Lookup.Call, and nil for other kinds.
func (e *Exchange) Call() *Call {
	if lookup, is := e.Kind.(*Lookup); is {
		return lookup.Call
	}
	return nil
}

// Calls lists the plan's calls in the order of their exchanges.
func (p *Plan) Calls() (all []*Call) {
	for _, e := range p.Exchanges {
		if c := e.Call(); c != nil {
			all = append(all, c)
		}
	}
	return all
}

// UnneededCalls names the exchanges and persists that a fill of the given states can skip: the calls that none of those
// states depends on, and whatever would get incomplete input without them.
func (p *Plan) UnneededCalls(states []string) (names []string) {
	isAmong := func(dependents []string, state string) bool {
		return slices.Contains(dependents, state) || slices.Contains(dependents, p.Roles().Owner(state))
	}
	var dependents, steps []string
	for _, c := range p.Calls() {
		if !slices.ContainsFunc(states, func(state string) bool { return isAmong(c.Dependents, state) }) {
			dependents = append(dependents, c.Dependents...)
			steps = append(steps, c.Steps...)
		}
	}
	if len(steps) == 0 {
		return nil
	}
	// A step may have the name of a state. Both run if either is needed.
	needed := map[string]bool{}
	note := func(name string, unneeded bool) {
		names = append(names, name)
		needed[name] = needed[name] || !unneeded
	}
	for _, e := range p.Exchanges {
		if rows := e.Rows(); rows != nil {
			note(e.Name, isAmong(dependents, rows.Schema.Name))
		} else {
			note(e.Name, slices.Contains(steps, e.Name))
		}
	}
	for _, q := range p.Persists {
		note(q.Name, isAmong(dependents, q.Schema.Name))
	}
	return slices.DeleteFunc(names, func(name string) bool { return needed[name] })
}
