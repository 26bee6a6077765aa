package catalogs

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
)

// session is the transport to a REST catalog. It logs in, and notes the parts of an answer that the library does not
// return.
type session struct {
	transport *http.Transport
	login     *clientcredentials.Config // nil without OAuth2

	mu    sync.Mutex
	token *oauth2.Token
}

// exchange describes the last request of a call. It travels in the context.
type exchange struct {
	sent     bool
	status   int // 0 without an answer
	settings settings
	// isFromGateway says that the answer is a 404 without an error in Iceberg's format.
	isFromGateway bool
}

type exchangeKey struct{}

// settings are the parts of a catalog's answers that concern storage. The library mixes them with the table's properties,
// with which anyone who may alter the table could send our requests to another server.
type settings struct {
	Defaults    map[string]string `json:"defaults"`
	Overrides   map[string]string `json:"overrides"`
	Config      map[string]string `json:"config"`
	Credentials []struct {
		Prefix string            `json:"prefix"`
		Config map[string]string `json:"config"`
	} `json:"storage-credentials"`
}

func newSession(config Config) *session {
	s := &session{
		transport: &http.Transport{Proxy: http.ProxyFromEnvironment, IdleConnTimeout: requestLimit / 2},
		token:     &oauth2.Token{AccessToken: config.Token},
	}
	if config.Credential == "" {
		return s
	}
	id, secret, hasID := strings.Cut(config.Credential, ":")
	if !hasID {
		id, secret = "", config.Credential
	}
	s.login = &clientcredentials.Config{
		ClientID:     id,
		ClientSecret: secret,
		TokenURL:     cmp.Or(config.OAuth2URL, strings.TrimSuffix(config.Catalog, "/")+"/v1/oauth/tokens"),
		Scopes:       []string{cmp.Or(config.Scope, "catalog")},
		AuthStyle:    oauth2.AuthStyleInParams,
	}
	return s
}

// bearer returns the token, or "". With OAuth2, it obtains a new one if the last has expired or if renew is set.
func (s *session) bearer(ctx context.Context, renew bool) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.login != nil && (renew || !s.token.Valid()) {
		token, err := s.login.Token(context.WithValue(ctx, oauth2.HTTPClient, &http.Client{Transport: s.transport}))
		if err != nil {
			return "", err
		}
		s.token = token
	}
	return s.token.AccessToken, nil
}

// statusTokenExpired is Iceberg's own HTTP status for a token that has expired.
const statusTokenExpired = 419

func isUnauthenticated(status int) bool {
	return status == http.StatusUnauthorized || status == statusTokenExpired
}

// RoundTrip implements http.RoundTripper.
func (s *session) RoundTrip(request *http.Request) (*http.Response, error) {
	x, ok := request.Context().Value(exchangeKey{}).(*exchange)
	if !ok {
		x = &exchange{}
	}
	*x = exchange{sent: true}
	response, body, err := s.send(request, false)
	if err == nil && s.login != nil && isUnauthenticated(response.StatusCode) {
		response, body, err = s.send(request, true)
	}
	if err != nil {
		return nil, err
	}
	x.status = response.StatusCode
	_ = json.Unmarshal(body, &x.settings) // the library reports an answer that is not JSON
	x.isFromGateway = x.status == http.StatusNotFound && !isCatalogError(body)
	if x.settings.Defaults[snapshotLoadingMode] != "" || x.settings.Overrides[snapshotLoadingMode] != "" {
		return response, loadAllSnapshots(response, body, x.settings.Overrides)
	}
	return response, nil
}

func isCatalogError(body []byte) bool {
	var answer struct {
		Error struct {
			Type string `json:"type"`
		} `json:"error"`
		Type string `json:"type"` // some catalogs omit the outer object
	}
	return json.Unmarshal(body, &answer) == nil && (answer.Error.Type != "" || strings.HasPrefix(answer.Type, "NoSuch"))
}

const snapshotLoadingMode = "snapshot-loading-mode"

// loadAllSnapshots changes a catalog's configuration before the library reads it. In the mode "refs", the library loads
// only the heads of branches and tags, and the files of all other snapshots would seem unused.
func loadAllSnapshots(response *http.Response, body []byte, overrides map[string]string) error {
	var config map[string]any
	if err := json.Unmarshal(body, &config); err != nil {
		return err
	}
	changed := map[string]string{}
	maps.Copy(changed, overrides)
	changed[snapshotLoadingMode] = "all"
	config["overrides"] = changed
	body, err := json.Marshal(config)
	response.Body = io.NopCloser(bytes.NewReader(body))
	response.ContentLength = int64(len(body))
	return err
}

// send sends a copy of a request, and reads the whole answer.
func (s *session) send(request *http.Request, renew bool) (*http.Response, []byte, error) {
	token, err := s.bearer(request.Context(), renew)
	if err != nil {
		return nil, nil, err
	}
	request = request.Clone(request.Context())
	if token != "" && !isRedirectedAway(request) {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	if request.GetBody != nil {
		if request.Body, err = request.GetBody(); err != nil {
			return nil, nil, err
		}
	}
	response, err := s.transport.RoundTrip(request)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, body, err
}

// isRedirectedAway reports whether redirects have led a request to another server than its first.
func isRedirectedAway(request *http.Request) bool {
	first := request
	for first.Response != nil {
		first = first.Response.Request
	}
	return first.URL.Scheme != request.URL.Scheme || first.URL.Host != request.URL.Host
}
