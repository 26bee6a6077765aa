package server

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A browser cannot add a header to a download link or an EventSource, so it exchanges its token for a cookie. The
// cookie is an expiry time, signed with the token. It therefore needs no storage, works on every replica, and ends when
// the token is removed. It authorizes only a reader's GET requests, which makes it useless for request forgery.

const sessionLifetime = 12 * time.Hour

type session struct {
	Role          string `json:"role"`
	TokenRequired bool   `json:"token_required"`
	URL           string `json:"url,omitempty"` // of the API; only on the socket
	// TokenFile and Proof let a local client find the server's own token: see FindToken.
	TokenFile string `json:"token_file,omitempty"`
	Proof     string `json:"proof,omitempty"`
}

// sessionName depends on the port, because browsers share cookies among the ports of a host.
func sessionName(r *http.Request) string {
	sum := sha256.Sum256([]byte(r.Host))
	return fmt.Sprintf("tridentd_session_%x", sum[:4])
}

func signSession(token digest, expiry int64) string {
	mac := hmac.New(sha256.New, token[:])
	fmt.Fprintf(mac, "tridentd session until %d", expiry)
	return fmt.Sprintf("%d.%x", expiry, mac.Sum(nil))
}

func (g *guard) hasSession(r *http.Request) bool {
	cookie, err := r.Cookie(sessionName(r))
	if err != nil {
		return false
	}
	text, _, _ := strings.Cut(cookie.Value, ".")
	expiry, err := strconv.ParseInt(text, 10, 64)
	if err != nil || expiry < time.Now().Unix() {
		return false
	}
	return slices.ContainsFunc(append(g.operators.digests(), g.readers.digests()...), func(token digest) bool {
		return hmac.Equal([]byte(cookie.Value), []byte(signSession(token, expiry)))
	})
}

// setSession sets the cookie, or removes it if maxAge is negative. Its path defaults to the API's, under any prefix.
func (g *guard) setSession(w http.ResponseWriter, r *http.Request, value string, maxAge time.Duration) {
	http.SetCookie(w, &http.Cookie{
		Name: sessionName(r), Value: value, MaxAge: int(maxAge.Seconds()),
		HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: r.TLS != nil || g.TLSAtProxy,
	})
}

func (s *Server) session(w http.ResponseWriter, r *http.Request) {
	role := s.role(r)
	answer := session{Role: min(role, RoleOperator).String(), TokenRequired: s.guard.needsToken()}
	if role == roleSocket {
		answer.URL = s.URL()
	}
	if s.guard.ownTokenFile != "" && (role == roleSocket || s.guard.isLocal(r)) {
		answer.TokenFile = s.guard.ownTokenFile
		answer.Proof = s.guard.proof(r)
	}
	s.writeJSON(w, http.StatusOK, answer)
}

func (s *Server) beginSession(w http.ResponseWriter, r *http.Request) {
	if token, sent := bearer(r); sent && s.guard.needsToken() {
		s.guard.setSession(w, r, signSession(token, time.Now().Add(sessionLifetime).Unix()), sessionLifetime)
	}
	s.session(w, r)
}

func (s *Server) endSession(w http.ResponseWriter, r *http.Request) {
	s.guard.setSession(w, r, "", -time.Second)
	w.WriteHeader(http.StatusNoContent)
}
