package server

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/localuser"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// This file decides which loopback clients are served if there is no token.

// userCheck is the context key of a function that returns the result of checkUser for the request's connection.
type userCheck struct{}

// withUserCheck is an http.Server.ConnContext. It makes all requests of a connection share one lookup of its user.
func withUserCheck(ctx context.Context, c net.Conn) context.Context {
	check := func() error { return checkUser(c.RemoteAddr().String(), c.LocalAddr()) }
	return context.WithValue(ctx, userCheck{}, sync.OnceValue(check))
}

func checkUser(client string, server net.Addr) error {
	from, _ := netip.ParseAddrPort(client) // no socket has an invalid address, so that is refused
	to, _ := netip.ParseAddrPort(server.String())
	return localuser.Check(from, to)
}

// isLocal reports whether a request comes from loopback to a server that was given neither token files nor Authorize.
func (g *guard) isLocal(r *http.Request) bool {
	return g.Authorize == nil && !g.hasConfiguredTokens() && isLoopback(hostname(r.RemoteAddr))
}

// checkLocal returns why the user of a local request may not read, or nil.
func (g *guard) checkLocal(r *http.Request) error {
	if g.AllowLocalUsers {
		return nil
	}
	return checkOwnUser(r)
}

// checkOwnUser returns an error unless a local request comes from the process's user, or from root.
func checkOwnUser(r *http.Request) error {
	if check, ok := r.Context().Value(userCheck{}).(func() error); ok {
		return check()
	}
	if server, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok { // a program's own http.Server
		return checkUser(r.RemoteAddr, server)
	}
	return nil // the program has called the handler itself, without a connection
}

// otherUser is the refusal for an error of checkLocal.
func otherUser(cause error) error {
	remedy := phrase.Of("run the client as the pipeline's user, or start the pipeline with %s to require a token, or with %s "+
		"to admit all users of this machine", cmdline.ReadTokenFile, cmdline.AllowLocalUsers)
	return &statusError{http.StatusForbidden, phrase.NewError(batch.Permanent, batch.CodeUnauthorized, "", cause, remedy)}
}
