package server

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// Role is what a caller may do. Each role includes those before it.
type Role uint8

// The roles.
const (
	RoleNone     Role = iota // probes and the console's files
	RoleReader               // everything that changes nothing
	RoleOperator             // also pause, resume, stop, savepoints and profiles
	roleSocket               // also checkpoints, which name a path on this machine
)

// String returns "none", "reader" or "operator".
func (r Role) String() string { return [...]string{"none", "reader", "operator", "socket"}[r] }

// Access says who may use the HTTP listener. With the zero value, the loopback clients that run as root or as the
// process's user are readers, and others are refused. Where users cannot be identified, they need the server's own token.
// Changes to the files take effect without a restart.
type Access struct {
	// TokenFile holds the bearer tokens of operators and ReadTokenFile those of readers, one per line.
	TokenFile, ReadTokenFile string
	// PostTokenFile holds the tokens that can only post records.
	PostTokenFile string
	// AllowLocalUsers makes all loopback clients readers. It excludes tokens.
	AllowLocalUsers bool
	// CertFile and KeyFile are PEM files that turn TLS on. With ClientCAFile, clients also need a certificate.
	CertFile, KeyFile, ClientCAFile string
	// TLSAtProxy declares that a proxy terminates TLS, so that plain HTTP may be served on a network.
	TLSAtProxy bool
	// AllowHosts are the names that clients may use besides localhost, IP addresses and the certificate's names. With
	// TLSAtProxy and no AllowHosts, any name is accepted.
	AllowHosts []string
	// Authorize, if set, replaces the tokens and the Host check, for programs that authenticate requests themselves.
	Authorize func(*http.Request) Role
	// Pprof serves Go profiles to operators.
	Pprof bool
}

// hasConfiguredTokens reports whether the user has passed a token file. The server's own token does not count.
func (a *Access) hasConfiguredTokens() bool {
	return a.TokenFile != "" || a.ReadTokenFile != "" || a.PostTokenFile != ""
}

// check validates the combination of settings.
func (a *Access) check() error {
	switch {
	case (a.CertFile == "") != (a.KeyFile == ""):
		return misconfigured("a TLS certificate and its key go together", "pass both --tls-cert and --tls-key")
	case a.ClientCAFile != "" && a.CertFile == "":
		return misconfigured("client certificates need TLS", "pass --tls-cert and --tls-key")
	case a.TLSAtProxy && a.CertFile != "":
		return misconfigured("TLS ends either here or at a proxy", "pass --tls-cert or --tls-at-proxy, not both")
	case (a.TLSAtProxy || len(a.AllowHosts) > 0) && !a.hasConfiguredTokens() && a.Authorize == nil:
		return phrase.NewError(batch.Permanent, batch.CodeConfiguration, "listen",
			errors.New("without a token, only loopback clients are served"),
			phrase.Of("pass %s or %s", cmdline.TokenFile, cmdline.ReadTokenFile))
	case a.AllowLocalUsers && a.hasConfiguredTokens():
		return phrase.NewError(batch.Permanent, batch.CodeConfiguration, "listen",
			errors.New("with a token file, local users need a token too"),
			phrase.Of("remove %s, or the token files", cmdline.AllowLocalUsers))
	case a.Pprof && a.TokenFile == "" && a.Authorize == nil:
		return misconfigured("profiles need an operator token", "pass --token-file with --pprof")
	}
	for _, name := range a.AllowHosts {
		if name == "" || strings.ContainsAny(name, ":/* ") {
			return misconfigured(fmt.Sprintf("%q is not a host name", name), "pass a name without scheme, port or wildcard")
		}
	}
	return nil
}

func misconfigured(cause, remedy string) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "listen", errors.New(cause), remedy)
}

// guard enforces an Access.
type guard struct {
	Access
	operators, readers *tokenFile
	posters            *tokenFile
	certificates       *certificates // nil without TLS
	ownTokenFile       string        // the path of readers, if the server has made that file
}

// needsToken reports whether even a local client needs a token, either a configured one or the server's own.
func (g *guard) needsToken() bool { return g.hasConfiguredTokens() || g.ownTokenFile != "" }

// newGuard validates a, which may be nil, and the files that it names.
func newGuard(a *Access, log hclog.Logger) (g *guard, err error) {
	g = new(guard)
	if a != nil {
		g.Access = *a
	}
	if err := g.check(); err != nil {
		return nil, err
	}
	if g.operators, err = openTokenFile(g.TokenFile, log); err != nil {
		return nil, err
	}
	if g.readers, err = openTokenFile(g.ReadTokenFile, log); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(g.readers.digests(), g.operators.accepts) {
		return nil, misconfigured("a reader's token is also an operator's", "put different tokens in the two files")
	}
	if g.posters, err = openTokenFile(g.PostTokenFile, log); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(append(g.readers.digests(), g.operators.digests()...), g.posters.accepts) {
		return nil, misconfigured("a token for posting is also a reader's or an operator's", "put different tokens in each file")
	}
	if g.CertFile != "" {
		g.certificates, err = openCertificates(&g.Access, log)
	}
	return g, err
}

