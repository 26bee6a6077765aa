package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/keytext"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// TxidHeader is the response header with the committed txid at which the rows were read.
const TxidHeader = "Tridentd-Txid"

const (
	jsonType = "application/json"
	textType = "text/plain; charset=utf-8"
)

// healthz fails only for a fault that a restart cures. The status has the cause.
func (s *Server) healthz(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", textType)
	if b, ok := s.backend.(interface{ Hanging() error }); ok && b.Hanging() != nil {
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprintln(w, "hanging")
		return
	}
	fmt.Fprintln(w, "ok")
}

func (s *Server) readyz(w http.ResponseWriter, r *http.Request) {
	s.readiness(w, r, s.role(r) >= RoleReader)
}

// readiness answers a probe. Only a reader gets the reasons, because they can quote records and name servers.
func (s *Server) readiness(w http.ResponseWriter, r *http.Request, reader bool) {
	st := s.backend.Status(r.Context())
	w.Header().Set("Content-Type", textType)
	accepts := func(parameter string) bool { return r.URL.Query().Get(parameter) == "ok" }
	if st.Ready || accepts("standby") && s.healthyReplica(&st) || accepts("migrating") && s.servesWhileMigrating() {
		fmt.Fprintln(w, "ready")
		return
	}
	w.WriteHeader(http.StatusServiceUnavailable)
	switch {
	case reader && len(st.Reasons) > 0:
		for _, reason := range st.Reasons {
			fmt.Fprintln(w, safetext.Escape(reason))
		}
	case st.Failing && st.LastError != nil:
		fmt.Fprintln(w, "not ready:", st.LastError.Code)
	case st.Stopping:
		fmt.Fprintln(w, "not ready: stopping")
	case st.Role == "standby" && st.Cluster == nil:
		fmt.Fprintln(w, "not ready: standby")
	default:
		fmt.Fprintln(w, "not ready")
	}
}

// servesWhileMigrating reports whether the process answers from the previous version while it prepares its own.
func (s *Server) servesWhileMigrating() bool {
	b, ok := s.backend.(interface{ ServesWhileMigrating() bool })
	return ok && b.ServesWhileMigrating()
}

// Replica is a Backend that can stand by.
type Replica interface {
	// StandingBy reports whether this process has reached the lock's server and waits for the holder.
	StandingBy() bool
}

// healthyReplica reports whether the process leads or stands by, and is neither failing nor stopping.
func (s *Server) healthyReplica(st *Status) bool {
	replica, ok := s.backend.(Replica)
	standingBy := ok && st.Cluster == nil && replica.StandingBy() // a worker is healthy only if it is ready
	return !st.Failing && !st.Stopping && (st.Role == "leader" && st.Cluster == nil || standingBy)
}

func (s *Server) status(w http.ResponseWriter, r *http.Request) {
	s.writeJSON(w, http.StatusOK, s.currentStatus(r.Context()))
}

// viewReporter is a Backend that reads the status of its views from the store. Its metrics have that status too.
type viewReporter interface {
	prometheus.Collector
	ImpairedViews(ctx context.Context) []ViewStatus
	Histories() []ViewHistory
}

func (s *Server) currentStatus(ctx context.Context) Status {
	st := s.backend.Status(ctx)
	st.Listen = s.addr
	if s.postgres != nil {
		st.Postgres = new(s.postgres.Status())
	}
	if r, ok := s.backend.(Reloader); ok { // probes skip this, because it reads the disk
		st.File = r.File()
	}
	if v, ok := s.backend.(viewReporter); ok {
		st.ImpairedViews = v.ImpairedViews(ctx)
		st.Histories = v.Histories()
	}
	if st.InFlight == nil {
		st.InFlight = []InFlight{}
	}
	if st.Partitions == nil {
		st.Partitions = []PartitionStatus{}
	}
	return st
}

func (s *Server) states(w http.ResponseWriter, r *http.Request) {
	schemas, err := s.backend.States(r.Context())
	if err != nil {
		s.fail(w, err)
		return
	}
	if schemas == nil {
		schemas = []state.Schema{}
	}
	s.writeJSON(w, http.StatusOK, schemas)
}

func (s *Server) query(w http.ResponseWriter, r *http.Request) {
	p := paramsOf(r)
	spelling := p.spelling()
	if p.err != nil {
		s.fail(w, p.err)
		return
	}
	s.streamRows(w, r, acceptedRows(r), func(ctx context.Context, rows RowWriter) error {
		return s.backend.Query(keytext.With(ctx, spelling), r.PathValue("name"), p.Values["key"], rows)
	})
}

// acceptedRows returns the constructor of the encoding that a request accepts.
func acceptedRows(r *http.Request) func(*stream) rowEncoder {
	return func(out *stream) rowEncoder {
		if r.Header.Get("Accept") == rowsType {
			return &binaryRows{stream: out, textRequest: textRequest{wanted: paramsOf(r).wantsText()}}
		}
		return &jsonRows{stream: out}
	}
}

// streamRows sends the rows that write reads from the store.
func (s *Server) streamRows(w http.ResponseWriter, r *http.Request, encode func(*stream) rowEncoder,
	write func(context.Context, RowWriter) error,
) {
	s.streamRowsWithin(s.costs.download.limit, w, r, encode, write)
}

