package calls

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/coordinator"
	"github.com/tridentd/tridentd/internal/base/pool"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/usercode"
	"github.com/tridentd/tridentd/internal/plan"
)

const (
	defaultRetryMax = 10 * time.Second
	// fewAttempts limits the attempts at a request if Config.Patient is not set. They take about half a minute.
	fewAttempts = 10
)

// Config configures the clients of a plan.
type Config struct {
	Logger hclog.Logger
	// Patient retries a request indefinitely, unless the plan has a limit. It is for a run, which reports its status.
	Patient bool
	// Stopping is closed when the run shuts down. A request that fails then fails its batch. It may be nil.
	Stopping <-chan struct{}
	// Memo may be nil.
	Memo *Memo
}

// Client sends the requests of one call. It is safe for concurrent use.
type Client struct {
	cfg   Config
	call  *plan.Call
	retry plan.Retry
	// A batch holds turn until it has started its last request, so that the next batch cannot delay it.
	turn pool.Permits
	// A request holds one of requests until it has succeeded, so a failing service gets less load.
	requests pool.Permits
	sizer    *sizer
	tally    tally
	// running has an element for each invocation of the function that has not returned, including abandoned ones.
	running         chan struct{}
	warnOfAbandoned sync.Once
}

// Clients has a client for each call of a plan.
type Clients []*Client

// NewClients returns the clients of a plan, or nil if it has no calls.
func NewClients(p *plan.Plan, cfg Config) (all Clients) {
	retry := p.Batch.Retry
	if !cfg.Patient && retry.Attempts == 0 && retry.For == 0 {
		retry.Attempts = fewAttempts
	}
	retry.Max = cmp.Or(retry.Max, max(defaultRetryMax, retry.Min))
	retry.Min = cmp.Or(retry.Min, min(coordinator.DefaultRetryMin, retry.Max))
	for _, call := range p.Calls() {
		all = append(all, &Client{
			cfg: cfg, call: call, retry: retry, sizer: newSizer(call, p.Batch),
			turn: make(pool.Permits, 1), requests: make(pool.Permits, call.Concurrency),
			running: make(chan struct{}, call.Concurrency+maxAbandoned),
		})
	}
	return all
}

func (all Clients) named(name string) *Client {
	return all[slices.IndexFunc(all, func(c *Client) bool { return c.call.Name == name })]
}

// askAll adds the answers for keys to a buffer, and reports whether there were any keys. The first request that fails
// permanently cancels the others.
func (c *Client) askAll(ctx context.Context, txid batch.Txid, keys iter.Seq[[]byte], to *spill.SortBuffer) (bool, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var running sync.WaitGroup
	var adding sync.Mutex
	hasTurn := false
	for request := range chunks(keys, c.call.RequestSize) {
		hasTurn = hasTurn || c.turn.Acquire(ctx) == nil
		if ctx.Err() != nil || c.requests.Acquire(ctx) != nil {
			break
		}
		running.Go(func() {
			defer c.requests.Release()
			answers, err := c.askUntilAnswered(ctx, txid, request)
			if err != nil {
				fail(err)
			}
			adding.Lock()
			defer adding.Unlock()
			for i, answer := range answers {
				to.Add(0, spill.Entry{Key: request[i], Value: answer})
			}
		})
	}
	if hasTurn {
		c.turn.Release()
	}
	running.Wait()
	return hasTurn, context.Cause(ctx)
}

var errGoexit error = batch.NewError(batch.Permanent, batch.CodeUserError, "call",
	errors.New("the function has ended its goroutine (runtime.Goexit, as t.Fatal does)"), "return an error instead")

// chunks divides keys into lists of at most size.
func chunks(keys iter.Seq[[]byte], size int) iter.Seq[[][]byte] {
	return func(yield func([][]byte) bool) {
		var chunk [][]byte
		for key := range keys {
			chunk = append(chunk, key)
			if len(chunk) < size {
				continue
			}
			if !yield(chunk) {
				return
			}
			chunk = make([][]byte, 0, size)
		}
		if len(chunk) > 0 {
			yield(chunk)
		}
	}
}

// askUntilAnswered sends a request, and repeats it after transient failures.
func (c *Client) askUntilAnswered(ctx context.Context, txid batch.Txid, keys [][]byte) ([][]byte, error) {
	began := now()
	defer func() { c.sizer.noteRequest(now().Sub(began), ctx.Err() != nil) }()
	wait := backoff.NewExponentialBackOff()
	wait.InitialInterval = c.retry.Min
	wait.MaxInterval = c.retry.Max
	wait.Multiplier = 2
	failures := new(streak)
	defer c.tally.forget(failures)
	for {
		answers, err := c.askOnce(ctx, txid, keys)
		if err == nil || ctx.Err() != nil || batch.KindOf(err) == batch.Permanent {
			return answers, err
		}
		if c.tally.extend(failures, err) {
			c.cfg.Logger.Warn("a request failed; trying again", "call", c.call.Name, "txid", uint64(txid),
				"attempt", failures.attempts, "error", err)
		}
		isOverdue := c.retry.For > 0 && now().Sub(failures.since) >= c.retry.For
		if isOverdue || failures.attempts == c.retry.Attempts {
			cause := fmt.Errorf("a request has failed %d times: %w", failures.attempts, errors.Unwrap(err))
			return nil, batch.NewError(batch.Permanent, batch.CodeOf(err), opOf(c.call.Name), cause,
				"start again when the service answers")
		}
		select {
		case <-time.After(wait.NextBackOff()): // clock: the answers are recorded
		case <-c.cfg.Stopping:
			return nil, err
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// askOnce sends a request, and classifies its failure.
func (c *Client) askOnce(ctx context.Context, txid batch.Txid, keys [][]byte) ([][]byte, error) {
	limited, cancel := context.WithTimeout(ctx, c.call.Timeout) // clock: the answers are recorded
	defer cancel()
	began := now()
	answers, err := c.askOrAbandon(limited, txid, keys)
	took := now().Sub(began)
	op := opOf(c.call.Name)
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.Is(err, errGoexit):
		return nil, err
	case errors.Is(err, errTooManyAbandoned):
		err = batch.NewError(batch.Transient, batch.CodeTimeout, op, err, remedyContext+", and start again")
	case limited.Err() != nil || took >= c.call.Timeout: // even without an error, the answers may be incomplete
		err = batch.NewError(batch.Transient, batch.CodeTimeout, op, fmt.Errorf("no answer within %s", c.call.Timeout),
			"check the service, raise engine.RequestTimeout, or lower engine.RequestSize")
	case usercode.IsTransient(err):
		err = batch.NewError(batch.Transient, batch.CodeUnavailable, op, err, "")
	case err != nil:
		err = batch.NewError(batch.Permanent, batch.CodeUserError, op, err, "fix the cause and start again; "+
			"return engine.Transient for a failure that passes, or engine.RefusedKeys to reject the records of some keys")
	}
	c.tally.count(len(keys), took, err)
	if err != nil {
		return nil, err
	}
	return answers, nil
}

func now() time.Time { return time.Now() } // clock: it decides only retries and the sizes of batches