// role authenticates a request.
func (g *guard) role(r *http.Request) Role {
	switch {
	case g.Authorize != nil:
		return min(g.Authorize(r), RoleOperator)
	case !g.hasConfiguredTokens() && !g.isLocal(r):
		return RoleNone
	case !g.needsToken():
		if g.checkLocal(r) == nil {
			return RoleReader
		}
		return RoleNone
	}
	token, sent := bearer(r)
	switch {
	case !sent && isSafe(r) && g.hasSession(r):
		return RoleReader
	case !sent:
		return RoleNone
	case g.operators.accepts(token):
		return RoleOperator
	case g.readers.accepts(token):
		return RoleReader
	}
	return RoleNone
}

func isSafe(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

// refusal is the error for a caller whose role is below the one that a route needs.
func (g *guard) refusal(r *http.Request, has, needs Role) error {
	if has == RoleNone && g.isLocal(r) {
		if g.ownTokenFile != "" {
			return g.ownTokenRefusal(r)
		}
		if err := g.checkLocal(r); err != nil {
			return otherUser(err)
		}
	}
	open := !g.hasConfiguredTokens()
	switch {
	case needs == roleSocket:
		return refuse(http.StatusNotFound, "this operation is served only on the data directory's socket", "")
	case g.Authorize != nil && has == RoleNone:
		return refuse(http.StatusUnauthorized, "the request is not authenticated", "")
	case g.Authorize != nil:
		return refuse(http.StatusForbidden, "this operation needs the operator role", "")
	case open && has == RoleNone:
		return refuse(http.StatusForbidden, "without a token, only loopback clients are served", "configure a token file")
	case open: // released versions answer 404 here, so the status must stay
		return refuse(http.StatusNotFound, "without a token, this operation is served only on the data directory's socket",
			"run the command without --server, or start the daemon with --token-file")
	case has == RoleNone:
		return refuse(http.StatusUnauthorized, "the token is missing or wrong",
			"pass --token-file, or send the header Authorization: Bearer TOKEN")
	}
	return refuse(http.StatusForbidden, "this operation needs the operator role",
		"use a token from the daemon's --token-file")
}

func refuse(status int, cause, remedy string) error {
	return &statusError{status, batch.NewError(batch.Permanent, batch.CodeUnauthorized, "", errors.New(cause), remedy)}
}

// admit refuses requests that a foreign web page may have made a browser send.
func (g *guard) admit(r *http.Request) error {
	if host := hostname(r.Host); !g.allowsHost(host) {
		return refuse(http.StatusForbidden, fmt.Sprintf("this server does not answer to the name %q", host),
			"use a loopback name, or start the daemon with a token and --allow-host")
	}
	if !g.allowsOrigin(r) {
		return refuse(http.StatusForbidden, "cross-origin requests are not allowed", "")
	}
	return nil
}

// allowsHost prevents DNS rebinding, in which a page makes its own name resolve to this server.
func (g *guard) allowsHost(host string) bool {
	if isLoopback(host) || g.Authorize != nil {
		return true
	}
	if !g.hasConfiguredTokens() {
		return false
	}
	_, err := netip.ParseAddr(host)
	return err == nil || g.lists(host) || g.TLSAtProxy && len(g.AllowHosts) == 0 || g.certificates.covers(host)
}

func (g *guard) lists(host string) bool {
	return slices.ContainsFunc(g.AllowHosts, func(name string) bool { return strings.EqualFold(name, host) })
}

// allowsOrigin prevents cross-site request forgery. Another site may link to a page here, and do nothing else.
func (g *guard) allowsOrigin(r *http.Request) bool {
	switch r.Header.Get("Sec-Fetch-Site") {
	case "same-origin", "none":
		return true
	case "": // not a browser, or one that sends only Origin
	default:
		return isSafe(r) && r.Header.Get("Sec-Fetch-Dest") == "document"
	}
	if r.Header.Get("Origin") == "" {
		return true
	}
	origin, err := url.Parse(r.Header.Get("Origin"))
	return err == nil && origin.Host != "" && (strings.EqualFold(origin.Host, r.Host) || g.lists(origin.Host))
}

// hostname removes the port and the brackets from an address.
func hostname(addr string) string {
	if host, _, err := net.SplitHostPort(addr); err == nil {
		return host
	}
	return strings.TrimSuffix(strings.TrimPrefix(addr, "["), "]")
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}
