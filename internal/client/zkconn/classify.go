package zkconn

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/go-zookeeper/zk"

	"github.com/tridentd/tridentd/batch"
)

// Error codes of ZooKeeper's protocol (KeeperException.Code).
const (
	errConnectionLoss   = -4
	errUnimplemented    = -6
	errOperationTimeout = -7
	errUnknownSession   = -12
	errNoNode           = -101
	errNoPermission     = -102
	errAuthFailed       = -115
	errNotReadOnly      = -119
	errLocalSession     = -120
	errRequestTimeout   = -122
	errNeedsAuth        = -124
	errQuota            = -125
	errThrottled        = -127
)

// serverErrors explains the error codes that the client library has no names for.
var serverErrors = map[int]failure{
	errConnectionLoss:   {code: batch.CodeZKCut, text: "the server has lost its connection to the leader"},
	errUnimplemented:    {code: batch.CodeZKVersion, text: "the server does not implement this operation"},
	errOperationTimeout: {code: batch.CodeZKNoAnswer, text: "the operation timed out on the server"},
	errRequestTimeout:   {code: batch.CodeZKNoAnswer, text: "the request timed out on the server"},
	errUnknownSession:   {code: batch.CodeZKExpired, text: "the ensemble does not know the session"},
	errNotReadOnly:      {code: batch.CodeZKNoQuorum, text: readOnly},
	errNeedsAuth:        {code: batch.CodeZKNoAuth, text: needsAuth},
	errQuota:            {code: batch.CodeZKQuota, text: "the write would exceed a hard quota on this znode or one above it"},
	errThrottled:        {code: batch.CodeZKOverloaded, text: "the server throttles requests, and has dropped this one"},
}

// smallRequest is the size below which no jute.maxbuffer is plausible. The confirmations of a lock are smaller, so
// they never wait for a probe.
const smallRequest = 256

// classify adds a code to the error of a call that was sent on l, and reports whether repeating the call is safe. l may
// be nil.
func (c *Conn) classify(ctx context.Context, op call, g *generation, l *line, err error) (again bool, named error) {
	if bad, ok := errors.AsType[*culprit](err); ok {
		op.path = bad.path
		op.right = bad.right
		err = bad.err
	}
	fail := func(kind batch.Kind, code batch.Code, cause error) *batch.Error {
		return newError(kind, code, fmt.Errorf("%s %s: %w", op.name, op.path, cause))
	}
	misconfigured := func(cause error, remedy string) error {
		e := fail(batch.Permanent, batch.CodeConfiguration, cause)
		e.Remedy = remedy
		return e
	}
	switch {
	case errors.Is(err, zk.ErrNoNode), errors.Is(err, zk.ErrNodeExists), errors.Is(err, zk.ErrBadVersion),
		errors.Is(err, zk.ErrNotEmpty), errors.Is(err, zk.ErrNoChildrenForEphemerals):
		return false, fmt.Errorf("%s %s: %w", op.name, op.path, err)
	case errors.Is(err, zk.ErrNoAuth):
		e := fail(batch.Transient, batch.CodeZKNoRights, denied(c.Identity()+" lacks the permission "+op.right))
		if c.cfg.User != "" {
			e.Remedy = remedyPassword
		}
		return false, e
	case errors.Is(err, zk.ErrInvalidACL):
		return false, misconfigured(fmt.Errorf("the servers reject the ACL for %s: %w", c.Identity(), err), "correct zookeeper.acl")
	case errors.Is(err, zk.ErrAuthFailed):
		return false, fail(batch.Transient, batch.CodeZKNoAuth, err)
	case errors.Is(err, zk.ErrSessionExpired):
		return false, fail(batch.Transient, batch.CodeZKExpired, err)
	case errors.Is(err, zk.ErrNoServer), errors.Is(err, zk.ErrSessionMoved):
		return true, c.disconnected(op, g) // the request was not sent, or was ignored
	case errors.Is(err, zk.ErrShortBuffer):
		return false, fail(batch.Permanent, batch.CodeZKTooLarge, err)
	case errors.Is(err, zk.ErrInvalidPath), errors.Is(err, zk.ErrInvalidFlags), errors.Is(err, zk.ErrBadArguments):
		return false, fail(batch.Permanent, batch.CodeConfiguration, err)
	}
	switch code := serverCode(err); {
	case code == errLocalSession:
		return false, misconfigured(errors.New("the servers allow no ephemeral znodes in a local session"),
			"set localSessionsUpgradingEnabled=true on all servers")
	case serverErrors[code].code != "":
		return false, fail(batch.Transient, serverErrors[code].code, errors.New(serverErrors[code].text))
	case code != 0:
		return false, fail(batch.Transient, batch.CodeUnavailable, fmt.Errorf("the server reports error %d", code))
	}

	// The connection has ended.
	if !op.write {
		return true, c.disconnected(op, g)
	}
	e := c.disconnected(op, g)
	if f := c.tooLarge(ctx, l, op.size); f != nil {
		return false, fail(batch.Transient, f.code, fmt.Errorf("%s %s", l.server, f.text))
	}
	e.Err = fmt.Errorf("%w: %w", e.Err, ErrOutcomeUnknown)
	return false, e
}

// tooLarge finds out whether the server closed l because of the size of a request. If so, that becomes the reason why
// there is no connection.
func (c *Conn) tooLarge(ctx context.Context, l *line, size int) *failure {
	if l == nil || size < smallRequest || !l.wasCut() || !rejectsSize(ctx, &c.cfg, l.server, size) {
		return nil
	}
	f := &failure{code: batch.CodeZKTooLarge, text: fmt.Sprintf(
		"closes the connection on a request of %d bytes and answers smaller ones: its jute.maxbuffer is too low", size)}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session.State == Connecting {
		c.loss = f
	}
	return f
}

// disconnected returns the error of a call whose connection has ended.
func (c *Conn) disconnected(op call, g *generation) *batch.Error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var e *batch.Error
	switch {
	case c.session.State == Closed:
		e = newError(batch.Transient, batch.CodeUnavailable, ErrClosed)
	case g != c.gen:
		e = newError(batch.Transient, batch.CodeZKExpired, errors.New("the session has expired"))
	case c.session.State != Connected:
		e = c.away()
	}
	if e == nil {
		e = newError(batch.Transient, batch.CodeZKCut, errors.New("the connection was lost"))
	}
	e.Err = fmt.Errorf("%s %s: %w", op.name, op.path, e.Err)
	return e
}

// denied is zk.ErrNoAuth with a better text. The library's, "not authenticated", is misleading for an ACL.
type denied string

func (d denied) Error() string { return string(d) }

func (denied) Unwrap() error { return zk.ErrNoAuth }

// serverCode returns the code of an error that the client library has no name for, and 0 for any other error.
func serverCode(err error) int {
	if text, ok := strings.CutPrefix(err.Error(), "unknown error: "); ok {
		if n, err := strconv.Atoi(text); err == nil {
			return n
		}
	}
	return 0
}
