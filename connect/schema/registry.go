package schema

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/unexported"
)

// Config has the address of a registry and the credentials for it.
type Config struct {
	URLs []string // http or https; if one is unavailable, the next is tried

	// User and one of the passwords select basic authentication.
	User         string
	Password     string
	PasswordFile string // read for each request, so the password can be rotated

	// Token or TokenFile selects bearer authentication. The file is read for each request, so the token can be rotated.
	Token     string
	TokenFile string
	// Headers are added to each request. With a token, Confluent Cloud needs target-sr-cluster and
	// Confluent-Identity-Pool-Id.
	Headers map[string]string

	CAFile   string // the certificate authorities to trust instead of the system's, in PEM form
	CertFile string // the client's certificate, in PEM form
	KeyFile  string // its key

	Timeout time.Duration // of one request; 0 means 10 s
	// MaxLag is how long a record waits for the registry to learn its schema ID, as a replica does some time after the
	// leader. After that it is a bad record. 0 means 10 s. Many unknown IDs in a row shorten the wait.
	MaxLag time.Duration
}

const (
	defaultTimeout = 10 * time.Second
	defaultMaxLag  = 10 * time.Second
)

// maxAnswer limits the size of a registry's response, in bytes.
const maxAnswer = 16 << 20

// Registry is a caching client of a schema registry. It is safe for concurrent use.
type Registry struct {
	forDecoders

	cfg      Config
	accepted atomic.Bool // the registry has accepted the credentials at least once

	mu      sync.Mutex
	clients []*sr.Client // one for each URL; nil before the first request
	current int          // the index of the URL to try first
	schemas map[schemaKey]entry
	lag     lag
}

// forDecoders holds the lookups of a Registry, for schemacodec.LookupsOf.
type forDecoders = unexported.Field

// New validates the settings of a registry. It does no I/O.
func New(cfg Config) (*Registry, error) {
	wrong := func(remedy, format string, args ...any) error {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "schema registry", fmt.Errorf(format, args...), remedy)
	}
	if len(cfg.URLs) == 0 {
		return nil, wrong("name it, for example http://127.0.0.1:8081", "url: none is given")
	}
	for _, u := range cfg.URLs {
		p, err := url.Parse(u)
		if err != nil || p.Host == "" || p.Scheme != "http" && p.Scheme != "https" {
			return nil, wrong("write it as http://host:port or https://host:port", "url: %q is not a valid registry URL", redacted(u))
		}
		if p.User != nil {
			return nil, wrong("give user and password", "url: %s holds credentials, which would be shown", redacted(u))
		}
	}
	switch {
	case cfg.Password != "" && cfg.PasswordFile != "":
		return nil, wrong("give one of them", "password, password_file: both are given")
	case cfg.User == "" && (cfg.Password != "" || cfg.PasswordFile != ""):
		return nil, wrong("give user as well", "user: a password without a user")
	case cfg.Token != "" && cfg.TokenFile != "":
		return nil, wrong("set one of them", "token, token_file: both are set")
	case cfg.User != "" && (cfg.Token != "" || cfg.TokenFile != ""):
		return nil, wrong("set a user or a token", "user, token: both are set")
	case (cfg.CertFile == "") != (cfg.KeyFile == ""):
		return nil, wrong("give both", "tls.cert_file, tls.key_file: one without the other")
	case cfg.MaxLag < 0:
		return nil, wrong("set a positive duration", "max_lag: it is negative")
	}
	cfg.URLs, cfg.Headers = slices.Clone(cfg.URLs), maps.Clone(cfg.Headers)
	if cfg.Timeout == 0 {
		cfg.Timeout = defaultTimeout
	}
	r := &Registry{cfg: cfg, schemas: map[schemaKey]entry{}, lag: newLag(cmp.Or(cfg.MaxLag, defaultMaxLag))}
	r.forDecoders = unexported.New(lookups{r})
	return r, nil
}

func redacted(raw string) string {
	if p, err := url.Parse(raw); err == nil {
		return p.Redacted()
	}
	return "it"
}

// Describe names the registry, without secrets.
func (r *Registry) Describe() string { return "schema registry " + strings.Join(r.cfg.URLs, ",") }

