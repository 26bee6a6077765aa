package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// Limits on the rows of one response.
const (
	defaultLimit = 100
	// MaxLimit is the greatest value of the parameter limit.
	MaxLimit = 10_000
)

// unlimited is the time limit of a request that copies all states, and so may take any time. It ends when its client
// leaves.
const unlimited = 365 * 24 * time.Hour

// cost bounds the requests of one kind, so that clients cannot starve the pipeline.
type cost struct {
	limit time.Duration // of one request
	slots chan struct{} // one for each request that may run at once; nil for no bound
	store bool          // the request is cut off when the store closes
}

type costs struct {
	light    cost // from memory
	scan     cost // reads the local store
	external cost // queries Kafka, ZooKeeper or a bucket
	replay   cost // copies the store, and then recomputes batches for a time that the Historian limits
	download cost // streams from the store at the client's pace
	sql      cost // most of these wait: the backend computes only a few at once
	save     cost
	copy     cost // copies the store for a command on the same machine
	reload   cost // these take turns in the backend
	compare  cost // copies tables, and needs a replication slot
	streams  chan struct{}
}

func newCosts() costs {
	return costs{
		light:    cost{limit: 30 * time.Second},
		scan:     cost{limit: 30 * time.Second, slots: make(chan struct{}, 16), store: true},
		external: cost{limit: 30 * time.Second, slots: make(chan struct{}, 8)},
		replay:   cost{limit: unlimited, slots: make(chan struct{}, 2), store: true},
		download: cost{limit: 30 * time.Minute, slots: make(chan struct{}, 16)},
		sql:      cost{limit: 2 * maxCallTimeout, slots: make(chan struct{}, 256), store: true},
		save:     cost{limit: unlimited, slots: make(chan struct{}, 1), store: true},
		copy:     cost{limit: unlimited},
		reload:   cost{limit: 24 * time.Hour, slots: make(chan struct{}, 16)},
		compare:  cost{limit: 24 * time.Hour, slots: make(chan struct{}, 1), store: true},
		streams:  make(chan struct{}, 64),
	}
}

// statusError is an error with the HTTP status that reports it.
type statusError struct {
	status int
	err    error
}

func (e *statusError) Error() string { return e.err.Error() }
func (e *statusError) Unwrap() error { return e.err }

var errBusy error = &statusError{http.StatusTooManyRequests, batch.NewError(batch.Transient, batch.CodeUnavailable, "",
	errors.New("too many requests of this kind are running"), "retry in a moment")}

func invalid(cause error, remedy string) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "", cause, remedy)
}

// acquire takes one of the slots without waiting.
func acquire(slots chan struct{}) (release func(), err error) {
	if slots == nil {
		return func() {}, nil
	}
	select {
	case slots <- struct{}{}:
		return func() { <-slots }, nil
	default:
		return nil, errBusy
	}
}

// extendWriteDeadline moves the write deadline, so that a handler can work for d and still has writeTimeout to respond.
func extendWriteDeadline(w http.ResponseWriter, d time.Duration) {
	// Not every ResponseWriter has deadlines.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(d + writeTimeout))
}

// within calls f under the concurrency limit and the time limit of c.
func (s *Server) within(c cost, w http.ResponseWriter, r *http.Request, f func(context.Context) error) error {
	release, err := acquire(c.slots)
	if err != nil {
		return err
	}
	defer release()
	until := s.closing
	if c.store {
		until = s.untilClosed()
	}
	ctx, cancel := endingWith(r.Context(), until)
	defer cancel()
	ctx, expire := context.WithTimeoutCause(ctx, c.limit, batch.NewError(batch.Transient, batch.CodeTimeout, "",
		fmt.Errorf("no result within %s", c.limit), "retry, or request less"))
	defer expire()
	extendWriteDeadline(w, c.limit)
	if err = ctx.Err(); err == nil {
		err = f(ctx)
	}
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// endingWith returns a context that also ends when other does, with its cause.
func endingWith(ctx, other context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	if other.Err() != nil {
		cancel(context.Cause(other))
	}
	stop := context.AfterFunc(other, func() { cancel(context.Cause(other)) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

// needs adapts a handler that needs a backend of type B. A process whose pipeline has failed to start has only the
// plain Backend. It responds with batch.CodeUnavailable, which makes the commands read the data directory themselves.
func needs[B any](s *Server, handle func(B, http.ResponseWriter, *http.Request)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if b, ok := s.backend.(B); ok {
			handle(b, w, r)
			return
		}
		s.fail(w, batch.NewError(batch.Transient, batch.CodeUnavailable, "",
			errors.New("the pipeline has not started"), "see the status for the cause"))
	}
}

// withStatus is a result that is sent with another status than 200.
type withStatus struct {
	status int
	body   any
}

// answer adapts a function whose result is one JSON value.
func answer[B any](s *Server, c cost, f func(context.Context, B, *params) (any, error)) http.HandlerFunc {
	return needs(s, func(b B, w http.ResponseWriter, r *http.Request) {
		var result any
		err := s.within(c, w, r, func(ctx context.Context) (err error) {
			result, err = f(ctx, b, paramsOf(r))
			return err
		})
		if err != nil {
			s.fail(w, err)
		} else if with, ok := result.(withStatus); ok {
			s.writeJSON(w, with.status, with.body)
		} else {
			s.writeJSON(w, http.StatusOK, result)
		}
	})
}

// params parses the parameters of a request. It keeps the first error, which the caller checks after reading them all.
type params struct {
	url.Values
	request *http.Request
	err     error
}

func paramsOf(r *http.Request) *params {
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		err = invalid(err, "percent-encode the parameters")
	}
	return &params{Values: values, request: r, err: err}
}

func (p *params) reject(name, text, want string) {
	p.err = cmp.Or(p.err, invalid(fmt.Errorf("%s=%q is not valid", name, text), "pass "+want))
}

// text returns a parameter of the path or the query.
func (p *params) text(name string) string { return cmp.Or(p.request.PathValue(name), p.Get(name)) }

func (p *params) number(name string, absent, least, most int64) int64 {
	text := p.text(name)
	if text == "" {
		return absent
	}
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err == nil && least <= n && n <= most:
		return n
	case most == math.MaxInt64:
		p.reject(name, text, fmt.Sprintf("a whole number of at least %d", least))
	default:
		p.reject(name, text, fmt.Sprintf("a whole number from %d to %d", least, most))
	}
	return absent
}

func (p *params) limit() int { return int(p.number("limit", defaultLimit, 1, MaxLimit)) }

func (p *params) txid(name string) batch.Txid { return batch.Txid(p.number(name, 0, 0, math.MaxInt64)) }

// choice returns one of the choices, or "" if the parameter is absent.
func (p *params) choice(name string, choices ...string) string {
	text := p.Get(name)
	if text != "" && !slices.Contains(choices, text) {
		p.reject(name, text, "one of "+strings.Join(choices, ", "))
	}
	return text
}

// id returns nil if the parameter is absent.
func (p *params) id(name string) (id RowID) {
	if text := p.Get(name); text != "" && id.UnmarshalText([]byte(text)) != nil {
		p.reject(name, text, "the id of a row, or the next of a page")
	}
	return id
}
