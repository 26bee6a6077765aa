package kafka

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/client/kafkaconn"
)

// scratch is the reusable memory of one call of Read.
type scratch struct {
	dec  decoder
	segs []segment
}

var scratches = sync.Pool{New: func() any { return new(scratch) }}

// Read passes the records of r to yield: from the buffer, or fetched again.
func (e *Emitter) Read(ctx context.Context, r batch.Range, yield func(*batch.Chunk) error) error {
	s := scratches.Get().(*scratch)
	defer func() {
		clear(s.segs)
		s.segs = s.segs[:0]
		s.dec.held = heldRecords{} // after a failure
		scratches.Put(s)
	}()
	if p := e.partition(r.Partition); p != nil {
		p.mu.Lock()
		same := r.Identity == "" || r.Identity == p.topic.identity()
		held := same && p.state == admitted && p.buf.holds(r.Start, r.End)
		if held {
			s.segs = p.buf.view(s.segs, r.Start, r.End)
		}
		p.mu.Unlock()
		if held {
			for i := range s.segs {
				if err := ctx.Err(); err != nil {
					return context.Cause(ctx)
				}
				if err := s.dec.decode(r.Partition, &s.segs[i], r.Start, r.End, yield); err != nil {
					return err
				}
			}
			return s.dec.flush(yield)
		}
	}
	return e.replay.read(ctx, r, &s.dec, yield)
}

// replayer fetches ranges that are no longer buffered, over its own connections. If a response extends beyond the
// requested range, the rest is kept for the next range, so that a replay of many small consecutive ranges fetches each
// record once. For this to work with concurrent readers, each waits until the reader of the preceding range has
// finished fetching. They still decode concurrently.
type replayer struct {
	e *Emitter

	mu     sync.Mutex
	client *kgo.Client // nil until the first use
	closed bool
	left   map[batch.Partition]*leftover
	// fetching has a channel for each reader that is still fetching, keyed by the end of its range. The reader closes
	// the channel when it has finished fetching.
	fetching map[batch.Position]chan struct{}
	places   map[batch.Partition]*place // where each partition was last fetched from
}

// leftover holds the segments of one partition's last response.
type leftover struct {
	identity string
	buf      buffer
	rest     fetched // beyond buf, still compressed
	response int64   // the size of the response that both refer to
}

// fillBytes is how much of a response is decompressed at a time, in whole record batches.
const fillBytes = 1 << 20

// reaches reports whether l may have the record at offset.
func (l *leftover) reaches(offset int64) bool {
	return l.buf.holds(offset, offset) && offset < l.buf.next || offset == l.buf.next && !l.rest.empty()
}

// fill replaces the buffer with the record batches after it, decompressing no more than r needs. It reports whether
// there are any.
func (l *leftover) fill(r batch.Range, dec kgo.Decompressor) (bool, error) {
	next := l.buf.next
	got, err := l.rest.parse(next, dec, func(so *parsed) bool { return so.next >= r.End || so.bytes >= fillBytes })
	if len(got.segments) == 0 {
		if err != nil && !errors.Is(err, errChecksum) {
			err = badBatch(r.Partition, next, err)
		}
		return false, err
	}
	l.buf.reset(next)
	l.buf.add(got)
	return true, nil
}

// awaitTurn waits until the reader of the range before r, if there is one, has finished fetching. The caller must call
// done when it has finished fetching r, which releases the reader of the next range.
func (y *replayer) awaitTurn(ctx context.Context, r batch.Range) (done func(), err error) {
	start, end := batch.Position{Partition: r.Partition, Next: r.Start}, batch.Position{Partition: r.Partition, Next: r.End}
	mine := make(chan struct{})
	y.mu.Lock()
	before := y.fetching[start]
	y.fetching[end] = mine
	y.mu.Unlock()
	done = sync.OnceFunc(func() {
		y.mu.Lock()
		if y.fetching[end] == mine { // another may read the same range
			delete(y.fetching, end)
		}
		y.mu.Unlock()
		close(mine)
	})
	if before != nil && r.Start < r.End {
		select {
		case <-before:
		case <-ctx.Done():
			done()
			return nil, context.Cause(ctx)
		}
	}
	return done, nil
}

// placeOf returns the cached location of r's partition, or nil if there is none with r's topic ID.
func (y *replayer) placeOf(r batch.Range) *place {
	y.mu.Lock()
	defer y.mu.Unlock()
	if at := y.places[r.Partition]; at != nil && r.Identity != "" && at.topic.identity() == r.Identity {
		return at
	}
	return nil
}

