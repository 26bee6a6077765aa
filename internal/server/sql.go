package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// Computing is a Backend that computes rows on request.
type Computing interface {
	// Streams lists the schemas of the updating streams that can be read like states, by name.
	Streams() []state.Schema
	// SQL runs an ad hoc query at one committed txid, and writes its result to w. The error has batch.CodeConfiguration if
	// the query must be changed. Errors from w are returned unchanged.
	//
	// If within names a state, the query sees only the selected rows of that state. Its cursors do not apply.
	SQL(ctx context.Context, q SQLQuery, within Selection, w RowWriter) error
}

// SQLQuery is an ad hoc query.
type SQLQuery struct {
	Text string // one SELECT
	// AtLeast is the txid that must have committed before the query runs.
	AtLeast batch.Txid
	// Timeout limits the time until the first row. Zero means DefaultCallTimeout.
	Timeout time.Duration
	// MaxRows ends the result early. Zero means all rows.
	MaxRows int64
}

// maxSQL is the size of the longest text that the parser takes.
const maxSQL = 1 << 20

func (s *Server) streams(b Computing, w http.ResponseWriter, _ *http.Request) {
	s.writeJSON(w, http.StatusOK, append([]state.Schema{}, b.Streams()...))
}

// sqlOf reads an ad hoc query from the body of a POST, or else from the parameter q.
func sqlOf(w http.ResponseWriter, r *http.Request, p *params) (q SQLQuery, err error) {
	if q.AtLeast, q.Timeout, err = waitOf(r, p.Values); err != nil {
		return q, err
	}
	q.Text = p.Get("q")
	if r.Method == http.MethodPost {
		text, err := readBody(w, r, maxSQL, cmp.Or(q.Timeout, DefaultCallTimeout))
		if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
			return q, &statusError{http.StatusRequestEntityTooLarge, invalid(fmt.Errorf("the query is longer than %d KiB", maxSQL>>10), "shorten it")}
		} else if err != nil {
			return q, err
		}
		q.Text = string(text)
	}
	if p.err == nil && strings.TrimSpace(q.Text) == "" {
		return q, invalid(errors.New("there is no query"), "pass a SELECT as the parameter q of a GET, or as the body of a POST")
	}
	return q, p.err
}

// within returns the rows to which an ad hoc query is limited.
func (p *params) within() (sel Selection) {
	if state := p.Get("state"); state != "" {
		sel = p.selection()
		sel.State = state
	}
	return sel
}

func (s *Server) sql(b Computing, w http.ResponseWriter, r *http.Request) {
	p, encode := paramsOf(r), acceptedRows(r)
	format, within := p.choice("format", "json", "csv"), p.within()
	if format == "csv" || format == "json" && within.State != "" {
		encode = func(out *stream) rowEncoder { return newAttachment(out, cmp.Or(within.State, "query"), format) }
	}
	q, err := sqlOf(w, r, p)
	if err != nil {
		s.fail(w, err)
		return
	}
	release, err := acquire(s.costs.sql.slots)
	if err != nil {
		s.fail(w, err)
		return
	}
	defer release()
	extendWriteDeadline(w, q.Timeout)
	withoutSlot := func(out *stream) rowEncoder {
		out.slots = nil // unlike a download, the result holds no snapshot
		return encode(out)
	}
	s.streamRows(w, r, withoutSlot, func(ctx context.Context, rows RowWriter) error { return b.SQL(ctx, q, within, rows) })
}

// sqlPage is the first rows of the result of an ad hoc query, with its columns.
type sqlPage struct {
	Txid     batch.Txid     `json:"txid"`
	Columns  []state.Column `json:"columns"`
	Rows     []Cells        `json:"rows"`
	More     bool           `json:"more"`
	Warnings []string       `json:"warnings,omitempty"`
	textRequest

	limit, bytes int
	reserve      func(bytes int) error
}

var errPageFull = errors.New("the page is full")

// Begin implements RowWriter.
func (p *sqlPage) Begin(txid batch.Txid, columns []state.Column) error {
	p.Txid, p.Columns = txid, columns
	return nil
}

// Row implements RowWriter.
func (p *sqlPage) Row(values []value.Value) error {
	p.More = len(p.Rows) == p.limit || p.bytes > MaxResultBytes
	if p.More {
		return errPageFull
	}
	size, _ := quota.SizeOf(values)
	if err := p.reserve(p.bytes + size); err != nil {
		return err
	}
	cells := CellsOf(values)
	p.Rows = append(p.Rows, cells)
	p.bytes += cells.Size()
	return nil
}

func firstRows(ctx context.Context, b Computing, p *params) (any, error) {
	page := &sqlPage{Rows: []Cells{}, limit: p.limit(), textRequest: textRequest{wanted: p.wantsText()}}
	within := p.within()
	q, err := sqlOf(nil, p.request, p)
	if err != nil {
		return nil, err
	}
	memory := quota.Open(ctx) // the response needs it until the request ends
	page.reserve = func(bytes int) error { return memory.Reserve(ctx, quota.PageCopies*bytes, "a page of rows") }
	q.MaxRows = int64(page.limit) + 1
	if err := b.SQL(ctx, q, within, page); err != nil && !page.More {
		return nil, err
	}
	return page, nil
}

// SQL writes the result of an ad hoc query to w. It ignores q.MaxRows: use LIMIT. See Computing.SQL.
func (c *Client) SQL(ctx context.Context, q SQLQuery, w RowWriter) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.base+"/api/v1/sql", strings.NewReader(q.Text))
	if err != nil {
		return fmt.Errorf("server: %w", err)
	}
	req.Header.Set("Content-Type", "application/sql")
	askForText(req, w)
	return c.askRows(req, q.AtLeast, cmp.Or(q.Timeout, DefaultCallTimeout), w)
}

// askRows sends a request for rows that may have to wait, and writes them to w.
func (c *Client) askRows(req *http.Request, atLeast batch.Txid, timeout time.Duration, w RowWriter) error {
	req.Header.Set("Accept", rowsType)
	req.Header.Set(AtLeastHeader, strconv.FormatUint(uint64(atLeast), 10))
	req.Header.Set(TimeoutHeader, timeout.String())
	resp, err := c.withoutTimeout().send(req) // the server enforces the timeout
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return readResponse(resp, w)
}
