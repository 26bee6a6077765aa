package httpsink

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
)

// DefaultTimeout limits each request, including its response.
const DefaultTimeout = 30 * time.Second

// Headers that the sink sets.
const (
	KeyHeader  = "Idempotency-Key" // <pipeline>.<sink>.<txid>.<digest>; a record appends .<number>, a piece .<first>-<last>
	TxidHeader = "Tridentd-Txid"
)

// Body is the format of a batch's request body.
type Body string

// Bodies of requests.
const (
	Array Body = "array" // a JSON array of the records
	Lines Body = "lines" // a line of JSON for each record
)

// Config says where to send. Pipeline, Sink and URL have no defaults.
type Config struct {
	Pipeline, Sink string
	URL            string // http or https
	Method         string // POST (the default), PUT or PATCH
	// PerRecord makes a request for each record, whose value is the body, instead of one for several.
	PerRecord bool
	Body      Body // of a batch's request; empty: Array
	// Headers are added to each request. HeaderFiles are too, with values read from files.
	Headers, HeaderFiles map[string]string
	// TokenFile holds a bearer token. Like all secret files it is reread for each batch, so it can be rotated.
	TokenFile string
	// CAFile holds certificate authorities to trust, in PEM form, instead of the system's.
	CAFile string
	// Client sends the requests. If nil, the sink creates a client that uses CAFile. Redirects are never followed.
	Client  *http.Client
	Timeout time.Duration
	Logger  hclog.Logger
	// RejectOn lists the statuses, besides 413 and 422, with which the service refuses a request for its records.
	RejectOn []int
	// MaxRows limits the records of one request. With zero, only the service's speed does. If it changes while a batch
	// is unfinished, records of that batch may be sent again under other idempotency keys.
	MaxRows int
}

// notAboutRecords lists the client errors that Config.RejectOn must not have: an expired token must not reject rows.
var notAboutRecords = []int{
	http.StatusUnauthorized, http.StatusForbidden, http.StatusProxyAuthRequired, http.StatusRequestTimeout,
	http.StatusTooEarly, http.StatusTooManyRequests,
}

func configError(remedy, format string, args ...any) *batch.Error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "http sink", fmt.Errorf(format, args...), remedy)
}

// Validate checks the settings and sets the defaults. It does no I/O.
func (c *Config) Validate() error {
	u, err := url.Parse(c.URL)
	switch {
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return configError("write it as https://host/path", "url: not a valid HTTP or HTTPS address")
	case u.User != nil:
		return configError("read an Authorization header from a file instead", "url: it contains credentials, which would be exposed")
	}
	if c.Method == "" {
		c.Method = http.MethodPost
	}
	if !slices.Contains([]string{http.MethodPost, http.MethodPut, http.MethodPatch}, c.Method) {
		return configError("write POST, PUT or PATCH", "method: %q sends no records", c.Method)
	}
	switch c.Body {
	case "":
		if !c.PerRecord {
			c.Body = Array
		}
	case Array, Lines:
		if c.PerRecord {
			return configError("leave it out", "body: a request for each record has the record as its body")
		}
	default:
		return configError("write array or lines", "body: %q is unknown", c.Body)
	}
	if c.MaxRows < 0 {
		return configError("give a positive value, or leave it out", "max_rows: %d is negative", c.MaxRows)
	}
	if c.MaxRows > 0 && c.PerRecord {
		return configError("leave it out", "max_rows: a request for each record has one row")
	}
	for _, status := range c.RejectOn {
		if status < 400 || status > 499 || slices.Contains(notAboutRecords, status) {
			return configError("list statuses from 400 to 499, except 401, 403, 407, 408, 425 and 429",
				"reject_on: the status %d does not say that a row is bad", status)
		}
	}
	seen := map[string]bool{}
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(c.Headers)), slices.Sorted(maps.Keys(c.HeaderFiles))) {
		at := http.CanonicalHeaderKey(name)
		switch {
		case name == "" || strings.Trim(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_") != "":
			return configError("write letters, digits and -", "headers: %q is not a valid header name", name)
		case at == KeyHeader || at == TxidHeader || at == "Host" || at == "Content-Length":
			return configError("leave it out", "headers: %s is set by the sink", name)
		case seen[at] || at == "Authorization" && c.TokenFile != "":
			return configError("give it once", "headers: %s is given twice", name)
		case strings.ContainsAny(c.Headers[name], "\r\n\x00"):
			return configError("write it on one line", "headers: the value of %s has several lines", name)
		}
		seen[at] = true
	}
	if c.CAFile != "" && c.Client != nil {
		return configError("configure the certificate authorities on the client", "ca_file: cannot be combined with a custom client")
	}
	if c.Timeout < 0 {
		return configError("give a positive value, or leave it out", "timeout: %s is negative", c.Timeout)
	}
	if c.Timeout == 0 {
		c.Timeout = DefaultTimeout
	}
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	return nil
}