// setPlace caches the location of a partition. If at is nil, it removes the cached location.
func (y *replayer) setPlace(p batch.Partition, at *place) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if at == nil {
		delete(y.places, p)
	} else {
		y.places[p] = at
	}
}

// note remembers where decoding stopped within a segment, so that the next range can start there.
func (y *replayer) note(p batch.Partition, base int64, c cut) {
	y.mu.Lock()
	defer y.mu.Unlock()
	l := y.left[p]
	if l == nil {
		return
	}
	if i := l.buf.find(c.offset); i < len(l.buf.segs) && l.buf.segs[i].base == base && l.buf.segs[i].data != nil {
		l.buf.segs[i].note(c)
	}
}

func newReplayer(e *Emitter) *replayer {
	return &replayer{e: e, left: map[batch.Partition]*leftover{}, fetching: map[batch.Position]chan struct{}{}, places: map[batch.Partition]*place{}}
}

func (y *replayer) connect() (*kgo.Client, error) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if y.closed {
		return nil, batch.NewError(batch.Transient, batch.CodeUnavailable, "read", fmt.Errorf("source %s was closed", y.e.id), "")
	}
	if y.client == nil {
		client, err := kafkaconn.NewClient("", y.e.opts...)
		if err != nil {
			return nil, configError("kafka", "correct the client's options", "%w", err)
		}
		y.client = client
	}
	return y.client, nil
}

func (y *replayer) close() {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.closed = true
	if y.client != nil {
		y.client.Close()
	}
}

// forget drops the leftover of a partition, unless it has records at or after offset.
func (y *replayer) forget(p batch.Partition, offset int64) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if l := y.left[p]; l != nil && l.buf.next <= offset && !l.reaches(offset) {
		delete(y.left, p)
	}
}

// take removes the leftover of r's partition. It returns the leftover if that may hold offset, and otherwise nil.
func (y *replayer) take(r batch.Range, offset int64) *leftover {
	y.mu.Lock()
	defer y.mu.Unlock()
	l := y.left[r.Partition]
	delete(y.left, r.Partition)
	if l == nil || !l.reaches(offset) || r.Identity != "" && l.identity != r.Identity {
		return nil
	}
	return l
}

func (y *replayer) keep(p batch.Partition, l *leftover) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if y.closed {
		return
	}
	if y.e.role == reading { // no Ack frees these, and another process may get the next range
		held := l.response + l.buf.total
		for _, other := range y.left { // order: a sum
			held += other.response + other.buf.total
		}
		if held > y.e.maxBuffer() {
			clear(y.left)
		}
	}
	y.left[p] = l
}

// place holds what is needed to fetch from a partition: its leader, its topic and its preferred replica.
type place struct {
	leader int32
	topic  *topic
	// density is the number of compressed bytes per offset in the last response, or 0 if it is not known.
	density atomic.Int64
	replica atomic.Pointer[redirection]
}

// maxFetches limits a fetch for a recorded range, as a multiple of the usual fetch size.
const maxFetches = 8

// fetchBytes returns a fetch size that should cover the given number of offsets. It is at least the usual size.
func (at *place) fetchBytes(offsets int64, usual int32) int32 {
	need := min(offsets, maxResponse) * at.density.Load()
	return max(usual, int32(min(need, maxFetches*int64(usual), maxResponse)), 1)
}

// exactBytes is like fetchBytes, but fetches little beyond the range, because another worker may get the next range. It
// adds a margin for records of uneven size, and for the rest of the record batch in which the range ends.
func (at *place) exactBytes(offsets int64, usual int32) int32 {
	need := min(offsets, maxResponse) * at.density.Load()
	return int32(min(need+need/16+scantBytes, 2*int64(usual), maxResponse))
}

// responsesAhead is how many responses for one range may wait to be decoded.
const responsesAhead = 8

// read decodes the segments of r while another goroutine fetches those that follow.
func (y *replayer) read(ctx context.Context, r batch.Range, dec *decoder, yield func(*batch.Chunk) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer context.AfterFunc(y.e.ctx, func() { cancel(errors.New("the source was closed")) })()
	var failed error
	responses := make(chan []segment, responsesAhead)
	go func() {
		defer close(responses)
		failed = y.gather(ctx, r, responses)
	}()
	defer func() {
		cancel(nil)
		for range responses { // lets gather return
		}
	}()
	for segs := range responses {
		if err := y.decode(r, segs, dec, yield); err != nil {
			return err
		}
	}
	return failed
}