// connect creates the clients, unless they exist. The caller holds r.mu.
func (r *Registry) connect() error {
	if r.clients != nil {
		return nil
	}
	wrong := func(err error, remedy string) error {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "schema registry", err, remedy)
	}
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12}
	if r.cfg.CAFile != "" {
		pem, err := os.ReadFile(r.cfg.CAFile)
		if err != nil {
			return wrong(fmt.Errorf("tls.ca_file: %w", err), "name a file that can be read")
		}
		t.TLSClientConfig.RootCAs = x509.NewCertPool()
		if !t.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
			return wrong(fmt.Errorf("tls.ca_file: %s holds no certificate", r.cfg.CAFile), "name a file in PEM form")
		}
	}
	if r.cfg.CertFile != "" {
		cert, err := tls.LoadX509KeyPair(r.cfg.CertFile, r.cfg.KeyFile)
		if err != nil {
			return wrong(fmt.Errorf("tls.cert_file, tls.key_file: %w", err),
				"name a certificate and its key, in PEM form")
		}
		t.TLSClientConfig.Certificates = []tls.Certificate{cert}
	}
	shared := &http.Client{Timeout: r.cfg.Timeout, Transport: bounded{t}}
	var clients []*sr.Client
	for _, u := range r.cfg.URLs { // the library would try the next URL only if there is no response at all
		client, err := sr.NewClient(sr.URLs(u), sr.UserAgent("tridentd"), sr.PreReq(r.authorize), sr.HTTPClient(shared))
		if err != nil {
			return wrong(err, "fix the settings")
		}
		clients = append(clients, client)
	}
	r.clients = clients
	return nil
}

// authorize adds the configured headers and the credentials to a request.
func (r *Registry) authorize(req *http.Request) error {
	if r.cfg.User != "" {
		password, err := r.secret(r.cfg.Password, "password_file", r.cfg.PasswordFile)
		if err != nil {
			return err
		}
		req.SetBasicAuth(r.cfg.User, password)
	}
	for name, text := range r.cfg.Headers { // order: a header is a map too
		req.Header.Set(name, text)
	}
	token, err := r.secret(r.cfg.Token, "token_file", r.cfg.TokenFile)
	token = strings.TrimSpace(token)
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	return err
}

// secret returns the line in the file that a setting names, or text if there is no such file.
func (r *Registry) secret(text, setting, path string) (string, error) {
	if path == "" {
		return text, nil
	}
	b, err := os.ReadFile(path)
	if err != nil {
		kind := batch.Permanent
		if r.accepted.Load() { // the file may be in the middle of a renewal
			kind = batch.Transient
		}
		return "", batch.NewError(kind, batch.CodeConfiguration, "schema registry",
			fmt.Errorf("%s: %w", setting, err), "name a file that can be read")
	}
	return strings.TrimRight(string(b), "\r\n"), nil
}

// bounded limits the size of responses to maxAnswer.
type bounded struct{ http.RoundTripper }

func (b bounded) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := b.RoundTripper.RoundTrip(req)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxAnswer)
	}
	return resp, err
}

// failure classifies an error of the client.
func (r *Registry) failure(op string, err error) *batch.Error {
	if known, ok := errors.AsType[*batch.Error](err); ok {
		return known
	}
	op = "schema registry: " + op
	where := strings.Join(r.cfg.URLs, ",")
	e, ok := errors.AsType[*sr.ResponseError](err)
	if !ok {
		return batch.NewError(batch.Transient, batch.CodeUnavailable, op, err, "check that the registry at "+where+" is running and reachable")
	}
	switch {
	case e.StatusCode == http.StatusUnauthorized && r.accepted.Load() && r.cfg.TokenFile+r.cfg.PasswordFile != "":
		return batch.NewError(batch.Transient, batch.CodeUnauthorized, op, err,
			"renew the credentials in "+cmp.Or(r.cfg.TokenFile, r.cfg.PasswordFile)+", which is read for each request")
	case e.StatusCode == http.StatusUnauthorized:
		return batch.NewError(batch.Permanent, batch.CodeUnauthorized, op, err,
			"set a user and password, or a token, that the registry at "+where+" accepts")
	case e.StatusCode == http.StatusForbidden:
		return batch.NewError(batch.Permanent, batch.CodeUnauthorized, op, err, "grant the user permission for this operation")
	case e.StatusCode >= 500, e.StatusCode == http.StatusTooManyRequests, e.StatusCode == http.StatusRequestTimeout:
		return batch.NewError(batch.Transient, batch.CodeUnavailable, op, err, "check the registry at "+where)
	}
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, op, err, "check that the URL points to a schema registry")
}
