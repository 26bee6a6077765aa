package run

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/posting"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
)

// minBodyMemory is the least that the bodies of all running posts may take together.
const minBodyMemory = 32 << 20

var errNotRunning = batch.NewError(batch.Transient, batch.CodeUnavailable, "post",
	errors.New("this process does not run the batches at present, so it has taken no record"), "post to the leader, once it is ready")

// Post stores the records of a request, and returns once they are durable. It waits while the run starts or reloads.
func (s *Supervisor) Post(ctx context.Context, r posting.Request) (posting.Receipt, error) {
	source, err := postedSource(s.Plan(), r)
	if err != nil {
		return posting.Receipt{}, err
	}
	body := postedBody{from: r.Body, limit: source.Posted.MaxRequest, total: &s.postedBytes}
	defer body.release()
	content, err := body.readAll(r.Length)
	if err != nil {
		return posting.Receipt{}, err
	}
	for {
		st, err := s.freshness.running(ctx)
		if err != nil {
			return posting.Receipt{}, errNotRunning
		}
		if source, err = postedSource(st.plan, r); err != nil {
			return posting.Receipt{}, err
		}
		receipt, err := st.exec.Posts(source.ID).Post(ctx, content, r.Key)
		if !errors.Is(err, inbox.ErrPostsClosed) {
			return receipt, err
		}
		if delay.Sleep(ctx, stalledPoll) != nil {
			return posting.Receipt{}, errNotRunning
		}
	}
}

// postedSource returns the source that takes a request.
func postedSource(p *plan.Plan, r posting.Request) (*plan.Source, error) {
	i := slices.IndexFunc(p.Sources, func(s *plan.Source) bool {
		return s.Posted != nil && (s.ID == r.Source || p.InSQL && s.ID == relname.Canonical(r.Source))
	})
	if i < 0 {
		return nil, posting.Refuse(posting.NoSource, fmt.Errorf("the pipeline has no source %q that takes posts", r.Source),
			"correct the name, or declare the source with the connector http")
	}
	source := p.Sources[i]
	const remedy = "send that format, or declare another source for this one"
	switch isCSV := source.Framing == emitter.CSV; {
	case isCSV && r.Format == posting.JSON:
		return nil, posting.Refuse(posting.OtherFormat, fmt.Errorf("the body is JSON, but %s takes CSV", source.ID), remedy)
	case !isCSV && r.Format == posting.CSV:
		return nil, posting.Refuse(posting.OtherFormat, fmt.Errorf("the body is CSV, but %s takes JSON", source.ID), remedy)
	}
	return source, nil
}

// postedBody reads a body within its own limit, and within the memory for all bodies.
type postedBody struct {
	from    io.Reader
	limit   int64
	total   *atomic.Int64 // the bytes of all bodies
	read    int64
	charged int64 // its share of total
}

// readAll returns the body, whose length is known if it is positive.
func (b *postedBody) readAll(length int64) ([]byte, error) {
	const maxPreallocated = 256 << 10 // the rest is allocated as it arrives
	if length > b.limit {
		return nil, b.tooLarge()
	}
	preallocated := min(max(length, 0), maxPreallocated)
	if err := b.charge(preallocated); err != nil {
		return nil, err
	}
	content := bytes.NewBuffer(make([]byte, 0, preallocated+bytes.MinRead))
	_, err := content.ReadFrom(b)
	if _, isRefusal := errors.AsType[*posting.Refusal](err); err != nil && !isRefusal {
		err = posting.Refuse(posting.Malformed, fmt.Errorf("the body cannot be read after %d bytes: %w", b.read, err),
			"send the whole body within a minute, compressed as its header Content-Encoding says")
	}
	return content.Bytes(), err
}

func (b *postedBody) Read(p []byte) (int, error) {
	n, err := b.from.Read(p)
	b.read += int64(n)
	if b.read > b.limit {
		return n, b.tooLarge()
	}
	return n, cmp.Or(b.charge(b.read), err)
}

// charge raises the body's share of the memory to a size, and fails if all bodies together then have too much.
func (b *postedBody) charge(size int64) error {
	added := max(size-b.charged, 0)
	b.charged += added
	if total := b.total.Add(added); added > 0 && total > max(minBodyMemory, 2*b.limit) {
		return posting.Refuse(posting.Busy, errors.New("too many large requests are being read"), "retry in a moment")
	}
	return nil
}

func (b *postedBody) tooLarge() error {
	return posting.Refuse(posting.TooLarge, fmt.Errorf("the body has more than %d bytes", b.limit),
		"send fewer records in a request, or raise the source's max_request")
}

func (b *postedBody) release() { b.total.Add(-b.charged) }
