package httpsink

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/secret"
	"github.com/tridentd/tridentd/internal/client/capacity"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

const (
	// longestWait caps the delay that a Retry-After header can request.
	longestWait = 30 * time.Second
	// patience limits the waits for one request that Retry-After asks for. The request then counts as failed, so that a
	// service that never takes it is reported.
	patience = 2 * time.Minute
	// shownBytes is how much of a response an error shows.
	shownBytes = 512
	// readBytes is how much of a response is read, so that its connection can be reused.
	readBytes = 64 << 10
)

// sender sends the batches of one run.
type sender struct {
	sinkport.Port
	cfg          Config
	client       *http.Client
	skipsRefused bool

	log      sinkport.CutLog // nil unless the engine runs the sink
	size     requestSize
	delivery delivery

	took      time.Duration // the duration of the last request
	notBefore time.Time     // from the Retry-After header of the last failed request
	waited    time.Duration // the sum of all waits for notBefore
	// mayBeApplied is set if the service may have applied an attempt at the last request that has failed.
	mayBeApplied bool
}

// New returns a sink. It does not connect.
func New(cfg Config) (*sink.Repeating, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	client, err := cfg.client()
	if err != nil {
		return nil, err
	}
	s := &sender{cfg: cfg, client: client, size: newRequestSize()}
	s.Port = sinkport.ForSender(s)
	return sink.AtLeastOnce(s), nil
}

// SkipRefused implements sinkport.Skipper.
func (s *sender) SkipRefused() { s.skipsRefused = true }

// BatchDeadline implements capacity.Declarer.
func (s *sender) BatchDeadline() capacity.Deadline { return capacity.OfEachStep }

// Waited implements sinkport.Cutter.
func (s *sender) Waited() time.Duration { return s.waited }

// Send implements sink.Sender.
func (s *sender) Send(ctx context.Context, out *sink.Output) error {
	if err := s.await(ctx); err != nil {
		return err
	}
	header, err := s.cfg.header()
	if err != nil {
		return err
	}
	key := fmt.Sprintf("%s.%s.%d.%016x", s.cfg.Pipeline, s.cfg.Sink, out.Txid, out.Chain)
	if key != s.delivery.key {
		s.delivery = delivery{key: key}
	}
	header.Set(TxidHeader, strconv.FormatUint(uint64(out.Txid), 10))
	send := s.sendPieces
	if s.cfg.PerRecord {
		send = s.sendEach
	}
	if err := send(ctx, header, out); err != nil {
		return err
	}
	refused := s.delivery.refused
	s.delivery = delivery{}
	if len(refused) > 0 {
		return batch.NewError(batch.Permanent, batch.CodeBadRecord, s.cfg.Method, &sinkport.SkippedError{Refused: refused}, changeRemedy)
	}
	return nil
}

const changeRemedy = "change the output or the service so that the request is accepted"

// Streamer implements sink.Streamer.
func (s *sender) Streamer() sink.Streamer { return s }

func (s *sender) Close(context.Context) error {
	s.client.CloseIdleConnections()
	return nil
}

