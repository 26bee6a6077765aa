package server

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/keytext"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// Browser is a Backend that reads parts of a state. Its errors are those of Backend.Query.
type Browser interface {
	// Page returns the first rows of a selection.
	Page(ctx context.Context, sel Selection, limit int) (Page, error)
	// Scan writes all rows of a selection to w.
	Scan(ctx context.Context, sel Selection, w RowWriter) error
	// Watch follows a selection. Changes to more than limit rows are reported as a reset, or with
	// Selection.Initial in several parts.
	Watch(ctx context.Context, sel Selection, limit int) (ChangeFeed, error)
}

// Selection chooses rows of a state. A row must meet all conditions that are set.
type Selection struct {
	State string
	Keys  []string // the values of the leading key columns
	// Spelling applies to Keys, From, To and Match. It is not keytext.Printed.
	Spelling keytext.Spelling
	// Prefix, From (inclusive) and To (exclusive) apply to the key column after Keys.
	Prefix, From, To string
	Match            []string // COLUMN=TEXT for key columns
	StartsWith       []string // COLUMN=TEXT for key columns that are shown with TEXT at their start
	Contains         string   // in some key column, ignoring case
	Windows          int      // only the newest windows
	Cursor, Until    RowID    // Cursor <= id < Until
	// Text makes Page and Watch return the values of a table or a view in SQL as strings, as psql shows them.
	Text bool
	// Initial makes Watch return all selected rows with each reset, the first one included.
	Initial bool
}

// RowID is the encoded key of a row. Its text is hexadecimal.
type RowID []byte

// MarshalText implements encoding.TextMarshaler.
func (id RowID) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, id), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *RowID) UnmarshalText(text []byte) (err error) {
	*id, err = hex.AppendDecode(nil, text)
	return err
}

// Cells are the values of a row, each as JSON.
type Cells []json.RawMessage

// CellsOf converts a row. The result is not nil.
func CellsOf(row []value.Value) Cells {
	cells := make(Cells, len(row))
	for i, v := range row {
		cells[i] = value.AppendJSON(nil, v)
	}
	return cells
}

// Size is the length of the cells in bytes.
func (c Cells) Size() (n int) {
	for _, cell := range c {
		n += len(cell)
	}
	return n
}

// MaxResultBytes limits the size of a response. Once its rows exceed this size, it ends, even if more were requested.
const MaxResultBytes = 8 << 20

// Row is one row of a state.
type Row struct {
	ID    RowID `json:"id"`
	Cells Cells `json:"cells"`
}

// Page is a part of a selection.
type Page struct {
	Txid       batch.Txid     `json:"txid"`
	Columns    []state.Column `json:"columns"`
	KeyColumns int            `json:"key_columns"`
	Rows       []Row          `json:"rows"`
	Next       RowID          `json:"next,omitempty"`
	Warnings   []string       `json:"warnings,omitempty"` // see Warner
	// SQLTypes has the type of each column if Selection.Text has applied.
	SQLTypes []string `json:"sql_types,omitempty"`
}

// ChangeFeed yields the changes to a selection.
type ChangeFeed interface {
	// Next waits for a change. It may be called again after ctx has ended.
	Next(ctx context.Context) (Changes, error)
	Close()
}

// Changes lists how the selected rows have changed between the txid of the previous Changes and Txid.
type Changes struct {
	Txid    batch.Txid `json:"txid"`
	Reset   bool       `json:"reset"`
	Dropped []RowID    `json:"dropped"`
	Deleted []RowID    `json:"deleted"`
	Rows    []Row      `json:"rows"`

	// The remaining fields are set only with Selection.Initial.

	// More means that the next Changes continue these, with the same txid. Only the first part of a reset has Reset.
	More bool `json:"more,omitempty"`
	// Columns describes the cells. It comes with Reset.
	Columns []state.Column `json:"columns,omitempty"`
}

