package server

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

// Answering is a Backend whose pipeline may declare queries.
type Answering interface {
	Backend
	// Queries lists the queries, by name.
	Queries() []QueryInfo
	// Call runs a query on committed state and writes the result to w. The error matches ErrNotFound for an unknown
	// query, and has batch.CodeConfiguration for invalid arguments. Errors from w are returned unchanged.
	Call(ctx context.Context, c QueryCall, w RowWriter) error
}

// QueryInfo describes a query.
type QueryInfo struct {
	Name    string         `json:"name"`
	Params  []state.Column `json:"params"`  // the arguments
	Columns []state.Column `json:"columns"` // of the answer
	States  []string       `json:"states"`  // the states that the query reads
}

// QueryCall is one call of a query.
type QueryCall struct {
	Name string
	// Args is a JSON object with the arguments as fields. If it is nil, Texts holds the arguments.
	Args  []byte
	Texts url.Values
	// AtLeast is the txid that must have committed before the query is answered.
	AtLeast batch.Txid
}

// Headers of a call. The URL parameters _at_least and _timeout are equivalent.
const (
	AtLeastHeader = "Tridentd-At-Least"
	TimeoutHeader = "Tridentd-Timeout"
)

const (
	atLeastParam = "_at_least"
	timeoutParam = "_timeout"
)

// Bounds on a call.
const (
	DefaultCallTimeout = 10 * time.Second
	maxCallTimeout     = 10 * time.Minute
	maxArgs            = 16 << 20
)

func (s *Server) queries(b Answering, w http.ResponseWriter, _ *http.Request) {
	s.writeJSON(w, http.StatusOK, append([]QueryInfo{}, b.Queries()...))
}

func (s *Server) call(b Answering, w http.ResponseWriter, r *http.Request) {
	c, timeout, err := callOf(w, r)
	if err != nil {
		s.fail(w, err)
		return
	}
	s.streamRows(w, r, acceptedRows(r), func(ctx context.Context, rows RowWriter) error {
		ctx, cancel := context.WithTimeoutCause(ctx, timeout, errLate(c.Name, timeout))
		defer cancel()
		err := b.Call(ctx, c, rows)
		if errors.Is(err, context.DeadlineExceeded) {
			return context.Cause(ctx)
		}
		return err
	})
}

func errLate(name string, limit time.Duration) error {
	return batch.NewError(batch.Transient, batch.CodeTimeout, "query", fmt.Errorf("query %s: no answer within %s", name, limit),
		"raise the timeout, or retry")
}

// waitOf reads the txid that a request waits for and its timeout, and removes them from its parameters.
func waitOf(r *http.Request, params url.Values) (atLeast batch.Txid, timeout time.Duration, err error) {
	setting := func(header, param string) string {
		text := cmp.Or(params.Get(param), r.Header.Get(header))
		delete(params, param)
		return text
	}
	timeout = DefaultCallTimeout
	if text := setting(AtLeastHeader, atLeastParam); text != "" {
		n, err := strconv.ParseUint(text, 10, 63)
		if err != nil {
			return 0, 0, wrongCall("%q is not a valid txid", text)
		}
		atLeast = batch.Txid(n)
	}
	if text := setting(TimeoutHeader, timeoutParam); text != "" {
		if timeout, err = time.ParseDuration(text); err != nil || timeout <= 0 || timeout > maxCallTimeout {
			return 0, 0, wrongCall("%q is not a timeout such as 5s, at most %s", text, maxCallTimeout)
		}
	}
	return atLeast, timeout, nil
}

// callOf reads a call from its request.
func callOf(w http.ResponseWriter, r *http.Request) (c QueryCall, timeout time.Duration, err error) {
	c = QueryCall{Name: r.PathValue("name"), Texts: r.URL.Query()}
	if c.AtLeast, timeout, err = waitOf(r, c.Texts); err != nil {
		return c, 0, err
	}
	if r.Method != http.MethodPost {
		return c, timeout, nil
	}
	if len(c.Texts) > 0 {
		return c, 0, wrongCall("the arguments of a POST belong in its body, not in its URL")
	}
	if r.ContentLength > maxArgs {
		return c, 0, errTooLarge
	}
	c.Args, err = readBody(w, r, maxArgs, timeout)
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return c, 0, errTooLarge
	}
	if err != nil {
		return c, 0, err
	}
	c.Args = bytes.TrimSpace(c.Args)
	if len(c.Args) == 0 {
		c.Args = []byte("{}")
	}
	if !json.Valid(c.Args) {
		return c, 0, wrongCall("the body is not valid JSON")
	}
	return c, timeout, nil
}

var errTooLarge error = &statusError{http.StatusRequestEntityTooLarge, batch.NewError(
	batch.Permanent, batch.CodeConfiguration, "query",
	fmt.Errorf("the body is larger than the limit of %d MiB (%d bytes)", maxArgs>>20, maxArgs), "send smaller arguments")}

func wrongCall(format string, args ...any) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "query", fmt.Errorf(format, args...), "")
}

// Queries lists the queries that the daemon's pipeline answers.
func (c *Client) Queries(ctx context.Context) ([]QueryInfo, error) {
	var all []QueryInfo
	err := c.getJSON(ctx, "/api/v1/queries", &all)
	return all, err
}

// Call writes the result of a query to w. Args is required. See Answering.Call.
func (c *Client) Call(ctx context.Context, call QueryCall, timeout time.Duration, w RowWriter) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.base+"/api/v1/queries/"+url.PathEscape(call.Name), bytes.NewReader(call.Args))
	if err != nil {
		return fmt.Errorf("server: %w", err)
	}
	req.Header.Set("Content-Type", jsonType)
	return c.askRows(req, call.AtLeast, timeout, w)
}
