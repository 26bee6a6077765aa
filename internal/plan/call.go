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
	// empty. It is safe for concurrent use. After an error that package transient has marked, the request is repeated.
	Ask func(ctx context.Context, keys [][]byte) (answers [][]byte, err error)

	RequestSize int           // the most keys in a request
	Concurrency int           // the most requests in flight
	Timeout     time.Duration // of one request

	// Dependents names the states whose rows depend on the answers.
	Dependents []string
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

// UnneededCalls names the exchanges that a fill of the given states can skip: the calls that none of them depends on,
// and the exchanges that write or look up the dependents of those calls.
func (p *Plan) UnneededCalls(states []string) (exchanges []string) {
	for _, c := range p.Calls() {
		depends := func(state string) bool {
			return slices.Contains(c.Dependents, state) || slices.Contains(c.Dependents, p.Roles().Owner(state))
		}
		if slices.ContainsFunc(states, depends) {
			continue
		}
		for _, e := range p.Exchanges {
			lookup, isLookup := e.Kind.(*Lookup)
			reads := isLookup && (lookup.Call == c || depends(lookup.State))
			writes := e.Rows() != nil && depends(e.Rows().Schema.Name)
			if reads || writes {
				exchanges = append(exchanges, e.Name)
			}
		}
	}
	return exchanges
}
