package server

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/keytext"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// Historian is a Backend that reconstructs earlier states. Its errors are those of Backend.Query. It limits the time of
// its replays itself, because it may first have to copy the store, which takes time in proportion to its size.
type Historian interface {
	// Diff writes the rows that differ between two txids to w. A nil to means the last committed txid.
	Diff(ctx context.Context, name string, from batch.Txid, to *batch.Txid, w RowWriter) error
	Explain(ctx context.Context, q ExplainQuery) (Explanation, error)
}

// The default and the greatest ExplainQuery.Timeout of a request.
const (
	DefaultExplainTimeout = 30 * time.Second
	MaxExplainTimeout     = 5 * time.Minute
)

// ExplainQuery selects one row, and bounds the search for its changes.
type ExplainQuery struct {
	State   string
	Keys    []string   // a value for each key column
	ID      RowID      // instead of Keys
	From    batch.Txid // the first txid of interest; 0 covers at least the last 1000
	Before  batch.Txid // if positive, only changes of earlier txids are returned
	Limit   int        // how many of the newest changes are returned
	Timeout time.Duration
	Text    bool // as in Selection
}

// Explanation is the history of one row. openapi.yaml documents its fields.
type Explanation struct {
	State      string         `json:"state"`
	KeyColumns []state.Column `json:"key_columns"`
	Key        Cells          `json:"key"`
	Columns    []state.Column `json:"columns"`
	Txid       batch.Txid     `json:"txid"`
	Current    Cells          `json:"current"`
	Method     string         `json:"method"`
	From       batch.Txid     `json:"from_txid"`
	To         batch.Txid     `json:"to_txid"`
	Total      int            `json:"total"`
	Changes    []RowChange    `json:"changes"` // newest first
	Older      int            `json:"older"`   // how many of Total are older than Changes
	// Begins says where the state's history begins and why, if it begins just before From.
	Begins string `json:"begins,omitempty"`
	// SQLTypes has the types of KeyColumns and then of Columns, if ExplainQuery.Text has applied.
	SQLTypes []string `json:"sql_types,omitempty"`
}

// RowChange is what one batch did to a row. Before or After is nil where there is no row.
type RowChange struct {
	Txid      batch.Txid    `json:"txid"`
	Committed time.Time     `json:"committed"`
	Op        string        `json:"op"`
	Before    Cells         `json:"before"`
	After     Cells         `json:"after"`
	Ranges    []LedgerRange `json:"ranges"`
}

func explain(ctx context.Context, h Historian, p *params) (any, error) {
	q := ExplainQuery{
		State: p.text("name"), Keys: p.Values["key"], ID: p.id("id"), From: p.txid("from"), Before: p.txid("before"),
		Limit: p.limit(), Timeout: DefaultExplainTimeout, Text: p.wantsText(),
	}
	ctx = keytext.With(ctx, p.spelling())
	if text := p.Get("timeout"); text != "" {
		q.Timeout, _ = time.ParseDuration(text)
		if q.Timeout <= 0 || q.Timeout > MaxExplainTimeout {
			p.reject("timeout", text, "a duration such as 30s, of at most 5m")
		}
	}
	if p.err != nil {
		return nil, p.err
	}
	return h.Explain(ctx, q)
}

// diffTable collects one page of a diff.
type diffTable struct {
	From    batch.Txid     `json:"from_txid"`
	To      batch.Txid     `json:"to_txid"`
	Columns []state.Column `json:"columns"`
	Rows    []Cells        `json:"rows"`
	More    bool           `json:"more"`
	textRequest

	skip         int64 // how many rows before the page are still to come
	limit, bytes int
}

var errTableFull = errors.New("the table is full")

func (t *diffTable) Begin(txid batch.Txid, columns []state.Column) error {
	t.To = txid
	t.Columns = columns
	t.Rows = []Cells{}
	return nil
}

func (t *diffTable) Row(values []value.Value) error {
	if t.skip > 0 {
		t.skip--
		return nil
	}
	t.More = len(t.Rows) == t.limit || t.bytes > MaxResultBytes
	if t.More {
		return errTableFull
	}
	cells := CellsOf(values)
	t.Rows = append(t.Rows, cells)
	t.bytes += cells.Size()
	return nil
}

// diff sends one page of a diff as JSON. If the request accepts rowsType, as Client's does, it streams all rows.
func (s *Server) diff(h Historian, w http.ResponseWriter, r *http.Request) {
	p := paramsOf(r)
	table := &diffTable{From: p.txid("from"), limit: p.limit(), textRequest: textRequest{wanted: p.wantsText()}}
	table.skip = p.number("offset", 0, 0, math.MaxInt64)
	var to *batch.Txid
	if p.Get("to") != "" {
		to = new(p.txid("to"))
	}
	if p.Get("from") == "" {
		p.reject("from", "", "the earlier txid")
	}
	if p.err != nil {
		s.fail(w, p.err)
		return
	}
	write := func(ctx context.Context, rows RowWriter) error {
		return s.within(s.costs.replay, w, r.WithContext(ctx), func(ctx context.Context) error {
			return h.Diff(ctx, p.text("name"), table.From, to, rows)
		})
	}
	if r.Header.Get("Accept") == rowsType {
		s.streamRowsWithin(s.costs.replay.limit, w, r, acceptedRows(r), write)
	} else if err := write(r.Context(), table); err != nil && !errors.Is(err, errTableFull) {
		s.fail(w, err)
	} else {
		s.writeJSON(w, http.StatusOK, table)
	}
}

// Diff writes the rows of a state that differ between two txids to w. A nil to means the last committed txid.
func (c *Client) Diff(ctx context.Context, name string, from batch.Txid, to *batch.Txid, w RowWriter) error {
	q := url.Values{"from": {from.String()}}
	if to != nil {
		q.Set("to", to.String())
	}
	resp, err := c.withoutTimeout().getRows(ctx, statePath(name, "diff", q), w)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return readResponse(resp, w)
}

// Explain returns the history of one row.
func (c *Client) Explain(ctx context.Context, q ExplainQuery) (x Explanation, err error) {
	err = c.withoutTimeout().getJSON(ctx, statePath(q.State, "explain", url.Values{
		"key": q.Keys, "id": {fmt.Sprintf("%x", []byte(q.ID))}, "from": {q.From.String()}, "before": {q.Before.String()},
		"limit": {strconv.Itoa(q.Limit)}, "timeout": {q.Timeout.String()}, "text": {strconv.FormatBool(q.Text)},
		"spelling": {string(keytext.Of(ctx))},
	}), &x)
	return x, err
}

func statePath(name, operation string, q url.Values) string {
	return "/api/v1/states/" + url.PathEscape(name) + "/" + operation + "?" + q.Encode()
}