func (p *params) selection() Selection {
	return Selection{
		State: p.text("name"), Keys: p.Values["key"], Prefix: p.Get("prefix"), From: p.Get("from"), To: p.Get("to"),
		Match: p.Values["match"], StartsWith: p.Values["starts_with"], Contains: p.Get("contains"),
		Windows: int(p.number("windows", 0, 1, MaxLimit)),
		Cursor:  p.id("cursor"), Until: p.id("until"), Text: p.wantsText(),
		Spelling: keytext.Spelling(p.choice("spelling", string(keytext.Shown))),
	}
}

func page(ctx context.Context, b Browser, p *params) (any, error) {
	sel, limit := p.selection(), p.limit()
	if p.err != nil {
		return nil, p.err
	}
	return b.Page(ctx, sel, limit)
}

func (s *Server) download(b Browser, w http.ResponseWriter, r *http.Request) {
	p := paramsOf(r)
	sel, format := p.selection(), cmp.Or(p.choice("format", "csv", "json"), "csv")
	if p.err != nil {
		s.fail(w, p.err)
		return
	}
	var response *stream
	encode := func(out *stream) rowEncoder {
		response = out
		return newAttachment(out, sel.State, format)
	}
	s.streamRows(w, r, encode, func(ctx context.Context, rows RowWriter) error {
		// Take a download slot now. With a filter, the request could otherwise scan the whole state without one,
		// because its response may never fill the buffer.
		if err := response.takeSlot(); err != nil {
			return err
		}
		return b.Scan(ctx, sel, rows)
	})
}

// attachment makes a browser save rows in a file that is named after their state and txid.
type attachment struct {
	rowEncoder
	header        http.Header
	state, format string
}

func newAttachment(out *stream, state, format string) *attachment {
	a := &attachment{rowEncoder: &csvRows{stream: out}, header: out.w.Header(), state: state, format: format}
	if format == "json" {
		a.rowEncoder = &jsonRows{stream: out}
	}
	return a
}

func (a *attachment) Begin(txid batch.Txid, columns []state.Column) error {
	name := fmt.Sprintf("%s-txid-%d.%s", a.state, txid, a.format)
	a.header.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
	return a.rowEncoder.Begin(txid, columns)
}

// csvRows writes a header line and then the rows.
type csvRows struct {
	*stream
	line []byte
}

func (c *csvRows) Begin(txid batch.Txid, columns []state.Column) error {
	c.w.Header().Set(TxidHeader, strconv.FormatUint(uint64(txid), 10))
	c.begin("text/csv; charset=utf-8")
	names := make([]value.Value, len(columns))
	for i, column := range columns {
		names[i] = value.StringOf(column.Name)
	}
	return c.Row(names)
}

func (c *csvRows) Row(values []value.Value) error {
	if err := c.reserveRow(values); err != nil {
		return err
	}
	c.line = AppendCSV(c.line[:0], values, false)
	_, err := c.Write(c.line)
	return err
}

func (c *csvRows) fail(error) { c.abort() }

// AppendCSV appends an RFC 4180 record. Null is an empty field, and an empty string is "". Unless raw is set, text that
// a spreadsheet would run as a formula gets a leading apostrophe.
func AppendCSV(b []byte, values []value.Value, raw bool) []byte {
	for i, v := range values {
		if i > 0 {
			b = append(b, ',')
		}
		s := string(value.AppendText(nil, v))
		if kind := v.Kind(); !raw && (kind == value.String || kind == value.Bytes) && safetext.StartsFormula(s) {
			s = safetext.FormulaGuard + s
		}
		if !v.IsNull() && (s == "" || strings.ContainsAny(s, ",\"\r\n") || s[0] == ' ' || s[0] == '\t') {
			s = `"` + strings.ReplaceAll(s, `"`, `""`) + `"`
		}
		b = append(b, s...)
	}
	return append(b, '\n')
}
