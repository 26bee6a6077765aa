package zkconn

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// ErrOutcomeUnknown says that a write may have been done or not: the connection ended, or time ran out, between the
// request and its answer.
var ErrOutcomeUnknown = errors.New("the write may or may not have been applied")

// ErrClosed says that the Conn has been closed.
var ErrClosed = errors.New("the session has been closed")

// slowAnswer is how long an answer may take before the server counts as overloaded.
const slowAnswer = 2 * time.Second

// Causes that are found in more than one way.
const (
	readOnly  = "is in read-only mode: too few servers of its ensemble are up"
	needsAuth = "the server accepts requests from authenticated sessions only"
)

// remedies says what to do about each failure.
var remedies = map[batch.Code]string{
	batch.CodeZKNoQuorum:   "start more than half of the ensemble's servers",
	batch.CodeZKRefused:    "start ZooKeeper, or correct zookeeper.servers",
	batch.CodeZKCut:        "check the network and the firewalls between this host and the servers",
	batch.CodeZKNoAnswer:   "check the server: it may be paused, out of memory, or waiting for its disk",
	batch.CodeZKOverloaded: "reduce the server's load; check its disk, its outstanding requests (mntr) and its throttling",
	batch.CodeZKNotZK:      "correct host and port in zookeeper.servers, or the TLS settings",
	batch.CodeZKUnresolved: "correct the name in zookeeper.servers, or add it to DNS",
	batch.CodeZKNoChroot:   "create the znode, or correct zookeeper.chroot",
	batch.CodeZKNoAuth:     "correct zookeeper.auth and zookeeper.tls, or what the servers accept",
	batch.CodeZKNoRights:   "set zookeeper.auth to a user that has the permission, or grant it with setAcl",
	batch.CodeZKExpired:    "wait for the new session; if this recurs, raise zookeeper.session_timeout",
	batch.CodeZKTooLarge:   "raise jute.maxbuffer on all servers, at least to its default of 1048575, and restart them",
	batch.CodeZKQuota:      "raise or remove the quota (listquota, setquota, delquota), or delete other znodes under it",
	batch.CodeZKVersion:    "upgrade ZooKeeper",
	batch.CodeZKEnsemble:   "run three or five servers",
	batch.CodeZKRolledBack: remedyRolledBack.String(),

	batch.CodeZKMixedEnsembles: "list only the servers of one ensemble in zookeeper.servers",
	batch.CodeConfiguration:    "correct the setting",
}

var remedyRolledBack = phrase.Of("wait for the new session; unless the ensemble was rebuilt or restored, %s",
	cmdline.Doctor.Run())

// remedyPassword replaces the remedy of CodeZKNoRights for a digest user. ZooKeeper never rejects a password.
const remedyPassword = "check the password in zookeeper.auth, since ZooKeeper treats a wrong one as another user; " +
	"if it is right, grant the permission with setAcl"

// precedence orders causes from the most to the least informative, for servers that fail in different ways.
var precedence = []batch.Code{
	batch.CodeZKRolledBack, batch.CodeZKNoAuth, batch.CodeZKVersion, batch.CodeZKNoQuorum, batch.CodeZKOverloaded,
	batch.CodeZKNoAnswer, batch.CodeZKNotZK, batch.CodeZKCut, batch.CodeZKRefused, batch.CodeZKUnresolved,
	batch.CodeZKExpired,
}

// Remedy returns what to do about a failure with the given code.
func Remedy(code batch.Code) string { return remedies[code] }

// newError returns the error of a code, with its remedy.
func newError(kind batch.Kind, code batch.Code, err error) *batch.Error {
	if code == batch.CodeZKRolledBack {
		return phrase.NewError(kind, code, "zookeeper", err, remedyRolledBack)
	}
	return batch.NewError(kind, code, "zookeeper", err, remedies[code])
}

// Err returns the current failure as a *batch.Error, or nil. It does no I/O, and nil does not promise that the next
// call succeeds.
func (c *Conn) Err() error {
	if err := c.wrong(); err != nil {
		return err
	}
	return nil
}

func (c *Conn) wrong() *batch.Error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch c.session.State {
	case Closed:
		return newError(batch.Transient, batch.CodeUnavailable, ErrClosed)
	case Connected:
		return c.slow()
	case Connecting, Expired:
	}
	return c.away()
}

// slow returns an error if the connected server is slow. Conn.mu is held.
func (c *Conn) slow() *batch.Error {
	l := c.line
	if wait, answering := l.waiting(); wait > slowAnswer {
		if answering {
			return newError(batch.Transient, batch.CodeZKOverloaded, fmt.Errorf("%s has left a request unanswered for %s", l.server, rounded(wait)))
		}
		return newError(batch.Transient, batch.CodeZKNoAnswer, fmt.Errorf("%s has answered nothing for %s", l.server, rounded(wait)))
	}
	if took := l.answered(); took > slowAnswer {
		return newError(batch.Transient, batch.CodeZKOverloaded, fmt.Errorf("%s took %s for its last answer", l.server, rounded(took)))
	}
	return nil
}

// away returns why there is no connection, or nil during the first attempt. Conn.mu is held.
func (c *Conn) away() *batch.Error {
	since := c.down.UTC().Format(time.RFC3339)
	if len(c.failures) == 0 && c.loss == nil {
		return nil
	}
	// After an oversized request the next server may be down, which is not why the write failed.
	if len(c.failures) == 0 || c.loss != nil && c.loss.code == batch.CodeZKTooLarge && c.failures[c.session.Server] == nil {
		return newError(batch.Transient, c.loss.code, fmt.Errorf("no connection since %s: %s: %s", since, c.session.Server, c.loss.text))
	}
	var texts []string
	worst := len(precedence)
	for _, server := range c.cfg.Servers {
		if f := c.failures[server]; f != nil {
			texts = append(texts, server+" "+f.text)
			if i := slices.Index(precedence, f.code); i >= 0 {
				worst = min(worst, i)
			}
		}
	}
	code := batch.CodeZKCut
	if worst < len(precedence) {
		code = precedence[worst]
	}
	what := fmt.Sprintf("no connection since %s: %s", since, strings.Join(texts, "; "))
	return newError(batch.Transient, code, errors.New(what))
}

// Warnings returns the last failure of each listed server that was tried in vain, while another one is connected.
func (c *Conn) Warnings() []*batch.Error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session.State != Connected {
		return nil
	}
	var out []*batch.Error
	for _, server := range c.cfg.Servers {
		if f := c.aside[server]; f != nil && server != c.session.Server {
			out = append(out, newError(batch.Transient, f.code, fmt.Errorf("%s %s (at %s)", server, f.text, f.at.UTC().Format(time.RFC3339))))
		}
	}
	return out
}