// gather sends the segments of r to out, in order.
func (y *replayer) gather(ctx context.Context, r batch.Range, out chan<- []segment) error {
	client, err := y.connect()
	if err != nil {
		return err
	}
	done, err := y.awaitTurn(ctx, r)
	if err != nil {
		return err
	}
	defer done()
	next := r.Start
	l := y.take(r, next)
	at := y.placeOf(r)
	deadline := y.e.now().Add(y.e.cfg.Timeout) // extended whenever records arrive
	pauses := delay.Doubling(minBackoff, maxBackoff)
	for {
		var segs []segment
		if l != nil && next < r.End && next < l.buf.next {
			segs = l.buf.view(nil, next, r.End)
			next = min(l.buf.next, r.End)
		}
		if next >= r.End {
			if l != nil && l.reaches(next) {
				y.keep(r.Partition, l)
			}
			done()
			out <- segs
			return nil
		}
		if segs != nil {
			out <- segs
			deadline = y.e.now().Add(y.e.cfg.Timeout)
			pauses.Reset()
		}
		if l != nil {
			// An error here recurs when the batch is fetched again, unless the network caused it.
			if more, _ := l.fill(r, y.e.dec); more {
				continue
			}
			l = nil
		}
		if at == nil {
			if at, err = y.locate(ctx, r, next); err == nil {
				y.setPlace(r.Partition, at)
			}
		}
		if at != nil {
			l, err = y.fetch(ctx, client, at, r, next)
		}
		if cause := context.Cause(ctx); cause != nil {
			return cause
		}
		var e *batch.Error
		switch {
		case err == nil && l != nil:
			continue
		case errors.As(err, &e) && e.Kind == batch.Permanent:
			return err
		case unretriable("read", err) != nil:
			return unretriable("read", err).At(r.Partition, next)
		case err != nil:
			at = nil
			y.setPlace(r.Partition, nil)
		}
		// No response, or nothing to read at next although the range continues: the broker may lag.
		if y.e.now().After(deadline) {
			if err == nil {
				err = fmt.Errorf("the broker returns nothing at offset %d for %v", next, y.e.cfg.Timeout)
			}
			return transient("read", fmt.Errorf("topic %s partition %d [%d,%d): %w", r.Topic, r.Number, r.Start, r.End, err)).At(r.Partition, next)
		}
		if err == nil {
			if err := y.checkAvailable(ctx, at, r); err != nil {
				return err
			}
		}
		if err := delay.Sleep(ctx, pauses.NextBackOff()); err != nil {
			return err
		}
	}
}

func (y *replayer) decode(r batch.Range, segs []segment, dec *decoder, yield func(*batch.Chunk) error) error {
	for i := range segs {
		s := &segs[i]
		dec.cut = cut{}
		if err := dec.decode(r.Partition, s, r.Start, r.End, yield); err != nil {
			return err
		}
		if dec.cut.index > 0 {
			y.note(r.Partition, s.base, dec.cut)
		}
	}
	return dec.flush(yield)
}

// locate finds the leader of r's partition, and makes sure that the topic is the one that r was read from.
func (y *replayer) locate(ctx context.Context, r batch.Range, next int64) (*place, error) {
	m, err := y.e.metadata(ctx, []string{r.Topic})
	if err != nil {
		return nil, err
	}
	mt := m[r.Topic]
	if mt == nil {
		return nil, kerr.UnknownTopicOrPartition
	}
	if err := kerr.ErrorForCode(mt.ErrorCode); err != nil {
		return nil, err
	}
	if id := formatID(mt.TopicID); r.Identity != "" && id != "" && id != r.Identity {
		return nil, unreplayable(r, next, "the topic was deleted and recreated, its id was %s and is %s now", r.Identity, id)
	}
	for _, mp := range mt.Partitions {
		if mp.Partition != r.Number {
			continue
		}
		if mp.Leader < 0 {
			return nil, kerr.LeaderNotAvailable
		}
		t := &topic{name: r.Topic}
		t.learn(mt.TopicID)
		return &place{leader: mp.Leader, topic: t}, nil
	}
	return nil, kerr.UnknownTopicOrPartition
}

