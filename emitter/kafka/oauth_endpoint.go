package kafka

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/secret"
)

const (
	// tokenTimeout limits a request for a token.
	tokenTimeout = 10 * time.Second
	// assumedLifetime is the lifetime of a token whose provider states none.
	assumedLifetime = time.Minute
	// maxExplanation limits the characters of the provider's explanation that an error quotes.
	maxExplanation = 300
)

// tokenEndpoint requests tokens with the client credentials grant (RFC 6749, section 4.4).
type tokenEndpoint struct {
	url, caFile        string
	clientID, scope    string
	audience           string
	secret, secretFile string
}

// tokenClient finds out how an endpoint wants the credentials. RFC 6749 has them URL-encoded in the Basic header, but
// librdkafka and Java's default send them as they are, and some providers understand only that.
type tokenClient struct {
	tokenEndpoint
	sendsRaw atomic.Bool // the form that has worked last
}

// rawCredentials replaces the Basic header of each request with one that is not URL-encoded.
type rawCredentials struct {
	next       http.RoundTripper
	id, secret string
}

func (c rawCredentials) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.SetBasicAuth(c.id, c.secret)
	return c.next.RoundTrip(r)
}

func (s *SASL) tokenEndpoint() tokenEndpoint {
	return tokenEndpoint{
		url: s.TokenURL, caFile: s.TokenCAFile, clientID: s.ClientID, scope: s.Scope, audience: s.Audience,
		secret: s.ClientSecret, secretFile: s.ClientSecretFile,
	}
}

func (e tokenEndpoint) checkFiles() error {
	if err := try(e.clientSecret); err != nil {
		return err
	}
	return try(e.httpClient)
}

func (e tokenEndpoint) clientSecret() (string, error) {
	if e.secretFile == "" {
		return e.secret, nil
	}
	return readSecret("sasl.client_secret_file", e.secretFile)
}

// httpClient returns a client for one request. It follows no redirect, so that the secret reaches only the given URL.
func (e tokenEndpoint) httpClient() (*http.Client, error) {
	roots, err := readCAs("sasl.token_ca_file", e.caFile)
	if err != nil {
		return nil, err
	}
	return &http.Client{
		Transport: &http.Transport{
			Proxy:             http.ProxyFromEnvironment,
			TLSClientConfig:   &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots},
			DisableKeepAlives: true,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Timeout:       tokenTimeout,
	}, nil
}

// request returns a new token and its lifetime. It rereads the files. Its error is a *batch.Error without any secret.
func (c *tokenClient) request(ctx context.Context) (token string, lifetime time.Duration, _ error) {
	clientSecret, err := c.clientSecret()
	if err != nil {
		return "", 0, err
	}
	client, err := c.httpClient()
	if err != nil {
		return "", 0, err
	}
	raw := c.sendsRaw.Load()
	granted, failure := c.grant(ctx, *client, clientSecret, raw)
	formsDiffer := url.QueryEscape(c.clientID+clientSecret) != c.clientID+clientSecret
	if failure != nil && failure.Kind == batch.Permanent && formsDiffer {
		raw = !raw
		granted, failure = c.grant(ctx, *client, clientSecret, raw)
	}
	if failure != nil {
		return "", 0, failure
	}
	c.sendsRaw.Store(raw)
	if granted.Expiry.IsZero() {
		return granted.AccessToken, assumedLifetime, nil
	}
	return granted.AccessToken, time.Until(granted.Expiry), nil
}

// grant sends one request. With raw, its credentials are not URL-encoded.
func (e tokenEndpoint) grant(
	ctx context.Context, client http.Client, clientSecret string, raw bool,
) (*oauth2.Token, *batch.Error) {
	if raw {
		client.Transport = rawCredentials{client.Transport, e.clientID, clientSecret}
	}
	config := clientcredentials.Config{
		TokenURL: e.url, ClientID: e.clientID, ClientSecret: clientSecret, Scopes: strings.Fields(e.scope),
		AuthStyle: oauth2.AuthStyleInHeader, // as in Kafka's Java client
	}
	if e.audience != "" {
		config.EndpointParams = url.Values{"audience": {e.audience}}
	}
	granted, err := config.Token(context.WithValue(ctx, oauth2.HTTPClient, &client))
	if err != nil {
		return nil, e.failure(err, clientSecret)
	}
	return granted, nil
}

// failure classifies the error of a request. It does not wrap err, whose text can have the URL or the response's body,
// and which the Kafka client could mistake for a failure of its own connection.
func (e tokenEndpoint) failure(err error, clientSecret string) *batch.Error {
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return e.refusal(refusal, clientSecret)
	}
	if untrusted, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return e.errorf(batch.Permanent, batch.CodeUnauthorized, "check sasl.token_url and sasl.token_ca_file",
			"has a certificate that is not trusted: %v", untrusted.Err)
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		return e.errorf(batch.Transient, batch.CodeUnavailable,
			"check sasl.token_url, and that it can be reached from here", "cannot be reached: %v", request.Err)
	}
	return e.errorf(batch.Transient, batch.CodeUnavailable, "check that sasl.token_url is the token endpoint",
		"answers without an access token")
}

// refusal classifies a response that reports an error.
func (e tokenEndpoint) refusal(r *oauth2.RetrieveError, clientSecret string) *batch.Error {
	basic := url.QueryEscape(e.clientID) + ":" + url.QueryEscape(clientSecret)
	secrets := []string{
		clientSecret, base64.StdEncoding.EncodeToString([]byte(basic)),
		base64.StdEncoding.EncodeToString([]byte(e.clientID + ":" + clientSecret)),
	}
	status := r.Response.StatusCode
	answer := fmt.Sprintf("status %d", status)
	if r.ErrorCode != "" {
		explanation := secret.Remove(strings.TrimSuffix(r.ErrorCode+": "+r.ErrorDescription, ": "), secrets)
		answer += fmt.Sprintf(", %.*q", maxExplanation, explanation)
	}
	switch {
	case status >= http.StatusInternalServerError, status == http.StatusTooManyRequests,
		status == http.StatusRequestTimeout:
		return e.errorf(batch.Transient, batch.CodeUnavailable, "if this persists, check the identity provider",
			"is unavailable (%s)", answer)
	case r.ErrorCode != "", status == http.StatusUnauthorized, status == http.StatusForbidden:
		return e.errorf(batch.Permanent, batch.CodeUnauthorized,
			"check sasl.client_id, the client secret, sasl.scope and sasl.audience",
			"rejects the client %s (%s)", e.clientID, answer)
	}
	return e.errorf(batch.Permanent, batch.CodeConfiguration,
		"set sasl.token_url to the token endpoint itself; redirects are not followed", "issues no token (%s)", answer)
}

// errorf returns an error about the endpoint, which it names only by its host.
func (e tokenEndpoint) errorf(kind batch.Kind, code batch.Code, remedy, format string, args ...any) *batch.Error {
	subject := "the token endpoint"
	if parsed, err := url.Parse(e.url); err == nil {
		subject += " at " + parsed.Host
	}
	return batch.NewError(kind, code, opOAuth, errors.New(subject+" "+fmt.Sprintf(format, args...)), remedy)
}