// await waits until s.notBefore.
func (s *sender) await(ctx context.Context) error {
	wait := time.Until(s.notBefore)
	if wait <= 0 {
		return nil
	}
	t := time.NewTimer(wait)
	defer t.Stop()
	select {
	case <-t.C:
		s.waited += wait
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func value(r *sink.Record) []byte {
	if r.Value == nil {
		return []byte("null")
	}
	return r.Value
}

// body returns the request body for some rows. It never reuses a buffer, because the transport may still be reading a
// body after the response has arrived.
func (s *sender) body(rows []row) []byte {
	var b bytes.Buffer
	lines := s.cfg.Body == Lines
	if !lines {
		b.WriteByte('[')
	}
	for i, r := range rows {
		if !lines && i > 0 {
			b.WriteByte(',')
		}
		b.Write(value(r.Record))
		if lines {
			b.WriteByte('\n')
		}
	}
	if !lines {
		b.WriteByte(']')
	}
	return b.Bytes()
}

// request sends a request, and repeats it when Retry-After says so. It fails unless the response has a 2xx status. The
// status is 0 without a response.
func (s *sender) request(ctx context.Context, header http.Header, body []byte) (status int, err *batch.Error) {
	first := time.Now()
	s.mayBeApplied = false
	for {
		began := time.Now()
		status, err = s.attempt(ctx, header, body)
		s.took = time.Since(began)
		isTransient := err != nil && err.Kind == batch.Transient
		isPostponed := isTransient && time.Until(s.notBefore) > 0
		isRateLimit := status == http.StatusTooManyRequests || isPostponed && status == http.StatusServiceUnavailable
		if isTransient && !isRateLimit {
			s.mayBeApplied = true
		}
		if !isPostponed || s.notBefore.Sub(first) > patience {
			return status, err
		}
		s.cfg.Logger.Debug("waiting as the service's Retry-After asks", "until", s.notBefore, "answer", err.Err)
		if s.await(ctx) != nil {
			return status, err
		}
	}
}

// attempt sends a request once.
func (s *sender) attempt(ctx context.Context, header http.Header, body []byte) (status int, _ *batch.Error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, s.cfg.Method, s.cfg.URL, bytes.NewReader(body))
	if err != nil {
		return 0, configError("correct the settings", "%s", secret.MaskAddresses(err.Error()))
	}
	req.Header = header.Clone()
	resp, err := s.client.Do(req)
	if err != nil {
		return 0, s.cfg.unanswered(s.cfg.Method, err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, readBytes))
	if resp.StatusCode >= 200 && resp.StatusCode < 300 {
		return resp.StatusCode, nil // the service has accepted the request, even if its response body was cut off
	}
	if err != nil && len(text) == 0 {
		text = []byte("(its answer was cut off)")
	}
	s.notBefore = retryAfter(resp.Header.Get("Retry-After"), time.Now())
	if resp.StatusCode == http.StatusRequestEntityTooLarge && !s.notBefore.IsZero() {
		// The condition is temporary (RFC 9110, 15.5.14), so it says nothing about the rows.
		resp.StatusCode = http.StatusTooManyRequests
	}
	return resp.StatusCode, s.cfg.refused(resp, string(text), s.cfg.secretsOf(header))
}

// retryAfter parses a response's Retry-After header: seconds, or a date.
func retryAfter(v string, now time.Time) time.Time {
	if v == "" {
		return time.Time{}
	}
	wait := longestWait // also applies to a number that is too large to parse
	if n, err := strconv.ParseUint(v, 10, 31); err == nil {
		wait = min(wait, time.Duration(n)*time.Second)
	} else if at, err := http.ParseTime(v); err == nil {
		wait = min(wait, at.Sub(now))
	} else if strings.Trim(v, "0123456789") != "" {
		return time.Time{}
	}
	return now.Add(wait)
}

// unanswered returns the error for a request that got no response.
func (c *Config) unanswered(method string, err error) *batch.Error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err // drop the URL, which may hold secrets
	}
	code, what := batch.CodeUnavailable, "can't be reached"
	if errors.Is(err, context.DeadlineExceeded) {
		code, what = batch.CodeTimeout, fmt.Sprintf("gave no answer within the timeout of %s", c.Timeout)
	}
	return batch.NewError(batch.Transient, code, method, fmt.Errorf("%s %s: %w", c.place(), what, err), "check that the service runs and can be reached from here")
}

// refusesRecords reports whether a status says that the service has taken nothing of a request because of its records.
func (c *Config) refusesRecords(status int) bool {
	return status == http.StatusRequestEntityTooLarge || status == http.StatusUnprocessableEntity ||
		slices.Contains(c.RejectOn, status)
}

// refused returns the error for an unsuccessful response with the given body.
func (c *Config) refused(resp *http.Response, body string, secrets []string) *batch.Error {
	err := fmt.Errorf("%s answers %s", c.place(), beginning(secret.Remove(resp.Status, secrets)))
	if shown := beginning(secret.Remove(body, secrets)); shown != "" {
		err = fmt.Errorf("%w: %s", err, shown)
	}
	fail := func(kind batch.Kind, code batch.Code, advice string) *batch.Error {
		return batch.NewError(kind, code, c.Method, err, advice)
	}
	switch s := resp.StatusCode; {
	case s == http.StatusRequestEntityTooLarge:
		return phrase.NewError(batch.Permanent, batch.CodeBatchTooLarge, c.Method, err,
			phrase.Of("raise the service's request size limit, or %s", remedy.SkipBad))
	case c.refusesRecords(s):
		return phrase.NewError(batch.Permanent, batch.CodeBadRecord, c.Method, err,
			phrase.Of("%s, or %s", changeRemedy, remedy.SkipBad))
	case s == http.StatusBadRequest:
		rejectOn := phrase.Option("reject_on", "400").List().InGo("httpsink.Target.RejectOn(400)")
		return phrase.NewError(batch.Permanent, batch.CodeBadRecord, c.Method, err,
			phrase.Of("%s; if this is its answer to a bad row, %s on the sink", changeRemedy, phrase.Set(rejectOn)))
	case s >= 500, s == http.StatusTooManyRequests, s == http.StatusRequestTimeout, s == http.StatusTooEarly:
		return fail(batch.Transient, batch.CodeUnavailable, "check the service")
	case s == http.StatusConflict: // the service may still be processing an earlier request with this idempotency key
		return fail(batch.Transient, batch.CodeUnavailable, "if this persists, find out why the service refuses the request")
	case s == http.StatusUnauthorized, s == http.StatusForbidden, s == http.StatusProxyAuthRequired:
		return fail(batch.Transient, batch.CodeUnauthorized, "configure credentials that the service accepts")
	case s >= 300 && s < 400:
		return fail(batch.Permanent, batch.CodeConfiguration, "set the URL to the redirect's destination; redirects aren't followed")
	}
	return fail(batch.Permanent, batch.CodeConfiguration, "correct the address and the method, or the service")
}

// beginning returns the start of a response on one line, without control characters.
func beginning(text string) string {
	cut := len(text) > shownBytes
	if cut {
		text = text[:shownBytes]
	}
	shown := strings.Join(strings.FieldsFunc(strings.ToValidUTF8(text, ""), func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }), " ")
	if cut {
		shown += " …"
	}
	return shown
}
