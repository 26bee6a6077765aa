package kafka

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
)

// clientSecret has characters that a request must escape.
const clientSecret = "S3CR3T+/ ="

// startProvider starts a token endpoint with TLS, and returns the settings of its client "app".
func startProvider(t *testing.T, handler http.HandlerFunc) SASL {
	t.Helper()
	server := httptest.NewTLSServer(handler)
	t.Cleanup(server.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	return SASL{
		Mechanism: mechanismToken, TokenURL: server.URL + "/token?key=S3CR3T",
		TokenCAFile: writeFile(t, "ca", string(ca)), ClientID: "app", ClientSecret: clientSecret,
	}
}

func respond(w http.ResponseWriter, status int, body string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	fmt.Fprint(w, body) //nolint:errcheck // the client reports it
}

// grants reports whether a request is a client credentials grant of the client "app" with the given secret.
func grants(r *http.Request, secret string) bool {
	id, escaped, _ := r.BasicAuth()
	return id == "app" && escaped == url.QueryEscape(secret) && r.PostFormValue("grant_type") == "client_credentials"
}

func TestClientsShareARequestedToken(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	s := startProvider(t, func(w http.ResponseWriter, r *http.Request) {
		if !grants(r, clientSecret) || r.PostFormValue("scope") != "read write" {
			t.Errorf("the request has the form %v and the headers %v", r.PostForm, r.Header)
		}
		respond(w, http.StatusOK, fmt.Sprintf(`{"access_token": "T0K3N%d", "expires_in": 3600}`, requests.Add(1)))
	})
	s.Scope = "read write"
	s.Extensions = "logicalCluster=lkc-1, identityPoolId=pool-2"
	h := newHandshakes(t, kerr.SaslAuthenticationFailed)
	for range 2 {
		_, err := tryOpen(t, h.config(s))
		if batch.CodeOf(err) != batch.CodeUnauthorized || strings.Contains(err.Error(), "T0K3N") {
			t.Errorf("%v, want a refusal without the token", err)
		}
	}
	const want = "n,,\x01auth=Bearer T0K3N1\x01identityPoolId=pool-2\x01logicalCluster=lkc-1\x01\x01"
	if _, sent := h.said(); len(sent) < 2 || string(sent[0]) != want || string(sent[len(sent)-1]) != want {
		t.Errorf("the broker got %q, want %q from each client", sent, want)
	}
}

func TestAProviderThatDoesNotDecodeTheSecret(t *testing.T) {
	t.Parallel()
	var refusals atomic.Int32
	s := startProvider(t, func(w http.ResponseWriter, r *http.Request) {
		if _, sent, _ := r.BasicAuth(); sent != clientSecret || r.PostFormValue("audience") != "brokers" {
			refusals.Add(1)
			respond(w, http.StatusUnauthorized, `{"error": "invalid_client"}`)
			return
		}
		respond(w, http.StatusOK, `{"access_token": "T0K3N"}`)
	})
	s.Audience = "brokers"
	client := &tokenClient{tokenEndpoint: s.tokenEndpoint()}
	for range 3 {
		if token, _, err := client.request(t.Context()); err != nil || token != "T0K3N" {
			t.Fatalf("%q, %v", token, err)
		}
	}
	if n := refusals.Load(); n != 1 {
		t.Errorf("the provider has refused %d requests, want only the first", n)
	}
}

func TestFailuresOfTheTokenEndpoint(t *testing.T) {
	t.Parallel()
	answer := func(status int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { respond(w, status, body) }
	}
	echo := func(w http.ResponseWriter, r *http.Request) {
		respond(w, http.StatusUnauthorized, fmt.Sprintf(`{"error": "invalid_client", "error_description": "%s, %s"}`,
			clientSecret, r.Header.Get("Authorization")))
	}
	redirect := func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
	}
	for name, c := range map[string]struct {
		handler http.HandlerFunc
		change  func(*SASL)
		kind    batch.Kind
		want    string
	}{
		"an echo":    {echo, nil, batch.Permanent, `client app (status 401, "invalid_client: ***, Basic ***")`},
		"a scope":    {answer(400, `{"error": "invalid_scope"}`), nil, batch.Permanent, `"invalid_scope"`},
		"a path":     {answer(404, clientSecret), nil, batch.Permanent, "issues no token (status 404)"},
		"a redirect": {redirect, nil, batch.Permanent, "issues no token (status 307)"},
		"an outage":  {answer(503, clientSecret), nil, batch.Transient, "is unavailable (status 503)"},
		"a limit":    {answer(429, `{"error": "slow_down"}`), nil, batch.Transient, "is unavailable (status 429"},
		"no token":   {answer(200, `{"id_token": "S3CR3T"}`), nil, batch.Transient, "answers without an access token"},
		"no answer": {
			func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, nil,
			batch.Transient, "cannot be reached",
		},
		"another CA": {echo, func(s *SASL) { s.TokenCAFile = "" }, batch.Permanent, "certificate that is not trusted"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startProvider(t, c.handler)
			if c.change != nil {
				c.change(&s)
			}
			cfg := newHandshakes(t, nil).config(s)
			_, err := tryOpen(t, cfg)
			if batch.KindOf(err) != c.kind {
				t.Errorf("%v, want the kind %v", err, c.kind)
			}
			findings := Check(t.Context(), cfg, CheckOptions{}, doctor.Env{Logger: hclog.NewNullLogger()})
			for _, text := range []string{fmt.Sprint(err), fmt.Sprint(findings)} {
				if !strings.Contains(text, c.want) || strings.Contains(text, "S3CR3T") {
					t.Errorf("%s, want %q and no secret", text, c.want)
				}
			}
		})
	}
}