// streamRowsWithin is streamRows with another time limit.
func (s *Server) streamRowsWithin(
	limit time.Duration, w http.ResponseWriter, r *http.Request, encode func(*stream) rowEncoder,
	write func(context.Context, RowWriter) error,
) {
	out, done := s.reading(w, r, limit)
	defer done()
	rows := encode(out)
	switch err := out.fill(func(ctx context.Context) error { return write(ctx, rows) }); {
	case err == nil && !out.begun:
		panic("server: the backend returned without calling Begin")
	case err == nil:
		rows.end()
	case !out.sent:
		w.Header().Del("Content-Disposition")
		s.fail(w, err)
	default:
		s.log.Debug("a response failed after its first rows", "route", r.Pattern, "error", err)
		rows.fail(s.spelled(err))
	}
}

func (s *Server) ledger(w http.ResponseWriter, r *http.Request) {
	from, err := txidParam(r, "from")
	if err != nil {
		s.fail(w, err)
		return
	}
	to, err := txidParam(r, "to")
	if err != nil {
		s.fail(w, err)
		return
	}
	out, done := s.reading(w, r, s.costs.download.limit)
	defer done()
	list := jsonList{stream: out}
	enc := json.NewEncoder(out)
	err = out.fill(func(ctx context.Context) error {
		return s.backend.Ledger(ctx, from, to, func(e *txstate.Entry) error {
			if err := list.next(); err != nil {
				return err
			}
			return enc.Encode(LedgerEntryOf(e))
		})
	})
	switch {
	case err == nil:
		list.end()
	case !out.sent:
		s.fail(w, err)
	default:
		s.log.Debug("ledger response failed after its first entries", "error", err)
		out.abort()
	}
}

func txidParam(r *http.Request, name string) (batch.Txid, error) {
	text := r.URL.Query().Get(name)
	if text == "" {
		return 0, nil
	}
	v, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, batch.NewError(batch.Permanent, batch.CodeConfiguration, "", fmt.Errorf("%s=%q is not a txid", name, text), "give a whole number")
	}
	return batch.Txid(v), nil
}

func (s *Server) writeJSON(w http.ResponseWriter, code int, v any) {
	b, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("server: %T as JSON: %v", v, err))
	}
	w.Header().Set("Content-Type", jsonType)
	w.WriteHeader(code)
	if _, err := w.Write(append(b, '\n')); err != nil {
		s.log.Debug("the client did not read the response", "error", err)
	}
}

// failure is the JSON body of an error response.
type failure struct {
	Error *ErrorStatus `json:"error"`
	// Positions locates the mistakes in the text of an ad hoc query.
	Positions []position `json:"positions,omitempty"`
}

type position struct {
	Line    int    `json:"line"`
	Column  int    `json:"column"`
	Message string `json:"message"`
}

// positioned is an error about places in a text.
type positioned interface {
	error
	// Positions yields the line and the column of each mistake. Both start at 1.
	Positions() iter.Seq2[int, int]
	// Mistake returns what is wrong at the position with an index.
	Mistake(i int) string
}

func failureOf(err error) failure {
	f := failure{Error: ErrorStatusOf(err, time.Time{})}
	if mistakes, ok := errors.AsType[positioned](err); ok {
		for line, column := range mistakes.Positions() {
			f.Positions = append(f.Positions, position{line, column, mistakes.Mistake(len(f.Positions))})
		}
	}
	return f
}

// spelled words an error for the pipeline's language (SQL, YAML or Go), which the client may not know.
func (s *Server) spelled(err error) error {
	if b, ok := s.backend.(interface{ Speller() phrase.Speller }); ok {
		return b.Speller().Error(err)
	}
	return err
}

func (s *Server) fail(w http.ResponseWriter, err error) {
	code := http.StatusInternalServerError
	switch with, ok := errors.AsType[*statusError](err); {
	case ok:
		code, err = with.status, with.err
	case errors.Is(err, ErrNotFound):
		code = http.StatusNotFound
		if marked, ok := err.(*notFoundError); ok { //nolint:errorlint // ErrorStatusOf needs the bare error
			err = marked.error
		}
	case batch.CodeOf(err) == batch.CodeTimeout:
		code = http.StatusGatewayTimeout
	case batch.CodeOf(err) == batch.CodeConfiguration:
		code = http.StatusBadRequest
	case batch.CodeOf(err) == batch.CodeViewFailed, batch.CodeOf(err) == batch.CodeSuspended:
		code = http.StatusConflict
	case batch.KindOf(err) == batch.Transient:
		code = http.StatusServiceUnavailable
	}
	s.writeJSON(w, code, failureOf(s.spelled(err)))
}

// jsonList writes the brackets and commas of a JSON array.
type jsonList struct {
	*stream
	n int
}

// next writes the opening bracket or a comma. Call it before each element.
func (l *jsonList) next() error {
	lead := ","
	if l.n == 0 {
		l.start()
		lead = "[\n"
	}
	l.n++
	_, err := l.buf.WriteString(lead)
	return err
}

func (l *jsonList) start() {
	if !l.begun {
		l.begin(jsonType)
	}
}

func (l *jsonList) end() {
	l.start()
	if l.n == 0 {
		_, _ = l.buf.WriteString("[")
	}
	_, _ = l.buf.WriteString("]\n")
	l.stream.end()
}
