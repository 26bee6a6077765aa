package server

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/localuser"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/private"
)

// A server that has no token files and cannot identify the user of a local client makes its own token for readers. Only
// its user can read that token's file, so a client proves with the token that it runs as that user.

// ownTokenSuffix follows the name of the data directory. The file is next to that directory, so that no savepoint, copy
// or restore of the store affects it.
const ownTokenSuffix = ".token"

// identifiesUsers is a variable for tests.
var identifiesUsers = localuser.CanIdentify

// requireOwnToken makes the token for a data directory if the server needs one. An earlier one stays valid, unless
// another user could have read it.
func (g *guard) requireOwnToken(dir string, log hclog.Logger) error {
	if dir == "" || g.hasConfiguredTokens() || g.Authorize != nil || g.AllowLocalUsers || identifiesUsers() {
		return nil
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	path := dir + ownTokenSuffix
	if _, err = ReadTokens(path); err != nil || !private.IsPrivateFile(path) {
		if err = os.MkdirAll(filepath.Dir(path), 0o700); err == nil {
			err = private.WriteFile(path, []byte(rand.Text()+"\n"))
		}
	}
	if err != nil {
		return phrase.NewError(batch.Permanent, batch.CodeConfiguration, "listen",
			fmt.Errorf("local clients need a token here, and its file cannot be written: %w", err),
			phrase.Of("make %s writable, or pass a token with %s", filepath.Dir(path), cmdline.ReadTokenFile))
	}
	g.ownTokenFile = path
	g.readers, err = openTokenFile(path, log)
	return err
}

// OwnTokenFile returns the file of the token that the server has made, or "" if it needs none.
func (s *Server) OwnTokenFile() string { return s.guard.ownTokenFile }

// ownTokenRefusal is the error for a local request without the server's own token.
func (g *guard) ownTokenRefusal(r *http.Request) error {
	status := http.StatusForbidden // as for another user where users can be identified
	if _, sent := bearer(r); sent {
		status = http.StatusUnauthorized
	}
	remedy := phrase.Of("run the command as the pipeline's user, or send the token in %s with the header Authorization: "+
		"Bearer TOKEN; to admit all users of this machine, start the pipeline with %s", g.ownTokenFile, cmdline.AllowLocalUsers)
	cause := errors.New("the pipeline cannot identify local users, and the token is missing or wrong")
	return &statusError{status, phrase.NewError(batch.Permanent, batch.CodeUnauthorized, "", cause, remedy)}
}

// proveToken shows that the server at an address knows a token. Another user who listens on a port can therefore obtain
// neither the token nor a proof for that port.
func proveToken(token, challenge string, server net.Addr) string {
	mac := hmac.New(sha256.New, []byte(token))
	fmt.Fprintf(mac, "tridentd at %s answers %s", server, challenge)
	return fmt.Sprintf("%x", mac.Sum(nil))
}

// proof answers the challenge of a request, or returns "".
func (g *guard) proof(r *http.Request) string {
	challenge := r.URL.Query().Get("challenge")
	address, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	if tokens := g.readers.tokens(); challenge != "" && len(tokens) > 0 {
		return proveToken(tokens[0], challenge, address)
	}
	return ""
}

// FindToken makes a client of a loopback address use the token that its server has made, if there is one that this
// process may read. Otherwise the client's next request reports what is wrong. Call it before any other use of c.
func FindToken(ctx context.Context, c *Client) {
	if u, err := url.Parse(c.base); err != nil || !isLoopback(u.Hostname()) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	var address net.Addr
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(info httptrace.GotConnInfo) { address = info.Conn.RemoteAddr() },
	})
	challenge := rand.Text()
	var s session
	if c.getJSON(ctx, "/api/v1/session?challenge="+challenge, &s) != nil || !isOwnTokenFile(s.TokenFile) {
		return
	}
	tokens, err := ReadTokens(s.TokenFile)
	if err == nil && hmac.Equal([]byte(s.Proof), []byte(proveToken(tokens[0], challenge, address))) {
		c.token = tokens[0]
	}
}

// isOwnTokenFile reports whether a client may open a path that a server has named. Windows would log in to the server of
// a network path.
func isOwnTokenFile(path string) bool {
	return filepath.Ext(path) == ownTokenSuffix && len(filepath.VolumeName(path)) <= len("C:")
}

// ConsoleURL returns the address of the web console. If the server has made its own token, the address has that in its
// fragment, which a browser does not send.
func ConsoleURL(ctx context.Context, c *Client) (string, error) {
	var s session
	if err := c.getJSON(ctx, "/api/v1/session", &s); err != nil {
		return "", err
	}
	address := c.base
	token := c.token
	if c.path != "" { // only the pipeline's user can serve the socket
		address = s.URL
		if s.TokenFile != "" {
			tokens, err := ReadTokens(s.TokenFile)
			if err != nil {
				return "", err
			}
			token = tokens[0]
		}
	}
	switch {
	case address == "":
		return "", misconfigured("the pipeline serves no console", "start it without --listen "+ListenOff)
	case s.TokenFile == "":
		return address + "/", nil
	case s.Role == RoleNone.String():
		return "", refuse(http.StatusForbidden, "the console needs the token in "+s.TokenFile, "run the command as the pipeline's user")
	}
	return address + "/#token=" + url.QueryEscape(token), nil
}
