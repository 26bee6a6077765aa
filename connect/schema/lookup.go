package schema

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// ErrUnknown reports that the registry has no schema with an ID.
var ErrUnknown = schemacodec.ErrUnknown

// AskTimeout bounds the time to fetch a schema with all that it refers to.
const AskTimeout = 30 * time.Second

func errUnknown(id schemaid.ID) error { return fmt.Errorf("schema %s: %w", id, ErrUnknown) }

// lookups implements schemacodec.Lookups.
type lookups struct{ *Registry }

func (r lookups) AvroOf(ctx context.Context, tag []byte) (*schemacodec.AvroSchema, error) {
	id, _ := schemaid.ParseTag(tag)
	return r.avroByID(ctx, id)
}

func (r lookups) MessageOf(ctx context.Context, tag []byte) (*schemacodec.ProtoMessage, error) {
	id, index := schemaid.ParseTag(tag)
	file, err := r.protoByID(ctx, id)
	if err != nil {
		return nil, err
	}
	m, err := file.At(index)
	if err != nil {
		return nil, fmt.Errorf("schema %s: %w", id, err)
	}
	return m, nil
}

func (r lookups) Expect(ctx context.Context, tag []byte, want *schemacodec.ProtoMessage) (lasts bool, err error) {
	m, err := r.MessageOf(ctx, tag)
	_, index := schemaid.ParseTag(tag)
	switch {
	case errors.Is(err, ErrUnknown) && slices.Equal(index, want.Index()):
		return false, nil
	case err != nil || m.Is(want):
		return schemacodec.Lasts(err), err
	}
	return true, batch.WithRemedy(fmt.Errorf("the record is a %s, not a %s", m.Name(), want.Name()),
		"skip bad records if the topic has several message types, or decode by the registry alone to read them all")
}

func (r *Registry) avroByID(ctx context.Context, id schemaid.ID) (*schemacodec.AvroSchema, error) {
	e := r.lookUp(ctx, id, sr.TypeAvro, "Avro")
	return e.avro, e.err
}

func (r *Registry) protoByID(ctx context.Context, id schemaid.ID) (*schemacodec.ProtoFile, error) {
	e := r.lookUp(ctx, id, sr.TypeProtobuf, "Protobuf")
	return e.proto, e.err
}

// entry is the parsed schema of an ID, or the reason that there is none.
type entry struct {
	typ   sr.SchemaType
	avro  *schemacodec.AvroSchema
	proto *schemacodec.ProtoFile
	err   error

	origin origin
}

// schemaKey is what a registry needs to find a schema. A GUID needs no subject.
type schemaKey struct {
	subject string
	id      schemaid.ID
	pinned  bool // the subject is that of an earlier lookup's origin
}

// lookUp returns the entry of an ID, which must be of the given type. ctx may carry a schemaid.Request.
func (r *Registry) lookUp(ctx context.Context, id schemaid.ID, typ sr.SchemaType, format string) entry {
	request := schemaid.RequestOf(ctx)
	impossible := id.Number < 0 || id.Number > math.MaxInt32 // a registry would refuse the request as malformed
	if impossible || request.IsUnknown(id) {
		return entry{err: errUnknown(id)}
	}
	key := schemaKey{id: id}
	key.subject, key.pinned = request.Pinned(id)
	if !key.pinned && !id.ByGUID {
		key.subject = request.Subject()
	}
	e := r.await(ctx, key, !request.Hurried)
	if e.origin.pinned {
		if request.WasKnown() && isQualified(e.origin.subject) {
			return entry{err: errContextAppeared(id, e.origin.subject)}
		}
		request.Pin(id, e.origin.subject)
	}
	switch unknown := errors.Is(e.err, ErrUnknown); {
	case unknown && request.WasKnown():
		e.err = batch.NewError(batch.Permanent, batch.CodeUnreplayable, "schema registry",
			fmt.Errorf("%w, although %w", e.err, schemaid.ErrWasKnown),
			"check the registry's URL, or import the schema again under its ID")
	case unknown:
		request.NoteUnknown(id)
	case schemacodec.Lasts(e.err) && e.typ != typ:
		return entry{err: fmt.Errorf("schema %s is of type %s, not %s", id, e.typ, format)}
	}
	return e
}

// The pauses between the requests for an ID for which a record waits.
const firstPause, longestPause = 50 * time.Millisecond, time.Second

// await returns the entry of an ID. If waits is set, it gives a registry that lags the time to learn the ID.
func (r *Registry) await(ctx context.Context, key schemaKey, waits bool) entry {
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		e, timeLeft := r.attempt(ctx, key, waits)
		if timeLeft == 0 {
			return e
		}
		select {
		case <-time.After(min(pause, timeLeft)):
		case <-ctx.Done():
			return entry{err: r.failure("schema "+key.id.String(), ctx.Err())}
		}
	}
}

// attempt returns the entry of an ID from the cache or from the registry. timeLeft is 0 unless the ID is unknown or
// its schema is doubtful, and the caller should retry.
func (r *Registry) attempt(ctx context.Context, key schemaKey, waits bool) (e entry, timeLeft time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if known, ok := r.schemas[key]; ok {
		return known, 0
	}
	if !r.lag.isDue(key, waits, time.Now()) {
		return entry{err: errUnknown(key.id)}, 0
	}
	e = r.fetch(ctx, key)
	if e.origin.doubtful {
		timeLeft = r.lag.doubtLeft(key, time.Now())
	}
	if timeLeft > 0 {
		r.turnToNextURL()
		if !waits {
			return e, 0
		}
		return e, timeLeft
	}
	if schemacodec.Lasts(e.err) {
		r.schemas[key] = e
		r.lag.found(key)
	}
	if !errors.Is(e.err, ErrUnknown) {
		return e, 0
	}
	r.lag.missed(key, time.Now())
	if waits {
		timeLeft = r.lag.timeLeft(key, time.Now())
	}
	if timeLeft > 0 {
		r.turnToNextURL() // another replica may have it
	}
	return e, timeLeft
}
