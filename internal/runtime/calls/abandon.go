package calls

import (
	"context"
	"errors"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// Go cannot stop a function that ignores its context. Each request therefore has a goroutine of its own, which the client
// abandons when the context has ended.

const (
	// returnGrace is how long a function gets to notice that its context has ended. One that heeds its context thus does
	// not overlap with the next request.
	returnGrace = 100 * time.Millisecond
	// maxAbandoned bounds the memory and the connections of a call's abandoned requests.
	maxAbandoned = 256
)

var errTooManyAbandoned = errors.New("too many requests have ignored their timeout, and still have not returned")

// askOrAbandon calls the user's function, and returns soon after ctx has ended even if the function does not.
func (c *Client) askOrAbandon(ctx context.Context, txid batch.Txid, keys [][]byte) ([][]byte, error) {
	select {
	case c.running <- struct{}{}:
	default:
		return nil, errTooManyAbandoned
	}
	type result struct {
		answers [][]byte
		err     error
	}
	done := make(chan result, 1)
	go func() {
		r := result{err: errGoexit}
		defer func() {
			<-c.running
			done <- r
		}()
		r.answers, r.err = c.cfg.Memo.ask(ctx, c.call, txid, keys)
	}()
	select {
	case r := <-done:
		return r.answers, r.err
	case <-ctx.Done():
	}
	select {
	case <-done:
	case <-time.After(returnGrace): // clock: the result is ignored either way
		c.warnOfAbandoned.Do(func() {
			c.cfg.Logger.Warn("a request ignores its context, and continues in the background", "call", c.call.Name,
				"remedy", remedyContext)
		})
	}
	return nil, context.Cause(ctx)
}

const remedyContext = "make the function return when its context ends, for example with http.NewRequestWithContext"