func TestOAuthMistakes(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*SASL){
		"token_file: given together with token_url": func(s *SASL) { s.TokenFile = "f" },
		"token_url: none is given":                  func(s *SASL) { s.TokenURL = "" },
		"token_url: it is not a valid HTTP URL":     func(s *SASL) { s.TokenURL = "127.0.0.1/S3CR3T" },
		"token_url: it contains a user":             func(s *SASL) { s.TokenURL = "https://app:S3CR3T@127.0.0.1/" },
		"token_url: belongs to OAUTHBEARER":         func(s *SASL) { s.Mechanism = mechanismPlain },
		"client_id: none is given":                  func(s *SASL) { s.ClientID = "" },
		"client_secret: none is given":              func(s *SASL) { s.ClientSecret = "" },
		"client_secret_file: given together":        func(s *SASL) { s.ClientSecretFile = "f" },
		"client_secret_file: gone: no such file":    func(s *SASL) { s.ClientSecret, s.ClientSecretFile = "", "gone" },
		"token_ca_file: open absent":                func(s *SASL) { s.TokenCAFile = "absent" },
		"extensions: extension 2 is not NAME=VALUE": func(s *SASL) { s.Extensions = "a=b,S3CR3T" },
		"extensions: extension 1 is not NAME=VALUE": func(s *SASL) { s.Extensions = "a=b\x01auth=S3CR3T" },
		"extensions: the name auth is reserved":     func(s *SASL) { s.Extensions = "auth=S3CR3T" },
		"extensions: a is given twice":              func(s *SASL) { s.Extensions = "a=b,a=c" },
	} {
		s := SASL{Mechanism: mechanismToken, TokenURL: "https://127.0.0.1:1/", ClientID: "app", ClientSecret: "S3CR3T"}
		change(&s)
		_, err := New("s", Config{Brokers: []string{"127.0.0.1:1"}, Topics: []string{"t"}, SASL: s}, emitter.Env{})
		text := fmt.Sprint(err)
		leaks := strings.Contains(text, "S3CR3T")
		if batch.CodeOf(err) != batch.CodeConfiguration || !strings.Contains(text, want) || leaks {
			t.Errorf("%s, want %q and no secret", text, want)
		}
	}
}

// fakeProvider issues the tokens t1, t2 and so on, which are valid for 100 seconds.
type fakeProvider struct {
	requests atomic.Int32
	rejects  atomic.Bool
	hangs    atomic.Bool
}

func (p *fakeProvider) request(context.Context) (string, time.Duration, error) {
	n := p.requests.Add(1)
	if p.hangs.Load() {
		time.Sleep(tokenTimeout)
	}
	if p.rejects.Load() {
		return "", 0, batch.NewError(batch.Permanent, batch.CodeUnauthorized, opOAuth, errors.New("rejected"), "")
	}
	return fmt.Sprint("t", n), 100 * time.Second, nil
}

func expectToken(t *testing.T, c *tokenCache, want string) {
	t.Helper()
	if got, err := c.get(t.Context()); got != want || err != nil {
		t.Errorf("got the token %q and the error %v, want %q", got, err, want)
	}
}

func TestATokenIsRenewedBeforeItExpires(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &tokenCache{request: new(fakeProvider).request}
		var connections sync.WaitGroup
		for range 10 {
			connections.Go(func() { expectToken(t, c, "t1") })
		}
		connections.Wait()
		time.Sleep(79 * time.Second)
		expectToken(t, c, "t1")
		time.Sleep(time.Second)
		expectToken(t, c, "t2")
	})
}

func TestARejectedTokenIsReplaced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &tokenCache{request: new(fakeProvider).request}
		session, _, err := clientCredentials{tokens: c}.Authenticate(t.Context(), "broker")
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := session.Challenge([]byte(`{"status":"invalid_token"}`)); err != nil {
			t.Fatal(err)
		}
		expectToken(t, c, "t1")
		time.Sleep(tokenPause)
		expectToken(t, c, "t2")
		c.renewEarly("t1")
		time.Sleep(tokenPause)
		expectToken(t, c, "t2")
	})
}

func TestATokenOutlastsAFailureOfItsProvider(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := new(fakeProvider)
		c := &tokenCache{request: p.request}
		expectFailure := func(kind batch.Kind) {
			t.Helper()
			if _, err := c.get(t.Context()); err == nil || batch.KindOf(err) != kind {
				t.Errorf("%v, want the kind %v", err, kind)
			}
		}
		p.rejects.Store(true)
		expectFailure(batch.Permanent)
		expectFailure(batch.Permanent)
		p.rejects.Store(false)
		time.Sleep(tokenPause)
		expectToken(t, c, "t2")

		p.rejects.Store(true)
		p.hangs.Store(true)
		time.Sleep(80 * time.Second)
		began := time.Now()
		expectToken(t, c, "t2")
		if waited := time.Since(began); waited != renewalWait {
			t.Errorf("a connection with a valid token has waited for %v", waited)
		}
		time.Sleep(20 * time.Second)
		expectFailure(batch.Transient)

		p.rejects.Store(false)
		time.Sleep(tokenPause)
		expectToken(t, c, "t5")
	})
}
