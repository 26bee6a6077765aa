package schema

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// ErrUnknown reports that the registry has no schema with an ID.
var ErrUnknown = errors.New("the registry doesn't know the schema")

const (
	// AskTimeout bounds the time to fetch a schema with all that it refers to.
	AskTimeout = 30 * time.Second

	// unknownFor is how long an unknown ID is not requested again. It may be registered or replicated later.
	unknownFor = 10 * time.Second
	// maxUnknown bounds the number of unknown IDs that are remembered.
	maxUnknown = 4096
)

// Lasts reports whether the result of a schema lookup can be cached indefinitely. err is the lookup's error, and may be
// nil.
func Lasts(err error) bool {
	_, failed := errors.AsType[*batch.Error](err)
	return !failed && !errors.Is(err, ErrUnknown)
}

// Avro returns the Avro schema with an ID. An error that is not a *batch.Error makes the record a bad record. It is for
// this module's own use.
func (r *Registry) Avro(ctx context.Context, id int) (*schemacodec.AvroSchema, error) {
	return r.avroByID(ctx, schemaid.ID{Number: id})
}

// Proto is like Avro for a .proto file. It is for this module's own use.
func (r *Registry) Proto(ctx context.Context, id int) (*schemacodec.ProtoFile, error) {
	return r.protoByID(ctx, schemaid.ID{Number: id})
}

// AvroOf is like Avro for the tag of a record: its schema ID as it is encoded in the prefix or the header. It is for
// this module's own use.
func (r *Registry) AvroOf(ctx context.Context, tag []byte) (*schemacodec.AvroSchema, error) {
	id, _ := schemaid.ParseTag(tag)
	return r.avroByID(ctx, id)
}

// MessageOf returns the Protobuf message to decode a record as. tag is the record's encoded schema ID and message
// index. It is for this module's own use.
func (r *Registry) MessageOf(ctx context.Context, tag []byte) (*schemacodec.ProtoMessage, error) {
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

// Expect returns an error if the records with a tag are not a version of the Protobuf message want. The encoding does
// not reveal that: a Refund decodes as an Order. lasts reports whether the result can be kept indefinitely.
//
// If the registry does not know the ID, Expect compares only the message index, so that records stay readable after
// their schema is deleted. That result must not be cached, because the registry may only be lagging.
//
// Expect is for this module's own use.
func (r *Registry) Expect(ctx context.Context, tag []byte, want *schemacodec.ProtoMessage) (lasts bool, err error) {
	m, err := r.MessageOf(ctx, tag)
	_, index := schemaid.ParseTag(tag)
	switch {
	case errors.Is(err, ErrUnknown) && slices.Equal(index, want.Index()):
		return false, nil
	case err != nil || m.Is(want):
		return Lasts(err), err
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
}

// lookUp returns the entry of an ID, which must be of the given type. It fetches the schema if necessary.
func (r *Registry) lookUp(ctx context.Context, id schemaid.ID, typ sr.SchemaType, format string) entry {
	r.mu.Lock()
	defer r.mu.Unlock()
	e, ok := r.schemas[id]
	if !ok {
		if time.Now().Before(r.unknown[id]) {
			return entry{err: fmt.Errorf("schema %s: %w", id, ErrUnknown)}
		}
		ctx, cancel := context.WithTimeout(ctx, AskTimeout)
		defer cancel()
		e = r.fetch(ctx, id)
		if errors.Is(e.err, ErrUnknown) {
			if len(r.unknown) >= maxUnknown {
				clear(r.unknown)
			}
			r.unknown[id] = time.Now().Add(unknownFor)
		}
		if !Lasts(e.err) {
			return e
		}
		r.schemas[id] = e
	}
	if e.typ != typ {
		return entry{err: fmt.Errorf("schema %s is of type %s, not %s", id, e.typ, format)}
	}
	return e
}

func (r *Registry) fetch(ctx context.Context, id schemaid.ID) (e entry) {
	client, err := r.connected()
	if err != nil {
		return entry{err: err}
	}
	var found sr.SubjectSchema
	if id.ByGUID {
		found, err = client.SchemaByGUID(ctx, id.String())
	} else {
		found.Schema, err = client.SchemaByID(ctx, id.Number)
	}
	switch {
	case notFound(err):
		return entry{err: fmt.Errorf("schema %s: %w", id, ErrUnknown)}
	case err != nil:
		return entry{err: r.failure("schema "+id.String(), err)}
	}
	refs := references{registry: r, client: client, texts: map[string]string{}}
	e.typ = found.Type
	if e.err = refs.follow(ctx, id, found.References, 0); e.err != nil {
		return e
	}
	switch e.typ {
	case sr.TypeAvro:
		e.avro, err = schemacodec.ParseAvroWriter(found.Schema.Schema, refs.ordered...)
	case sr.TypeProtobuf:
		const root = "registry.proto"
		refs.texts[root] = found.Schema.Schema
		e.proto, err = schemacodec.ParseProtoText(root, refs.texts)
	default:
	}
	if err != nil {
		e.err = fmt.Errorf("schema %s: %w", id, err)
	}
	return e
}

// notFound reports whether a registry has answered that it lacks a schema. Any other 404 means a wrong URL.
func notFound(err error) bool {
	e, ok := errors.AsType[*sr.ResponseError](err)
	return ok && e.StatusCode == http.StatusNotFound &&
		(e.ErrorCode == sr.ErrSchemaNotFound.Code || e.ErrorCode == sr.ErrSubjectNotFound.Code)
}

// references collects the schemas that one schema refers to.
type references struct {
	registry *Registry
	client   *sr.Client
	texts    map[string]string // by the names that they are referred to by
	ordered  []string          // each after those that it refers to
}

func (c *references) follow(ctx context.Context, id schemaid.ID, refs []sr.SchemaReference, depth int) error {
	const deepest = 32
	if depth > deepest {
		return fmt.Errorf("schema %s: references are nested more than %d deep", id, deepest)
	}
	for _, ref := range refs {
		if _, ok := c.texts[ref.Name]; ok {
			continue
		}
		// Include soft-deleted schemas, because old records may still refer to them.
		sub, err := c.client.SchemaByVersion(sr.WithParams(ctx, sr.ShowDeleted), ref.Subject, ref.Version)
		if err != nil {
			op := fmt.Sprintf("schema %s refers to version %d of %s", id, ref.Version, ref.Subject)
			if e, ok := errors.AsType[*sr.ResponseError](err); ok && e.StatusCode == http.StatusNotFound {
				return batch.NewError(batch.Permanent, batch.CodeConfiguration, "schema registry: "+op, err,
					"restore that version in the registry")
			}
			return c.registry.failure(op, err)
		}
		if err := c.follow(ctx, id, sub.References, depth+1); err != nil {
			return err
		}
		c.texts[ref.Name] = sub.Schema.Schema
		c.ordered = append(c.ordered, sub.Schema.Schema)
	}
	return nil
}
