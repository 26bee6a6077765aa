package schema

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// fetch requests and parses a schema with all that it refers to. The caller holds r.mu.
func (r *Registry) fetch(ctx context.Context, key schemaKey) (e entry) {
	ctx, cancel := context.WithTimeout(ctx, AskTimeout)
	defer cancel()
	id := key.id
	found, from, err := r.locate(ctx, key)
	switch {
	case notFound(err):
		return entry{err: errUnknown(id)}
	case id.ByGUID && statusOf(err) == http.StatusNotFound && r.ping(ctx) == nil: // the registry has no GUIDs
		return entry{err: errUnknown(id)}
	case err != nil:
		return entry{err: r.failure("schema "+id.String(), err), origin: origin{doubtful: from.doubtful}}
	}
	refs := references{registry: r, id: id, texts: map[string]string{}}
	e.typ = found.Type
	e.origin = from
	if e.err = refs.follow(ctx, found, 0); e.err != nil {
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

// request returns the registry's answer for an ID. subject may be empty.
func (r *Registry) request(ctx context.Context, id schemaid.ID, subject string) (found sr.SubjectSchema, err error) {
	path := "/schemas/ids/" + strconv.Itoa(id.Number)
	if id.ByGUID {
		path = "/schemas/guids/" + id.String()
	}
	err = r.call(ctx, func(c *sr.Client) error {
		found = sr.SubjectSchema{}
		return c.Do(sr.WithParams(ctx, sr.Subject(subject)), http.MethodGet, path, nil, &found)
	})
	return found, err
}

// statusOf returns the HTTP status of a registry's refusal, or 0 for any other error.
func statusOf(err error) int {
	if e, ok := errors.AsType[*sr.ResponseError](err); ok {
		return e.StatusCode
	}
	return 0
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
	id       schemaid.ID       // of that schema
	texts    map[string]string // by the names that they are referred to by
	ordered  []string          // each after those that it refers to
}

func (c *references) follow(ctx context.Context, from sr.SubjectSchema, depth int) error {
	const deepest = 32
	if depth > deepest {
		return fmt.Errorf("schema %s: references are nested more than %d deep", c.id, deepest)
	}
	for _, ref := range from.References {
		if _, ok := c.texts[ref.Name]; ok {
			continue
		}
		to, err := c.request(ctx, inContextOf(from.Subject, ref.Subject), ref.Version)
		if err != nil {
			return err
		}
		if err := c.follow(ctx, to, depth+1); err != nil {
			return err
		}
		c.texts[ref.Name] = to.Schema.Schema
		c.ordered = append(c.ordered, to.Schema.Schema)
	}
	return nil
}

// request returns a version of a subject. It includes soft-deleted ones, because old records may still refer to them.
func (c *references) request(ctx context.Context, subject string, version int) (found sr.SubjectSchema, _ error) {
	err := c.registry.call(ctx, func(client *sr.Client) (err error) {
		found, err = client.SchemaByVersion(sr.WithParams(ctx, sr.ShowDeleted), subject, version)
		return err
	})
	op := fmt.Sprintf("schema %s refers to version %d of %s", c.id, version, subject)
	switch {
	case statusOf(err) == http.StatusNotFound:
		return found, batch.NewError(batch.Permanent, batch.CodeConfiguration, "schema registry: "+op, err,
			"restore that version in the registry")
	case err != nil:
		return found, c.registry.failure(op, err)
	}
	return found, nil
}
