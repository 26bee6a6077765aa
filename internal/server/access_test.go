package server

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/tridentd/tridentd/batch"
)

const (
	operatorToken = "operator-0123456789"
	readerToken   = "reader-0123456789ab"
	wrongToken    = "operator-0123456780"
)

func writeFile(t *testing.T, path, content string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func withTokens(t *testing.T) *Access {
	dir := t.TempDir()
	return &Access{
		TokenFile:     writeFile(t, filepath.Join(dir, "operators"), "# operators\n\n"+operatorToken+"\r\n"),
		ReadTokenFile: writeFile(t, filepath.Join(dir, "readers"), readerToken),
	}
}

func guarded(t *testing.T, a *Access) *Server {
	console := fstest.MapFS{"index.html": {Data: []byte("<html>")}, "assets/1": {Data: []byte("1")}}
	return start(t, Config{Backend: newBackend(), Listen: ListenOff, Access: a, Console: console})
}

// ask passes a request from loopback to the handler. headers are names and values in turn. The client hangs up at once,
// which ends event streams.
func ask(s *Server, route string, headers ...string) *httptest.ResponseRecorder {
	method, path, _ := strings.Cut(regexp.MustCompile(`\{[\w.]+\}`).ReplaceAllString(route, "1"), " ")
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	r := httptest.NewRequestWithContext(ctx, method, "http://localhost:8642"+strings.TrimSuffix(path, "{$}"), http.NoBody)
	r.RemoteAddr = "127.0.0.1:1"
	for h := range slices.Chunk(headers, 2) {
		switch h[0] {
		case "Host":
			r.Host = h[1]
		case "From":
			r.RemoteAddr = h[1]
		default:
			r.Header.Set(h[0], h[1])
		}
	}
	w := httptest.NewRecorder()
	s.Handler().ServeHTTP(w, r)
	return w
}

func token(text string) []string { return []string{"Authorization", "Bearer " + text} }

// refusal returns the status of a response that the guard made, or 0.
func refusal(w *httptest.ResponseRecorder) int {
	if strings.Contains(w.Body.String(), `"code":"unauthorized"`) {
		return w.Code
	}
	return 0
}

// documentedRoles returns the x-role of each operation in openapi.yaml.
func documentedRoles() map[string]string {
	roles := map[string]string{}
	var path, method string
	line := regexp.MustCompile(`(?m)^  (/.*):$|^    (get|post|put|patch|delete):$|^      x-role: (\w+)$`)
	for _, m := range line.FindAllStringSubmatch(string(openAPI), -1) {
		switch {
		case m[1] != "":
			path = m[1]
		case m[2] != "":
			method = m[2]
			roles[strings.ToUpper(method)+" "+path] = "missing"
		default:
			roles[strings.ToUpper(method)+" "+path] = m[3]
		}
	}
	return roles
}

func TestEveryRouteWithEveryCredential(t *testing.T) {
	open, closed := guarded(t, nil), guarded(t, withTokens(t))
	cookie := ask(closed, "POST /api/v1/session", token(operatorToken)...).Result().Cookies()[0]
	// The refusal for routes that need the role public, reader, operator, socket and poster; 0 is none.
	callers := []struct {
		name    string
		server  *Server
		headers []string
		want    [5]int
	}{
		{"no token", closed, nil, [5]int{0, 401, 401, 404, 401}},
		{"wrong token", closed, token(wrongToken), [5]int{0, 401, 401, 404, 401}},
		{"empty token", closed, token(""), [5]int{0, 401, 401, 404, 401}},
		{"other scheme", closed, []string{"Authorization", "Basic " + operatorToken}, [5]int{0, 401, 401, 404, 401}},
		{"reader", closed, token(readerToken), [5]int{0, 0, 403, 404, 403}},
		{"operator", closed, token(operatorToken), [5]int{0, 0, 0, 404, 0}},
		{"operator's cookie", closed, []string{"Cookie", cookie.Name + "=" + cookie.Value}, [5]int{0, 0, 403, 404, 401}},
		{"operator from another site", closed, append(token(operatorToken), "Origin", "https://other.example"), [5]int{403, 403, 403, 403, 403}},
		{"operator under another name", closed, append(token(operatorToken), "Host", "other.example"), [5]int{403, 403, 403, 403, 403}},
		{"no token configured", open, nil, [5]int{0, 0, 404, 404, 0}},
		{"no token configured, one sent", open, token(operatorToken), [5]int{0, 0, 404, 404, 0}},
		{"no token configured, not loopback", open, []string{"From", "192.0.2.1:1"}, [5]int{0, 403, 403, 404, 403}},
	}
	documented := documentedRoles()
	for _, rt := range closed.routes() {
		name := strings.NewReplacer("{$}", "", "...", "").Replace(rt.pattern)
		role := slices.Index([]string{"public", "reader", "operator", "socket", "poster"}, documented[name])
		if role < 0 {
			t.Errorf("%s has no role in openapi.yaml", name)
			continue
		}
		delete(documented, name)
		for _, c := range callers {
			want := c.want[role]
			if c.name == "operator's cookie" && !strings.HasPrefix(name, "GET") && (role == 1 || role == 2) {
				want = 401
			}
			w := ask(c.server, rt.pattern, c.headers...)
			if refusal(w) != want {
				t.Errorf("%s, %s: %d %s, want the refusal %d", name, c.name, w.Code, w.Body, want)
			}
			if w.Header().Get("Content-Security-Policy") != contentPolicy {
				t.Errorf("%s, %s: no content security policy", name, c.name)
			}
		}
	}
	if len(documented) > 0 {
		t.Errorf("openapi.yaml has operations without a handler: %v", documented)
	}
	if a, b := open.backend.(*fakeBackend).stops.Load(), closed.backend.(*fakeBackend).stops.Load(); a != 0 || b != 1 {
		t.Errorf("the pipelines were stopped %d and %d times, want only once, by the operator", a, b)
	}
}

func TestTokensRotate(t *testing.T) {
	a := withTokens(t)
	s := guarded(t, a)
	cookie := ask(s, "POST /api/v1/session", token(readerToken)...).Result().Cookies()[0]
	if !cookie.HttpOnly || cookie.SameSite != http.SameSiteStrictMode || strings.Contains(cookie.Value, readerToken) {
		t.Errorf("cookie %+v", cookie)
	}
	for _, c := range []struct {
		content  string
		old, new int
	}{
		{readerToken + "\n" + wrongToken, 200, 200},
		{wrongToken, 401, 200},
		{"", 401, 401},
		{"short\n" + readerToken, 401, 401},
		{readerToken, 200, 401},
	} {
		writeFile(t, a.ReadTokenFile, c.content)
		status := func(headers ...string) int { return ask(s, "GET /api/v1/status", headers...).Code }
		got := []int{status(token(readerToken)...), status("Cookie", cookie.Name+"="+cookie.Value), status(token(wrongToken)...)}
		if want := []int{c.old, c.old, c.new}; !slices.Equal(got, want) {
			t.Errorf("file %q: old token, its cookie and new token get %v, want %v", c.content, got, want)
		}
	}
}

func TestExpiredAndAlteredCookiesAreRefused(t *testing.T) {
	s := guarded(t, withTokens(t))
	cookie := ask(s, "POST /api/v1/session", token(readerToken)...).Result().Cookies()[0]
	expired := signSession(s.guard.readers.digests()[0], time.Now().Add(-time.Minute).Unix())
	for _, value := range []string{expired, "9" + cookie.Value, cookie.Value + "0", ""} {
		if w := ask(s, "GET /api/v1/status", "Cookie", cookie.Name+"="+value); w.Code != http.StatusUnauthorized {
			t.Errorf("cookie %q: %d", value, w.Code)
		}
	}
}

func TestRemovingATokenEndsItsStream(t *testing.T) {
	t.Parallel()
	a := withTokens(t)
	s := start(t, Config{Backend: newBackend(), Listen: "127.0.0.1:0", Access: a})
	c, err := Connect(s.URL(), readerToken, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	resp, err := c.do(t.Context(), http.MethodGet, "/api/v1/events", "")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	writeFile(t, a.ReadTokenFile, wrongToken)
	all, err := io.ReadAll(resp.Body)
	if text := string(all); err != nil || !strings.HasPrefix(text, "event: status\n") || !strings.Contains(text, `"code":"unauthorized"`) {
		t.Errorf("%v: %s", err, text)
	}
}

func TestHostsAndOrigins(t *testing.T) {
	plain, listed, proxied := withTokens(t), withTokens(t), withTokens(t)
	listed.AllowHosts, listed.TLSAtProxy, proxied.TLSAtProxy = []string{"orders.example"}, true, true
	for _, c := range []struct {
		access  *Access
		route   string
		headers []string
		want    int
	}{
		{nil, "GET", []string{"Host", "192.0.2.1:8642"}, 403},
		{plain, "GET", []string{"Host", "192.0.2.1:8642"}, 0},
		{plain, "GET", []string{"Host", "orders.example"}, 403},
		{listed, "GET", []string{"Host", "Orders.example:443"}, 0},
		{listed, "GET", []string{"Host", "orders.example.other.example"}, 403},
		{proxied, "GET", []string{"Host", "other.example"}, 0},
		{nil, "POST", []string{"Origin", "http://localhost:8642"}, 0},
		{nil, "POST", []string{"Origin", "http://localhost:3000"}, 403},
		{nil, "POST", []string{"Origin", "null"}, 403},
		{listed, "POST", []string{"Origin", "https://orders.example"}, 0},
		{nil, "POST", []string{"Sec-Fetch-Site", "same-origin"}, 0},
		{nil, "POST", []string{"Sec-Fetch-Site", "same-site", "Sec-Fetch-Dest", "document"}, 403},
		{nil, "GET", []string{"Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "image"}, 403},
		{nil, "GET", []string{"Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "document"}, 0},
	} {
		if w := ask(guarded(t, c.access), c.route+" /api/v1/session", append(token(readerToken), c.headers...)...); refusal(w) != c.want {
			t.Errorf("%+v, %s with %q: %d %s, want the refusal %d", c.access, c.route, c.headers, w.Code, w.Body, c.want)
		}
	}
}

func TestAuthorizeReplacesTokens(t *testing.T) {
	for role, want := range map[Role][3]int{RoleNone: {401, 401, 404}, RoleReader: {0, 403, 404}, 200: {0, 0, 404}} {
		s := guarded(t, &Access{Authorize: func(*http.Request) Role { return role }})
		for i, route := range []string{"GET /api/v1/status", "POST /api/v1/stop", "POST /api/v1/checkpoint"} {
			if w := ask(s, route, "Host", "app.example"); refusal(w) != want[i] {
				t.Errorf("role %d, %s: %d, want the refusal %d", role, route, w.Code, want[i])
			}
		}
	}
}

func TestUnsafeSettingsAreRefused(t *testing.T) {
	a, dir := withTokens(t), t.TempDir()
	for want, cfg := range map[string]Config{
		"needs a token":           {Listen: ":0"},
		"needs TLS":               {Listen: ":0", Access: a},
		"only loopback":           {Access: &Access{TLSAtProxy: true}},
		"need a token too":        {Access: &Access{TokenFile: a.TokenFile, AllowLocalUsers: true}},
		"go together":             {Access: &Access{CertFile: "cert.pem"}},
		"certificates need TLS":   {Access: &Access{ClientCAFile: "ca.pem"}},
		"not both":                {Access: &Access{CertFile: "a", KeyFile: "b", TLSAtProxy: true}},
		"load TLS files":          {Access: &Access{CertFile: a.TokenFile, KeyFile: a.TokenFile}},
		"need an operator token":  {Access: &Access{ReadTokenFile: a.ReadTokenFile, Pprof: true}},
		"also an operator's":      {Access: &Access{TokenFile: a.TokenFile, ReadTokenFile: a.TokenFile}},
		"is not a host name":      {Access: &Access{TokenFile: a.TokenFile, AllowHosts: []string{"https://a.example"}}},
		"is not a regular file":   {Access: &Access{TokenFile: dir}},
		"holds no token":          {Access: &Access{TokenFile: writeFile(t, filepath.Join(dir, "empty"), "\n")}},
		"short:2: the token is":   {Access: &Access{TokenFile: writeFile(t, filepath.Join(dir, "short"), "\nhunter2")}},
		"as in --metrics-listen ": {MetricsListen: "9642"},
	} {
		err := cfg.Check()
		if text := fmt.Sprint(err); batch.CodeOf(err) != batch.CodeConfiguration || !strings.Contains(text, want) || strings.Contains(text, "hunter2") {
			t.Errorf("%v, want a configuration error with %q", err, want)
		}
	}
	a.TLSAtProxy = true
	if err := (Config{Listen: ":0", MetricsListen: ":0", Access: a}).Check(); err != nil {
		t.Error(err)
	}
}

func TestMetricsListenerServesOnlyProbes(t *testing.T) {
	b := newBackend()
	b.status.Store(&Status{Reasons: []string{"record 4111-1111"}, Failing: true, LastError: &ErrorStatus{Code: batch.CodeBadRecord}})
	s := start(t, Config{Backend: b, Listen: ListenOff, MetricsListen: "127.0.0.1:0", Access: withTokens(t)})
	for _, rt := range s.routes() {
		method, path, _ := strings.Cut(rt.pattern, " ")
		w := httptest.NewRecorder()
		s.probeTCP.http.Handler.ServeHTTP(w, httptest.NewRequest(method, strings.TrimSuffix(path, "{$}"), http.NoBody))
		want := map[string]int{"/healthz": 200, "/metrics": 200, "/readyz": 503}[path]
		if w.Code != want && (want != 0 || w.Code != http.StatusNotFound) {
			t.Errorf("%s: %d", rt.pattern, w.Code)
		}
	}
	_, probed := get(t, &Server{addr: s.MetricsAddr()}, "/readyz")
	got := []string{probed, ask(s, "GET /readyz").Body.String(), ask(s, "GET /readyz", token(readerToken)...).Body.String()}
	if want := []string{"not ready: bad_record\n", "not ready: bad_record\n", "record 4111-1111\n"}; !slices.Equal(got, want) {
		t.Errorf("/readyz of the probe listener, without a token and with one: %q", got)
	}
}

func TestProfilesNeedTheFlag(t *testing.T) {
	a := withTokens(t)
	for _, a.Pprof = range []bool{false, true} {
		w := ask(guarded(t, a), "GET /debug/pprof/goroutine?debug=1", token(operatorToken)...)
		if served := strings.HasPrefix(w.Body.String(), "goroutine profile"); served != a.Pprof {
			t.Errorf("Pprof %v: %d %.80s", a.Pprof, w.Code, w.Body)
		}
	}
}

func TestBrowsersGetTheConsole(t *testing.T) {
	s := guarded(t, nil)
	page := ask(s, "GET /", "Accept", "text/html,*/*")
	if page.Body.String() != "<html>" || !strings.HasPrefix(page.Header().Get("Content-Type"), "text/html") {
		t.Errorf("a browser got %v %s", page.Header(), page.Body)
	}
	if w := ask(s, "GET /", "Accept", "text/html", "If-None-Match", page.Header().Get("ETag")); w.Code != http.StatusNotModified {
		t.Errorf("revalidation: %d", w.Code)
	}
	if w := ask(s, "GET /", "Accept", "*/*"); w.Body.String() != routeList {
		t.Errorf("curl got %s", w.Body)
	}
	if w := ask(s, "GET /assets/2"); w.Code != http.StatusNotFound {
		t.Errorf("a missing file: %d", w.Code)
	}
}

func TestStreamsBeyondTheLimitGet429(t *testing.T) {
	s := guarded(t, nil)
	for range cap(s.costs.streams) - 1 {
		s.costs.streams <- struct{}{}
	}
	for range 2 { // the first gives its slot back
		if w := ask(s, "GET /api/v1/events"); w.Code != http.StatusOK {
			t.Errorf("the last slot: %d", w.Code)
		}
	}
	s.costs.streams <- struct{}{}
	if w := ask(s, "GET /api/v1/events"); w.Code != http.StatusTooManyRequests {
		t.Errorf("no slot: %d", w.Code)
	}
}

type closeCounter struct {
	net.Conn
	closed int
}

func (c *closeCounter) Close() error { c.closed++; return nil }

func TestConnectionsBeyondTheLimitAreClosed(t *testing.T) {
	track, c := limitConnections(2), &closeCounter{}
	for i, step := range []struct {
		state  http.ConnState
		closed int
	}{
		{http.StateNew, 0},
		{http.StateActive, 0},
		{http.StateNew, 0},
		{http.StateNew, 1},
		{http.StateClosed, 1},
		{http.StateClosed, 1},
		{http.StateNew, 1},
	} {
		track(c, step.state)
		if c.closed != step.closed {
			t.Fatalf("step %d: %d closed, want %d", i, c.closed, step.closed)
		}
	}
}

func TestConnectRefusesUnsafeAddresses(t *testing.T) {
	for address, ok := range map[string]bool{
		"https://orders.example/tridentd/": true, "http://localhost:8642": true,
		"http://orders.example": false, "orders.example:8642": false, "https://user:hunter2@orders.example": false,
	} {
		if _, err := Connect(address, readerToken, nil); (err == nil) != ok || strings.Contains(fmt.Sprint(err), "hunter2") {
			t.Errorf("%s: %v", address, err)
		}
	}
}

// unpausable fails if it is paused.
type unpausable struct {
	*fakeBackend
	Operator
}

func TestAStandbyRefusesToPause(t *testing.T) {
	b := unpausable{fakeBackend: newBackend()}
	b.status.Store(&Status{Role: "standby"})
	s := start(t, Config{Backend: b, Listen: ListenOff, Access: withTokens(t)})
	if w := ask(s, "POST /api/v1/pause", token(operatorToken)...); !strings.Contains(w.Body.String(), "pause the leader") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}
