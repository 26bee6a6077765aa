package kafka

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
)

const (
	// tokenPause is the least time between two requests, so that reconnecting clients do not flood the provider.
	tokenPause = 2 * time.Second
	// renewalWait is how long a connection waits for a new token while the current one is still valid.
	renewalWait = time.Second
)

// tokenCaches holds a cache for each set of credentials that this process has used. A pipeline has many clients, and
// replaces them after failures, so they share their tokens.
var tokenCaches = struct {
	sync.Mutex
	byEndpoint map[tokenEndpoint]*tokenCache
}{byEndpoint: map[tokenEndpoint]*tokenCache{}}

func sharedTokenCache(e tokenEndpoint) *tokenCache {
	tokenCaches.Lock()
	defer tokenCaches.Unlock()
	if tokenCaches.byEndpoint[e] == nil {
		tokenCaches.byEndpoint[e] = &tokenCache{request: (&tokenClient{tokenEndpoint: e}).request}
	}
	return tokenCaches.byEndpoint[e]
}

// tokenCache renews a token when a connection needs it after 80% of its lifetime. If that fails, the token remains in
// use until it expires.
type tokenCache struct {
	request func(context.Context) (token string, lifetime time.Duration, _ error)

	mu       sync.Mutex
	token    string // empty until a request has succeeded
	renewAt  time.Time
	expiry   time.Time
	err      error         // of the last request
	answered time.Time     // when the last request ended
	pending  chan struct{} // closed when the request in flight ends; nil if there is none
}

// get returns a token for a connection.
func (c *tokenCache) get(ctx context.Context) (string, error) {
	if pending, valid := c.renewIfDue(ctx); pending != nil {
		var patience <-chan time.Time
		if valid {
			patience = time.After(renewalWait)
		}
		select {
		case <-pending:
		case <-patience:
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
	return c.current()
}

// renewIfDue returns the request in flight, which it starts if one is due, and whether the token is still valid.
func (c *tokenCache) renewIfDue(ctx context.Context) (pending <-chan struct{}, valid bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if c.pending == nil && !now.Before(c.renewAt) && now.Sub(c.answered) >= tokenPause {
		c.pending = make(chan struct{})
		go c.renew(context.WithoutCancel(ctx)) // other clients may wait for it, and it has its own timeout
	}
	return c.pending, now.Before(c.expiry)
}

func (c *tokenCache) renew(ctx context.Context) {
	began := time.Now()
	token, lifetime, err := c.request(ctx)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = err
	c.answered = time.Now()
	if err == nil {
		c.token = token
		c.renewAt = began.Add(lifetime / 5 * 4)
		c.expiry = began.Add(lifetime)
	}
	close(c.pending)
	c.pending = nil
}

// current returns the token, or the last request's error if the token has expired. Once the credentials have worked,
// that error is transient, because they are probably being replaced.
func (c *tokenCache) current() (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil || time.Now().Before(c.expiry) {
		return c.token, nil
	}
	shared, ok := errors.AsType[*batch.Error](c.err)
	if !ok {
		return "", c.err
	}
	own := *shared // callers add their location to it
	if c.token != "" {
		own.Kind = batch.Transient
	}
	return "", &own
}

// renewEarly makes the next connection request a new token, unless the given one has been replaced already.
func (c *tokenCache) renewEarly(token string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.token == token {
		c.renewAt = time.Time{}
	}
}
