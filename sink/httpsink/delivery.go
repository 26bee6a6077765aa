package httpsink

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/sink"
)

// delivery is how far the sending of one output has come. It outlasts a transient failure, so that a retry continues
// with the request that has failed.
type delivery struct {
	key      string // the idempotency key of the whole output
	answered int    // with Config.PerRecord, how many records the service has accepted or refused
	refused  []sink.Refusal

	// These are unused with Config.PerRecord.
	pending  []piece // what is left to send of the planned rows, with the next piece last
	planned  int     // the number of rows that are pending or answered
	recorded []piece // note.Requests
	output   outputID
	// inDoubt is the end of the rows that the service may have applied in an earlier attempt. It can answer their
	// repetition from memory, which says nothing about its speed.
	inDoubt int

	canSaveCuts  bool // the output can have a note, so its cuts may differ from those of Config.MaxRows
	mustSaveCuts bool // another process could cut differently, so each request is saved before it is sent
	followsSpeed bool // the service's speed decides how many rows a request has
}

// piece is a half-open range of positions in an output.
type piece struct {
	From int `json:"from"`
	To   int `json:"to"`
}

// cut divides p into pieces of at most size records, and returns the first one last. With size 0, p stays whole.
func (p piece) cut(size int) (all []piece) {
	for size > 0 && p.To-p.From > size {
		all = append(all, piece{p.From, p.From + size})
		p.From += size
	}
	all = append(all, p)
	slices.Reverse(all)
	return all
}

// refuse notes that the service does not take a record.
func (d *delivery) refuse(position int, answer *batch.Error) {
	cause := answer.Err.Error()
	if n := len(d.refused); n > 0 && d.refused[n-1].Cause == cause {
		cause = d.refused[n-1].Cause // one copy, even if a whole backlog is refused
	}
	d.refused = append(d.refused, sink.Refusal{Index: position, Cause: cause})
}

// sendEach sends a request for each record.
func (s *sender) sendEach(ctx context.Context, header http.Header, out *sink.Output) error {
	d := &s.delivery
	n := 0
	for p, r := range out.All() {
		n++
		if n <= d.answered {
			continue
		}
		header.Set(KeyHeader, d.key+"."+strconv.Itoa(n))
		switch status, err := s.request(ctx, header, value(r)); {
		case err == nil:
		case s.skips(status):
			d.refuse(n-1, err)
		default:
			return err.At(p, r.Offset)
		}
		d.answered = n
	}
	return out.Err()
}

// sendPieces sends the output in requests of several rows, and halves each request that the service refuses. It never
// halves a request that has timed out, because the service may have applied it, and would not recognize the keys of the
// halves.
func (s *sender) sendPieces(ctx context.Context, header http.Header, out *sink.Output) error {
	w := openWindow(out)
	defer w.close()
	d := &s.delivery
	whole := piece{0, int(out.Count)}
	if d.planned == 0 {
		if err := s.resume(s.idOf(out)); err != nil {
			return err
		}
	}
	for len(d.pending) > 0 || d.planned < whole.To {
		if len(d.pending) == 0 {
			if err := s.plan(ctx, w); err != nil {
				return err
			}
		}
		last := len(d.pending) - 1
		p := d.pending[last]
		key := d.key
		if p != whole {
			key = fmt.Sprintf("%s.%d-%d", d.key, p.From+1, p.To)
		}
		header.Set(KeyHeader, key)
		rows, unread := w.get(p)
		if unread != nil {
			return unread
		}
		size := len(rows)
		body := s.body(rows)
		status, err := s.request(ctx, header, body)
		if s.mayBeApplied {
			d.inDoubt = max(d.inDoubt, p.To)
		}
		if status == http.StatusRequestEntityTooLarge {
			if err := s.beginSavingCuts(ctx); err != nil {
				return err
			}
			s.size.tooLarge(size, int64(len(body)))
		}
		switch {
		case err == nil:
			if p.From >= d.inDoubt {
				s.size.accepted(size, s.took)
			}
			d.pending = d.pending[:last]
		case size > 1 && s.halves(status):
			middle := p.From + size/2
			d.pending = append(d.pending[:last], piece{middle, p.To}, piece{p.From, middle})
		case size == 1 && s.skips(status):
			d.refuse(p.From, err)
			d.pending = d.pending[:last]
		case size == 1:
			return err.At(rows[0].partition, rows[0].Offset)
		case timedOut(status, err):
			s.size.timedOut()
			return adviseFewerRows(err, status, size)
		default:
			return err
		}
	}
	return nil
}

// timedOut reports whether this sink, the service or a gateway between them has given up waiting for a request.
func timedOut(status int, err *batch.Error) bool {
	const cloudflareTimeout = 524
	return err.Code == batch.CodeTimeout ||
		slices.Contains([]int{http.StatusRequestTimeout, http.StatusGatewayTimeout, cloudflareTimeout}, status)
}

// adviseFewerRows gives the error of a request that has timed out a remedy that also works for a recorded batch.
func adviseFewerRows(err *batch.Error, status, rows int) *batch.Error {
	longer := phrase.Of("raise the timeout of the service or its gateway")
	if status == 0 {
		longer = phrase.Of("raise the sink's %s", phrase.Option("timeout").InGo("httpsink.Target.Timeout"))
	}
	const usualRows = 100
	maxRows := maxRowsOption(min(rows/10, usualRows))
	return phrase.Advise(err, phrase.Of("check the service; if it needs more time for these %d rows, %s, or %s on the "+
		"sink and start again; the latter resends them under new idempotency keys, which repeats any "+
		"that the service has already applied", rows, longer, phrase.Set(maxRows)))
}

// maxRowsOption names the setting that limits a request to some rows, and to at least one.
func maxRowsOption(rows int) phrase.Setting {
	text := strconv.Itoa(max(rows, 1))
	return phrase.Option("max_rows", text).InGo("httpsink.Target.MaxRows(" + text + ")")
}

// skips reports whether sending continues after a single record was answered with a status.
func (s *sender) skips(status int) bool { return s.skipsRefused && s.cfg.refusesRecords(status) }

// halves reports whether a request with several records is halved after a status. There is no search for an invalid
// record that would only stop the run: the service would get a part of a batch that is later sent as a whole.
func (s *sender) halves(status int) bool {
	return s.skips(status) || status == http.StatusRequestEntityTooLarge || slices.Contains(s.cfg.RejectOn, status)
}