// Describe says in one line what is sent, without the address and its secrets.
func (c *Config) Describe() string {
	method := c.Method
	if method == "" {
		method = http.MethodPost
	}
	each := "batch"
	if c.PerRecord {
		each = "record"
	} else if c.Body == Lines {
		each += ", as lines"
	}
	return "http " + method + " for each " + each + ", at least once"
}

// In returns the settings with relative paths resolved against a directory.
func (c Config) In(dir string) Config {
	at := func(path string) string {
		if path == "" || filepath.IsAbs(path) {
			return path
		}
		return filepath.Join(dir, path)
	}
	c.TokenFile, c.CAFile = at(c.TokenFile), at(c.CAFile)
	c.HeaderFiles = maps.Clone(c.HeaderFiles)
	for name, path := range c.HeaderFiles { // order: the headers are independent
		c.HeaderFiles[name] = at(path)
	}
	return c
}

// place returns the service's scheme and host, for messages. It omits the path and the query, which often hold secrets.
func (c *Config) place() string {
	u, err := url.Parse(c.URL)
	if err != nil {
		return "the address"
	}
	return u.Scheme + "://" + u.Host
}

// client returns the HTTP client that sends the requests.
func (c *Config) client() (*http.Client, error) {
	own := http.Client{}
	if c.Client != nil {
		own = *c.Client
	} else {
		t := http.DefaultTransport.(*http.Transport).Clone()
		t.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12}
		if c.CAFile != "" {
			pem, err := os.ReadFile(c.CAFile)
			if err != nil {
				return nil, configError("name a file that can be read", "ca_file: %w", err)
			}
			t.TLSClientConfig.RootCAs = x509.NewCertPool()
			if !t.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
				return nil, configError("name a file in PEM form", "ca_file: %s holds no certificate", c.CAFile)
			}
		}
		own.Transport = t
	}
	// Most redirects turn the request into a GET without a body, which could succeed without delivering any record.
	own.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &own, nil
}

// header returns the headers that all requests share. It rereads the files with secrets.
func (c *Config) header() (http.Header, error) {
	h := http.Header{"User-Agent": {"tridentd"}, "Content-Type": {"application/json"}}
	if c.Body == Lines && !c.PerRecord {
		h.Set("Content-Type", "application/x-ndjson")
	}
	for name, v := range c.Headers { // order: the headers are independent
		h.Set(name, v)
	}
	secret := func(path string) (string, error) {
		b, err := os.ReadFile(path)
		v := strings.TrimRight(string(b), "\r\n")
		if err == nil && (v == "" || strings.ContainsAny(v, "\r\n\x00")) {
			err = fmt.Errorf("%s must contain exactly one line", path)
		}
		if err != nil {
			// The error is transient, because the secret may be in the middle of a rotation.
			return "", batch.NewError(batch.Transient, batch.CodeUnauthorized, "http sink", err, "put the secret in the file, and give this user read access")
		}
		return v, nil
	}
	for _, name := range slices.Sorted(maps.Keys(c.HeaderFiles)) {
		v, err := secret(c.HeaderFiles[name])
		if err != nil {
			return nil, err
		}
		h.Set(name, v)
	}
	if c.TokenFile != "" {
		v, err := secret(c.TokenFile)
		if err != nil {
			return nil, err
		}
		h.Set("Authorization", "Bearer "+v)
	}
	return h, nil
}
