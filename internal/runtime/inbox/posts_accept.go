package inbox

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/posting"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// This file takes requests. Each is decoded by its own goroutine. One writer then stores all that wait in one synced write,
// so that many clients share the cost of a sync.

// maxWriteBytes is the size from which a write takes no further request.
const maxWriteBytes = 4 << 20

// ErrPostsClosed says that the emitter has closed without taking the request.
var ErrPostsClosed = errors.New("the source is closed")

// post is a request whose records have been decoded.
type post struct {
	layout
	records []byte // each with its length
	count   int64
	key     []byte // a digest of the idempotency key, or nil
	digest  uint64 // of the body, if there is a key

	// The writer sets these before it closes done.
	receipt posting.Receipt
	err     error
	done    chan struct{}
}

// Post stores the records of a body. key may be empty. Unless the error is a *posting.Refusal or ErrPostsClosed, they may
// have been stored.
func (p *Posts) Post(ctx context.Context, body []byte, key string) (posting.Receipt, error) {
	request, err := p.decode(body)
	if key != "" {
		digest := sha256.Sum256([]byte(key))
		request.key = digest[:16]
		request.digest = xxhash.Sum64(body)
	}
	// A repeated request gets its first answer, even if an edit has made its body invalid since.
	if err != nil && key == "" {
		return posting.Receipt{}, err
	}
	request.err = err
	select {
	case p.queue <- request:
	case <-p.ctx.Done():
		return posting.Receipt{}, ErrPostsClosed
	case <-ctx.Done():
		return posting.Receipt{}, context.Cause(ctx)
	}
	select {
	case <-request.done:
		return request.receipt, request.err
	case <-ctx.Done():
		return posting.Receipt{}, context.Cause(ctx)
	}
}

// decode splits a body into records, and checks that the source can decode them.
func (p *Posts) decode(body []byte) (*post, error) {
	source := p.cfg.Source
	checker, ok := p.checkers.Get().(plan.RecordChecker)
	if !ok {
		checker = source.NewTask().(plan.RecordChecker)
	}
	defer p.checkers.Put(checker)
	request := &post{records: make([]byte, 0, len(body)+len(body)/32+8), done: make(chan struct{})}
	err := source.Posted.Split(body, source.Framing == emitter.CSV, func(c *batch.Chunk) error {
		if request.count == 0 && len(c.Records) > 0 {
			request.layout = layout{slices.Clone(c.Fields), batch.CloneHeaders(c.Records[0].Headers)}
		}
		for i := range c.Records {
			request.records = enc.AppendBytes(request.records, c.Records[i].Value)
		}
		request.count += int64(len(c.Records))
		return checker.CheckRecords(c)
	})
	if err != nil {
		return request, malformed(err)
	}
	return request, nil
}

// malformed returns the refusal of a body that cannot be decoded, with the place of the error.
func malformed(err error) error {
	const remedy = "correct the body and send it again; none of its records was taken"
	e, ok := errors.AsType[*batch.Error](err)
	switch {
	case !ok:
	case e.Line > 0 && e.Offset != batch.NoOffset:
		err = fmt.Errorf("record %d, on line %d: %w", e.Offset+1, e.Line, e.Err)
	case e.Line > 0:
		err = fmt.Errorf("line %d: %w", e.Line, e.Err)
	default:
		err = e.Err
	}
	return posting.Refuse(posting.Malformed, err, remedy)
}

// writeAll stores the requests until the emitter is closed.
func (p *Posts) writeAll() {
	var expiredIn uint64 // the period in which keys were last expired
	for {
		group := p.nextGroup()
		if group == nil {
			return
		}
		w := postsWrite{Posts: p, now: p.cfg.Now(), keys: map[string][]byte{}}
		w.period = uint64(w.now.Unix() / int64(posting.KeyLifetime/time.Second))
		if w.period != expiredIn {
			w.input.ExpireKeysBefore = max(w.period, 1) - 1
		}
		err := w.run(group)
		if err == nil && len(w.segments) > 0 {
			expiredIn = w.period
		}
		for _, request := range group {
			if err != nil {
				request.err = batch.NewError(batch.Transient, batch.CodeUnavailable, "post",
					fmt.Errorf("the records may not have been stored: %w", err), "send them again, with the same Idempotency-Key")
			}
			close(request.done)
		}
	}
}

// nextGroup waits for a request, and returns it with the others that wait. It returns nil once the emitter is closed.
func (p *Posts) nextGroup() (group []*post) {
	select {
	case request := <-p.queue:
		group = append(group, request)
	case <-p.ctx.Done():
		return nil
	}
	for bytes := len(group[0].records); bytes < maxWriteBytes; {
		select {
		case request := <-p.queue:
			group = append(group, request)
			bytes += len(request.records)
		default:
			return group
		}
	}
	return group
}

