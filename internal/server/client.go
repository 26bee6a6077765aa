package server

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/keytext"
	"github.com/tridentd/tridentd/state"
)

// ErrNotRunning means that no daemon is using a data directory.
var ErrNotRunning = errors.New("no running pipeline")

// Client talks to a daemon, through the socket of its data directory or over HTTP. It is safe for concurrent use.
type Client struct {
	path  string // of the socket; empty for a remote daemon
	base  string // the URL before the routes
	token string
	// http limits the wait for a response's headers, and slow does not.
	slow *http.Client
	http *http.Client
}

// Dial connects to the daemon that uses dir, the data directory of one pipeline. The error wraps ErrNotRunning if there
// is none, even if a crash left a socket behind.
func Dial(dir string) (*Client, error) {
	path, err := socketPath(dir)
	if err == nil {
		var conn net.Conn
		if conn, err = dialSocket(context.Background(), path); err == nil {
			conn.Close() //nolint:errcheck // nothing was sent
			return newClient(dir, path), nil
		}
	}
	if isGone(err) {
		return nil, fmt.Errorf("%w in %s: %w", ErrNotRunning, dir, err)
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil, batch.NewError(batch.Permanent, batch.CodeUnauthorized, "open socket", err,
			"run the command as the user that the pipeline runs as")
	}
	return nil, fmt.Errorf("server: %w", err)
}

func newClient(dir, path string) *Client {
	c := &Client{path: path, base: "http://localhost"}
	c.use(&http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		if now, err := socketPath(dir); err == nil { // a socket outside the directory moves when the pipeline restarts
			return dialSocket(ctx, now)
		}
		return dialSocket(ctx, path)
	}})
	return c
}

// Connect returns a client of the daemon at an http or https URL. It does no I/O. token may be empty, and config nil.
func Connect(address, token string, config *tls.Config) (*Client, error) {
	u, err := url.Parse(address)
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "":
		return nil, invalid(errors.New("the server's address is not a URL with only a scheme, a host and a path"),
			"pass one such as https://orders.example.com:8642 or http://"+DefaultListen)
	case token != "" && u.Scheme == "http" && !isLoopback(u.Hostname()):
		return nil, invalid(fmt.Errorf("%s would receive the token unencrypted", u.Host),
			"use https, or forward a local port")
	}
	c := &Client{base: u.Scheme + "://" + u.Host + strings.TrimSuffix(u.EscapedPath(), "/"), token: token}
	c.use(&http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{Timeout: dialTimeout}).DialContext,
		TLSClientConfig: config, TLSHandshakeTimeout: readTimeout,
	})
	return c, nil
}

func (c *Client) use(t *http.Transport) {
	t.MaxIdleConns, t.IdleConnTimeout = 1, idleTimeout
	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	c.slow = &http.Client{Transport: t.Clone(), CheckRedirect: noRedirect}
	t.ResponseHeaderTimeout = writeTimeout
	c.http = &http.Client{Transport: t, CheckRedirect: noRedirect}
}

// withoutTimeout returns a copy of c that waits indefinitely for a response. Use it where the daemon enforces a
// timeout, or together with probe.
func (c *Client) withoutTimeout() *Client {
	p := *c
	p.http = c.slow
	return &p
}

// probeInterval is the time between two checks that the daemon is still running while it works on a slow request.
const probeInterval = 5 * time.Second

// probe checks regularly that the daemon responds, until stop is called. If it does not, probe calls fail.
func (c *Client) probe(ctx context.Context, fail func(error)) (stop func()) {
	ctx, stop = context.WithCancel(ctx)
	go func() {
		for delay.Sleep(ctx, probeInterval) == nil {
			resp, err := c.do(ctx, http.MethodGet, "/healthz", jsonType)
			if err == nil {
				resp.Body.Close()
			}
			if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
				fail(fmt.Errorf("the daemon has not responded for %s", writeTimeout))
			}
		}
	}()
	return stop
}

// Close releases connections.
func (c *Client) Close() {
	c.http.CloseIdleConnections()
	c.slow.CloseIdleConnections()
}

// Status returns the pipeline's current status.
func (c *Client) Status(ctx context.Context) (Status, error) {
	var st Status
	err := c.getJSON(ctx, "/api/v1/status", &st)
	return st, err
}

// States returns the schemas of the states, by name.
func (c *Client) States(ctx context.Context) ([]state.Schema, error) {
	var out []state.Schema
	err := c.getJSON(ctx, "/api/v1/states", &out)
	return out, err
}

