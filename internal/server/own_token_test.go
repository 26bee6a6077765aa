package server

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
)

// unidentifying starts a server that cannot identify local users, and returns it with its token.
func unidentifying(t *testing.T, dir string, cfg Config) (_ *Server, token string) {
	t.Helper()
	before := identifiesUsers
	identifiesUsers = func() bool { return false }
	defer func() { identifiesUsers = before }()
	cfg.Backend = newBackend()
	cfg.Listen = "127.0.0.1:0"
	cfg.DataDir = dir
	s := start(t, cfg)
	content, _ := os.ReadFile(dir + ".token")
	return s, strings.TrimSpace(string(content))
}

func TestClientsThatCannotBeIdentifiedNeedTheOwnToken(t *testing.T) {
	var log strings.Builder
	var logging sync.Mutex // the server also logs in the background
	logger := hclog.New(&hclog.LoggerOptions{Output: &log, Mutex: &logging, Level: hclog.Trace})
	s, own := unidentifying(t, filepath.Join(t.TempDir(), "data", "shop"), Config{Logger: logger})
	for _, c := range []struct {
		route   string
		headers []string
		want    int
	}{
		{"GET /api/v1/states", nil, 403},
		{"GET /api/v1/states", token(wrongToken), 401},
		{"GET /api/v1/states", token(own), 0},
		{"GET /api/v1/states", append(token(own), "From", "192.0.2.1:1"), 403},
		{"POST /api/v1/pause", token(own), 404},
		{"GET /healthz", nil, 0},
		{"GET /readyz", nil, 0},
		{"GET /metrics", nil, 0},
		{"GET /api/v1/session?challenge=1", nil, 0},
	} {
		w := ask(s, c.route, c.headers...)
		if refusal(w) != c.want || strings.Contains(w.Body.String(), own) {
			t.Errorf("%s with %q: %d %s, want the refusal %d", c.route, c.headers, w.Code, w.Body, c.want)
		}
	}
	logging.Lock()
	defer logging.Unlock()
	if strings.Contains(log.String(), own) {
		t.Errorf("the log has the token: %s", &log)
	}
}

func TestNoTokenIsMadeIfTheUserHasDecidedOnAccess(t *testing.T) {
	authorize := func(*http.Request) Role { return RoleReader }
	for _, a := range []*Access{withTokens(t), {AllowLocalUsers: true}, {Authorize: authorize}} {
		if _, own := unidentifying(t, filepath.Join(t.TempDir(), "shop"), Config{Access: a}); own != "" {
			t.Errorf("there is a token with %+v", a)
		}
	}
}

func TestTheOwnTokenLastsWhileItsFileIsPrivate(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "shop")
	s, first := unidentifying(t, dir, Config{})
	if _, second := unidentifying(t, dir, Config{}); second != first {
		t.Error("a second process replaces the token")
	}
	if runtime.GOOS == "windows" { // it has no modes
		return
	}
	if err := os.Chmod(s.OwnTokenFile(), 0o640); err != nil {
		t.Fatal(err)
	}
	_, third := unidentifying(t, dir, Config{})
	info, err := os.Stat(s.OwnTokenFile())
	if err != nil || info.Mode() != 0o600 || third == first {
		t.Errorf("an exposed token was not replaced by a private one: %v, %v", info, err)
	}
}

func TestCommandsFindTheOwnToken(t *testing.T) {
	dir := t.TempDir()
	s, own := unidentifying(t, dir, Config{SocketDir: dir})
	local, err := Dial(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer local.Close()
	remote, err := Connect(s.URL(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer remote.Close()
	if _, err := ConsoleURL(t.Context(), remote); batch.CodeOf(err) != batch.CodeUnauthorized {
		t.Errorf("without the token: %v", err)
	}
	FindToken(t.Context(), remote)
	for _, c := range []*Client{local, remote} {
		if _, err := c.Status(t.Context()); err != nil {
			t.Error(err)
		}
		if got, err := ConsoleURL(t.Context(), c); got != s.URL()+"/#token="+own {
			t.Errorf("the console is at %q, %v", got, err)
		}
	}
}

func TestTheOwnTokenIsNotSentToAnotherPort(t *testing.T) {
	s, _ := unidentifying(t, filepath.Join(t.TempDir(), "shop"), Config{})
	relay := httptest.NewServer(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.Addr()}))
	defer relay.Close()
	c, err := Connect(relay.URL, "", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	FindToken(t.Context(), c)
	if _, err := c.Status(t.Context()); c.token != "" || batch.CodeOf(err) != batch.CodeUnauthorized {
		t.Errorf("the client has the token %q, and gets %v", c.token, err)
	}
}
