package adhoc

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/operate/adhoc/execute"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// Answer implements query.SQL. The result is complete before its first row is written, so a reader gets either all rows
// or an error, and a slow one holds no snapshot.
func (e *Engine) Answer(ctx context.Context, q query.SQLRequest, w query.RowWriter) error {
	ctx = e.limits.Memory().Enter(ctx)
	r := &result{file: e.limits.NewFile(), maxRows: q.MaxRows, form: shown, memory: quota.Open(ctx)}
	defer r.memory.Release()
	if query.WantsText(w) {
		r.form = typed
	}
	defer r.file.Close() //nolint:errcheck // its content is no longer needed
	if err := e.compute(ctx, q, r); err != nil {
		return err
	}
	return r.writeTo(w)
}

func (e *Engine) compute(ctx context.Context, request query.SQLRequest, r *result) (err error) {
	defer guard(&err)
	late := batch.NewError(batch.Transient, batch.CodeTimeout, "query", fmt.Errorf("no result within %s", request.Timeout),
		"select fewer rows by the leading key columns, or raise the timeout")
	ctx, cancel := context.WithTimeoutCause(ctx, request.Timeout, late)
	defer cancel()
	snap, err := request.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	c, err := e.Catalog(snap)
	if err != nil {
		return err
	}
	syntax := quota.Open(ctx)
	defer syntax.Release()
	if err := ReserveSyntax(ctx, &syntax, request.Text); err != nil {
		return err
	}
	p, err := e.prepareText(ctx, c, request.Text, statement{form: r.form, within: request.Within})
	if err != nil {
		return err
	}
	rewound, err := e.Rewind(ctx, snap, p)
	if err != nil {
		return err
	}
	snap = rewound.Snapshot
	if err := staleness.CheckAtLeast(ctx, snap.Txid()); err != nil {
		return err
	}
	now := time.Now()
	q, err := e.compiledFor(ctx, snap, p, nil, now)
	if err != nil {
		return err
	}
	if err := r.describe(ctx, snap, q); err != nil {
		return err
	}
	r.warnings = append(r.warnings, rewound.Notices...)
	add := func(row []value.Value) error { return r.add(ctx, row) }
	if err := e.run(ctx, snap, &p.statement, q, nil, now, add); err != nil && !errors.Is(err, errFull) {
		return err
	}
	return r.finish(ctx)
}

// prepareText prepares a text that must be one statement without parameters. s has its options.
func (e *Engine) prepareText(ctx context.Context, c *Catalog, text string, s statement) (p *Prepared, err error) {
	if s.within == nil {
		p = c.plans.get(keyOf(text, nil, nil, s.form))
	}
	if p == nil {
		file, mistakes := parse.Parse("query", []byte(text))
		switch {
		case len(mistakes) > 0:
			return nil, c.mistakes(file, mistakes)
		case len(file.Statements) != 1:
			return nil, errNoQuery
		}
		s.file = file
		if p, err = e.prepare(ctx, c, s, file.Statements[0].Stmt, nil); err != nil {
			return nil, err
		}
	}
	switch {
	case len(p.Params) > 0:
		return nil, execute.Invalid(pgerror.New(pgerror.FeatureNotSupported,
			"parameters are supported only over PostgreSQL's protocol"), "write the value")
	case len(p.Columns) == 0:
		return nil, execute.Invalid(pgerror.New(pgerror.FeatureNotSupported,
			"the query has no columns"), "list some after SELECT")
	}
	return p, nil
}

// result holds the rows of a query, each as its length and its row encoding.
type result struct {
	txid     batch.Txid
	columns  []state.Column
	warnings []string
	form     form
	texts    *texts // converts the values if they are typed; otherwise nil

	file          spill.File
	size          int64 // of the file
	pending       []byte
	rows, maxRows int64
	widest        int // of the rows, in bytes
	memory        quota.Account
}

func (r *result) describe(ctx context.Context, snap *pebblestate.Snapshot, q *compiled) error {
	r.txid = snap.Txid()
	var types []sqlfunc.Type
	taken, repeats := map[string]bool{}, map[string]int{}
	for i, c := range q.columns {
		types = append(types, c.Type)
		name := c.Name
		for taken[name] {
			repeats[c.Name]++
			name = c.Name + "_" + strconv.Itoa(1+repeats[c.Name])
		}
		taken[name] = true
		r.columns = append(r.columns, state.Column{Name: name, Type: q.kinds[i].String()})
	}
	if r.form == typed {
		r.texts = newTexts(types, q.catalog.Locale)
	}
	var err error
	r.warnings, err = q.warnings(ctx, snap)
	return err
}

var errFull = errors.New("the result has enough rows")

const (
	lengthBytes  = 4
	pendingBytes = 64 << 10
)

// rowCopies is how often a result has a row in memory: encoded, and as values.
const rowCopies = 2

// sizeWith returns the memory of the buffers, and of some copies of the widest row.
func (r *result) sizeWith(copies int) int {
	const buffered = 6 * pendingBytes // with the start of the file
	return int(min(r.size, buffered)) + copies*r.widest
}

const aResultRow = "a row of its result"

// finish flushes the pending rows. It also checks that there is enough memory for the writer's copies of the widest
// row, so that the response does not fail after its first rows.
func (r *result) finish(ctx context.Context) error {
	if err := r.flush(); err != nil {
		return err
	}
	r.pending = nil
	err := r.memory.Reserve(ctx, r.sizeWith(rowCopies+quota.RowCopies), aResultRow)
	r.memory.Shrink(r.sizeWith(rowCopies))
	return err
}

func (r *result) add(ctx context.Context, row []value.Value) error {
	size, _ := quota.SizeOf(row)
	r.widest = max(r.widest, size)
	if err := r.memory.Reserve(ctx, r.sizeWith(rowCopies), aResultRow); err != nil {
		return err
	}
	start := len(r.pending)
	r.pending = append(r.pending, make([]byte, lengthBytes)...)
	for i, v := range row {
		if r.texts != nil {
			v = r.texts.textOf(i, v)
		}
		r.pending = value.AppendBinary(r.pending, v)
	}
	binary.BigEndian.PutUint32(r.pending[start:], uint32(len(r.pending)-start-lengthBytes))
	r.rows++
	switch {
	case r.rows == r.maxRows:
		return errFull
	case len(r.pending) >= pendingBytes:
		return r.flush()
	}
	return nil
}

func (r *result) flush() error {
	n, err := r.file.Write(r.pending)
	r.size, r.pending = r.size+int64(n), r.pending[:0]
	return err
}

func (r *result) writeTo(w query.RowWriter) (err error) {
	query.Warn(w, r.warnings...)
	if r.texts != nil {
		query.TextFollows(w, r.texts.Types())
	}
	if err := w.Begin(r.txid, r.columns); err != nil {
		return err
	}
	in := bufio.NewReaderSize(io.NewSectionReader(r.file, 0, r.size), int(min(r.size, pendingBytes)))
	var length [lengthBytes]byte
	var row []value.Value
	for range r.rows {
		if _, err := io.ReadFull(in, length[:]); err != nil {
			return err
		}
		encoded := make([]byte, binary.BigEndian.Uint32(length[:]))
		if _, err := io.ReadFull(in, encoded); err != nil {
			return err
		}
		if row, err = value.DecodeRow(row[:0], encoded); err != nil {
			return err
		}
		if err := w.Row(row); err != nil {
			return err
		}
	}
	return nil
}
