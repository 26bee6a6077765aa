package httpsink

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/capacity"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

// This file chooses the rows of each request. The idempotency key of a request names its rows, so a choice that depends
// on the service's speed or size limit is recorded before the request is sent.

// firstRows is the size of a request until the service has shown its speed. A batch that has no more rows is one
// request and needs no record, unless the service has refused a request of its size.
const firstRows = 1000

// probeRows is the size of one request that shows how much of a slow service's time is overhead. Requests grow beyond
// capacity.Short only if most of it is. Otherwise firstRows may be all that the service manages.
const probeRows = 100

// requestSize is the number of rows that the service is expected to manage in one request.
type requestSize struct {
	pace    capacity.Pace
	probed  bool  // the service has accepted a request of at most probeRows
	ceiling int64 // half the bytes of the smallest request that was refused as too large; 0 if there is none

	plannedCeiling int64 // the ceiling when the latest request was planned, before any halving
}

func newRequestSize() requestSize {
	// A request that is too large may time out in each attempt, so it grows cautiously.
	pace := capacity.Pace{Size: firstRows, Least: probeRows, Growth: 2, Slack: 1.25}
	return requestSize{pace: pace}
}

func (r *requestSize) rows() int {
	if r.pace.Size < firstRows && !r.probed {
		return probeRows
	}
	return max(int(r.pace.Size), firstRows)
}

func (r *requestSize) accepted(rows int, took time.Duration) {
	r.pace.Delivered(int64(rows), took, capacity.Short)
	r.probed = r.probed || rows <= probeRows
}

func (r *requestSize) timedOut() { r.pace.Size = firstRows }

// tooLarge notes a request that the service has refused for its size. The refusal of a single row explains those of the
// requests that were halved to find it, so they no longer count. Otherwise a limit for each row would keep all requests
// tiny.
func (r *requestSize) tooLarge(rows int, bytes int64) {
	switch {
	case rows == 1:
		r.ceiling = r.plannedCeiling
	case r.ceiling == 0 || bytes/2 < r.ceiling:
		r.ceiling = bytes / 2
	}
}

// note lists the requests of a batch that a new process must repeat. The service has accepted all other rows before the
// last of them, and has seen none after it.
type note struct {
	Output outputID `json:"output"`
	// Requests has those with refused rows, which are known only by their answers, and finally the latest one.
	Requests []piece `json:"requests"`
}

// outputID identifies the output that a note is about.
type outputID struct {
	Key     string `json:"key"` // the idempotency key of the whole output
	Rows    int    `json:"rows"`
	Time    int64  `json:"time"`    // the batch's time in Unix milliseconds
	Service uint64 `json:"service"` // a hash of the URL, which may hold secrets
}

func (s *sender) idOf(out *sink.Output) outputID {
	service := xxhash.Sum64String(s.cfg.URL)
	return outputID{Key: s.delivery.key, Rows: int(out.Count), Time: out.Time.UnixMilli(), Service: service}
}

// continues reports whether the requests for an earlier output count for this one. The key alone does not show that. An
// earlier release's batch keeps its key even if its rows change. An abandoned batch can be planned again with the same
// rows, and with a later time, for a service that has none of them.
func (o outputID) continues(earlier outputID) bool {
	return o.Key == earlier.Key && o.Rows == earlier.Rows && (o.Time == earlier.Time || o.Service == earlier.Service)
}

// UseLog implements sinkport.Cutter.
func (s *sender) UseLog(log sinkport.CutLog) { s.log = log }

// resume begins the delivery of an output, after the requests that the log shows as finished.
func (s *sender) resume(output outputID) error {
	d := &s.delivery
	d.output = output
	if s.log == nil {
		return nil
	}
	encoded, err := s.log.Load()
	if err != nil {
		return err
	}
	var saved note
	if encoded != nil {
		if err := json.Unmarshal(encoded, &saved); err != nil {
			return batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "http sink",
				fmt.Errorf("the stored note of the sink's requests: %w", err), "restore a savepoint")
		}
	}
	if output.continues(saved.Output) {
		d.recorded = saved.Requests
	}
	for _, p := range slices.Backward(d.recorded) {
		d.pending = append(d.pending, p.cut(s.cfg.MaxRows)...)
		d.planned = max(d.planned, p.To)
	}
	d.inDoubt = d.planned
	if len(d.recorded) == 0 && s.log.IsOfEarlierRelease() {
		d.inDoubt = output.Rows
		return nil
	}
	d.canSaveCuts = true
	d.followsSpeed = min(output.Rows, cmp.Or(s.cfg.MaxRows, output.Rows)) > firstRows
	d.mustSaveCuts = d.followsSpeed || len(d.recorded) > 0
	return nil
}

// plan makes the next rows of an output pending.
func (s *sender) plan(ctx context.Context, w *window) error {
	d := &s.delivery
	rows := d.output.Rows
	usual := piece{d.planned, min(d.planned+cmp.Or(s.cfg.MaxRows, rows), rows)} // what any process would send
	next, err := s.shorten(w, usual)
	if err != nil {
		return err
	}
	d.mustSaveCuts = d.mustSaveCuts || next != usual
	if last := len(d.recorded) - 1; last >= 0 && d.isAccepted(d.recorded[last]) {
		d.recorded = d.recorded[:last]
	}
	if err := s.record(ctx, append(d.recorded, next)); err != nil {
		return err
	}
	d.pending = []piece{next}
	d.planned = next.To
	s.size.plannedCeiling = s.size.ceiling
	return nil
}

// shorten returns as much of a piece as the service is expected to take in one request.
func (s *sender) shorten(w *window, p piece) (_ piece, err error) {
	if s.delivery.followsSpeed {
		p.To = min(p.To, p.From+s.size.rows())
		if p, err = w.shorten(p); err != nil {
			return p, err
		}
	}
	if s.delivery.canSaveCuts && s.size.ceiling > 0 {
		return w.limitBody(p, s.size.ceiling)
	}
	return p, nil
}

// beginSavingCuts saves the requests of this delivery from now on. That must precede a change of the ceiling, because
// another delivery of the same output would then choose different cuts.
func (s *sender) beginSavingCuts(ctx context.Context) error {
	d := &s.delivery
	if !d.canSaveCuts || d.mustSaveCuts {
		return nil
	}
	d.mustSaveCuts = true
	if err := s.record(ctx, d.recorded); err != nil {
		d.mustSaveCuts = false
		return err
	}
	return nil
}

// record replaces the requests of the note, and saves that if another process could not derive them.
func (s *sender) record(ctx context.Context, requests []piece) error {
	d := &s.delivery
	if d.mustSaveCuts {
		encoded, err := json.Marshal(note{Output: d.output, Requests: requests})
		if err != nil {
			return err
		}
		if err := s.log.Save(ctx, encoded); err != nil {
			return err
		}
	}
	d.recorded = requests
	return nil
}

// isAccepted reports whether the service has taken all rows of a piece that has been sent.
func (d *delivery) isAccepted(p piece) bool {
	i, _ := slices.BinarySearchFunc(d.refused, p.From, func(r sink.Refusal, from int) int { return r.Index - from })
	return i == len(d.refused) || d.refused[i].Index >= p.To
}