// fetch fetches the segments at next. It returns nil and no error if the broker has no records there yet.
func (y *replayer) fetch(ctx context.Context, client *kgo.Client, at *place, r batch.Range, next int64) (*leftover, error) {
	size := at.fetchBytes(r.End-next, y.e.cfg.FetchMaxBytes)
	if y.e.role == reading {
		size = at.exactBytes(r.End-next, y.e.cfg.FetchMaxBytes)
	}
	request := func(broker int32, rack string) (*kmsg.FetchResponseTopicPartition, error) {
		req, rt := fetchRequest(y.e.cfg.Isolation, minWait, size), fetchTopic(at.topic)
		rt.Partitions = append(rt.Partitions, fetchPartition(r.Number, next, batch.NoEpoch, size))
		req.Topics = append(req.Topics, rt)
		req.Rack = rack
		resp, err := y.e.exchange(ctx, client, broker, req, minWait)
		if err != nil {
			return nil, fmt.Errorf("broker %d: %w", broker, err)
		}
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				if t.Partitions[i].Partition == r.Number {
					return &t.Partitions[i], nil
				}
			}
		}
		return nil, errors.New("the broker's answer lacks the partition")
	}
	if rp := y.e.fetchInRack(ctx, at, request); rp != nil {
		if l, _ := y.parse(ctx, at, r, next, rp); l != nil { // after an error, the leader's response decides
			return l, nil
		}
	}
	rp, err := request(at.leader, "")
	if err != nil {
		return nil, err
	}
	return y.parse(ctx, at, r, next, rp)
}

func (y *replayer) parse(ctx context.Context, at *place, r batch.Range, next int64, rp *kmsg.FetchResponseTopicPartition) (*leftover, error) {
	err := kerr.ErrorForCode(rp.ErrorCode)
	switch {
	case errors.Is(err, kerr.OffsetOutOfRange):
		if err := y.checkAvailable(ctx, at, r); err != nil {
			return nil, err
		}
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("broker %d: %w", at.leader, err)
	}
	l := &leftover{identity: at.topic.identity(), rest: newFetched(rp, y.e.cfg.Isolation), response: int64(len(rp.RecordBatches))}
	l.buf.reset(next)
	if ok, err := l.fill(r, y.e.dec); !ok {
		return nil, err
	}
	at.density.Store(density(rp.RecordBatches))
	return l, nil
}

// density returns the bytes per offset of the whole record batches in a response. A broker may cut the last one off.
func density(in []byte) int64 {
	var bytes, first, last int64
	for len(in) >= batchOverhead {
		size := int64(binary.BigEndian.Uint32(in[atLength:])) + atEpoch
		if size > int64(len(in)) {
			break
		}
		last = int64(binary.BigEndian.Uint64(in))
		if bytes == 0 {
			first = last
		}
		if in[atMagic] == 2 {
			last += int64(binary.BigEndian.Uint32(in[atLastDelta:]))
		}
		in, bytes = in[size:], bytes+size
	}
	return bytes/max(last-first+1, 1) + 1
}

// checkAvailable returns an error if the log doesn't hold the whole of r any more.
func (y *replayer) checkAvailable(ctx context.Context, at *place, r batch.Range) error {
	q := []query{{id: r.Partition, epoch: batch.NoEpoch, ts: tsEarliest}}
	start, err := y.e.oneOffset(ctx, at.leader, q)
	if err != nil {
		return err
	}
	q[0].ts = tsLatest
	end, err := y.e.oneOffset(ctx, at.leader, q)
	if err != nil {
		return err
	}
	switch {
	case start > r.Start:
		gone := min(start, r.End)
		return unreplayable(r, r.Start, "wanted [%d,%d), available [%d,%d): [%d,%d) gone", r.Start, r.End, start, end, r.Start, gone)
	case end < r.End:
		return unreplayable(r, r.Start, "wanted [%d,%d), available [%d,%d): the log was truncated", r.Start, r.End, start, end)
	}
	return nil
}

// oneOffset is listOffsets for a single query.
func (e *Emitter) oneOffset(ctx context.Context, leader int32, q []query) (int64, error) {
	as, err := e.listOffsets(ctx, leader, ReadUncommitted, q)
	if err != nil {
		return 0, fmt.Errorf("broker %d: %w", leader, err)
	}
	return as[0].offset, as[0].err
}