// Query writes the rows of a state to w. See Backend.Query.
func (c *Client) Query(ctx context.Context, name string, keys []string, w RowWriter) error {
	u := "/api/v1/states/" + url.PathEscape(name)
	if len(keys) > 0 {
		u += "?" + url.Values{"key": keys, "spelling": {string(keytext.Of(ctx))}}.Encode()
	}
	// The slots of a cluster may take any time for the first rows, so wait for as long as the daemon is responsive.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stopProbing := c.probe(ctx, cancel)
	resp, err := c.withoutTimeout().getRows(ctx, u, w)
	stopProbing()
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return readResponse(resp, w)
}

// Ledger streams the committed entries with from <= txid <= to, in order; to = 0 means no upper bound.
func (c *Client) Ledger(ctx context.Context, from, to batch.Txid, emit func(LedgerEntry) error) error {
	q := url.Values{"from": {strconv.FormatUint(uint64(from), 10)}, "to": {strconv.FormatUint(uint64(to), 10)}}
	resp, err := c.do(ctx, http.MethodGet, "/api/v1/ledger?"+q.Encode(), jsonType)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	dec := json.NewDecoder(resp.Body)
	if _, err := dec.Token(); err != nil { // [
		return cutOff(err)
	}
	for dec.More() {
		var e LedgerEntry
		if err := dec.Decode(&e); err != nil {
			return cutOff(err)
		}
		if err := emit(e); err != nil {
			return err
		}
	}
	if _, err := dec.Token(); err != nil { // ]
		return cutOff(err)
	}
	return nil
}

// Stop requests a graceful shutdown and returns at once. Use Wait to wait for it.
func (c *Client) Stop(ctx context.Context) error {
	resp, err := c.do(ctx, http.MethodPost, "/api/v1/stop", "")
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// Wait returns when the daemon doesn't answer any more, or with ctx's error.
func (c *Client) Wait(ctx context.Context) error {
	const every = 50 * time.Millisecond
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		if isGone(c.ping(ctx)) {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

func (c *Client) ping(ctx context.Context) error {
	if c.path != "" {
		conn, err := dialSocket(ctx, c.path)
		if err != nil {
			return err
		}
		return conn.Close()
	}
	resp, err := c.do(ctx, http.MethodGet, "/healthz", "")
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

func (c *Client) getJSON(ctx context.Context, path string, out any) error {
	return c.callJSON(ctx, http.MethodGet, path, out)
}

func (c *Client) callJSON(ctx context.Context, method, path string, out any) error {
	resp, err := c.do(ctx, method, path, jsonType)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(out); err != nil {
		return cutOff(err)
	}
	return nil
}

func (c *Client) do(ctx context.Context, method, path, accept string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, c.base+path, http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("server: %w", err)
	}
	if accept != "" {
		req.Header.Set("Accept", accept)
	}
	return c.send(req)
}

// getRows requests rows in the form that w takes.
func (c *Client) getRows(ctx context.Context, path string, w RowWriter) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base+path, http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("server: %w", err)
	}
	askForText(req, w)
	req.Header.Set("Accept", rowsType)
	return c.send(req)
}

func (c *Client) send(req *http.Request) (*http.Response, error) {
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	resp, err := c.http.Do(req)
	switch {
	case err != nil && isGone(err) && c.path == "":
		return nil, fmt.Errorf("%w at %s: %w", ErrNotRunning, c.base, errors.Unwrap(err))
	case err != nil && isGone(err):
		return nil, fmt.Errorf("%w any more: %w", ErrNotRunning, err)
	case err != nil:
		return nil, fmt.Errorf("server: %w", err)
	case resp.StatusCode < 300:
		return resp, nil
	}
	defer resp.Body.Close()
	const most = 1 << 20
	body, err := io.ReadAll(io.LimitReader(resp.Body, most))
	var f failure
	if err != nil || json.Unmarshal(body, &f) != nil || f.Error == nil {
		status := resp.Status
		if strings.Contains(string(body), "to an HTTPS server") { // the reply of package net/http
			status += " (the server expects https)"
		}
		err = fmt.Errorf("server: %s %s: %s", req.Method, req.URL.RequestURI(), status)
		if resp.StatusCode == http.StatusNotFound {
			err = unknownRouteError{err}
		}
		return nil, err
	}
	if resp.StatusCode == http.StatusNotFound {
		return nil, NotFound(f.Error.Err())
	}
	return nil, f.Error.Err()
}

// unknownRouteError is the answer of a server that lacks a route, such as a daemon of an earlier release.
type unknownRouteError struct{ error }

func cutOff(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("server: the answer was cut off: %w", io.ErrUnexpectedEOF)
	}
	return fmt.Errorf("server: answer: %w", err)
}