// postsWrite is the write of one group of requests.
type postsWrite struct {
	*Posts
	now    time.Time
	period uint64 // of idempotency keys

	segments []postedSegment
	bytes    int64
	keys     map[string][]byte // the values of input.Keys
	input    pebblestate.Input
}

// run sets the result of each request, unless it fails.
func (w *postsWrite) run(group []*post) error {
	snap, err := w.store()
	if err != nil {
		w.cfg.Wake()
		return err
	}
	for _, request := range group {
		if err = w.take(snap, request); err != nil {
			break
		}
	}
	if err := errors.Join(err, snap.Close()); err != nil || len(w.segments) == 0 {
		return err
	}
	return w.write()
}

// take adds a request to the write, unless it is a repetition or is refused.
func (w *postsWrite) take(snap *pebblestate.Snapshot, request *post) error {
	earlier, err := w.findKey(snap, request.key)
	switch {
	case err != nil:
		return err
	case earlier != nil:
		request.receipt, request.err = answerRepeated(request, earlier)
		return nil
	case request.err != nil || request.count == 0:
		return nil
	}
	w.mu.Lock()
	backlog := w.backlog + w.bytes
	start := w.end
	w.mu.Unlock()
	if limit := w.cfg.Source.Posted.MaxBacklog; backlog >= limit {
		request.err = posting.Refuse(posting.Busy, fmt.Errorf("%d bytes of posted records wait for a batch, and max_backlog is %d", backlog, limit),
			"retry in a moment; the status says why the pipeline is behind")
		return nil
	}
	w.append(request, start)
	request.receipt.Records = request.count
	if request.key != nil {
		value := keyedRequest{request.digest, request.count, w.segments[len(w.segments)-1].end}.encode()
		w.keys[string(request.key)] = value
		w.input.Keys = append(w.input.Keys, pebblestate.InputKey{Period: w.period, Key: request.key, Value: value})
	}
	return nil
}

// findKey returns what was stored for an idempotency key, or nil. It also looks in the next period, in case the clock has
// been set back.
func (w *postsWrite) findKey(snap *pebblestate.Snapshot, key []byte) ([]byte, error) {
	if value := w.keys[string(key)]; key == nil || value != nil {
		return value, nil
	}
	for _, period := range [...]uint64{w.period, w.period - 1, w.period + 1} {
		if value, ok, err := pebblestate.ReadInputKey(snap, w.log(), period, key); ok || err != nil {
			return value, err
		}
	}
	return nil, nil
}

func answerRepeated(request *post, stored []byte) (posting.Receipt, error) {
	first := decodeKeyed(stored)
	if first.digest != request.digest {
		return posting.Receipt{}, posting.Refuse(posting.Malformed, errors.New("this Idempotency-Key has been used for another body"),
			"give each request its own key, and repeat a request unchanged")
	}
	return posting.Receipt{Records: first.records, IsRepeated: true}, nil
}

// append adds the records of a request to the last segment, or to a new one. start is the offset of the write's first record.
func (w *postsWrite) append(request *post, start int64) {
	w.bytes += int64(len(request.records))
	if n := len(w.segments); n > 0 {
		last := &w.segments[n-1]
		if last.equal(&request.layout) && len(last.records)+len(request.records) <= segmentBytes {
			last.records = append(last.records, request.records...)
			last.end += request.count
			return
		}
		start = last.end
	}
	w.segments = append(w.segments, postedSegment{request.layout, start, start + request.count, request.records})
}

// write stores the segments, and offers them to the batches.
func (w *postsWrite) write() error {
	w.mu.Lock()
	first := w.nextSegment
	err := w.failure
	w.mu.Unlock()
	if err != nil { // an earlier write may have used the same numbers
		return err
	}
	w.input.Log = w.log()
	w.input.Note = postsNote
	for i := range w.segments {
		w.input.Segments = append(w.input.Segments, pebblestate.InputSegment{Number: first + uint64(i), Data: w.segments[i].encode()})
	}
	err = writeDurably(w.ctx, w.cfg.DB, w.cfg.Wake, w.input)

	w.mu.Lock()
	defer w.mu.Unlock()
	defer signal(w.ready)
	if err != nil {
		w.failure = err
		return err
	}
	for i, stored := range w.input.Segments {
		s := &w.segments[i]
		w.add(waitingSegment{number: stored.Number, start: s.start, end: s.end, size: int64(len(s.records)), written: w.now, data: stored.Data})
		w.nextSegment++
		w.end = s.end
	}
	return nil
}
