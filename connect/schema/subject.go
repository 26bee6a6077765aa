package schema

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// Subject is a writer schema under a name in a registry. Its ID is the prefix of each record.
//
// A pipeline's digests do not cover the ID: a rebuilt registry may assign a different one, and a recomputed batch must
// still count as the same batch.
type Subject struct {
	registry *Registry
	name     string
	schema   sr.Schema
	index    []int // Protobuf: the message's index in the schema
	register bool
	suffix   string // follows a topic's name in its subject; empty if all topics share this subject

	mu     sync.Mutex
	head   []byte          // nil: not known yet
	topics map[string]bool // those for which RegisterFor has succeeded
}

// AvroSubject returns the subject with the given name for the schema in text. If register is true, a missing schema is
// added to the subject. Otherwise it must already be registered.
func (r *Registry) AvroSubject(name, text string, register bool) *Subject {
	return &Subject{registry: r, name: name, schema: sr.Schema{Schema: text, Type: sr.TypeAvro}, register: register}
}

// ProtoSubject is like AvroSubject for a .proto file. index is the message's index in the file.
func (r *Registry) ProtoSubject(name, text string, index []int, register bool) *Subject {
	return &Subject{registry: r, name: name, schema: sr.Schema{Schema: text, Type: sr.TypeProtobuf}, index: index, register: register}
}

// Head returns the prefix of each record. The first call queries the registry and registers the schema. The registry's
// answer is then cached.
func (s *Subject) Head(ctx context.Context) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.head != nil {
		return s.head, nil
	}
	id, err := s.id(ctx, s.register)
	if err != nil {
		return nil, err
	}
	s.head = AppendID(nil, id)
	if s.schema.Type == sr.TypeProtobuf {
		s.head = AppendIndex(s.head, s.index)
	}
	return s.head, nil
}

// PerTopic says that each topic has its own subject, whose name is the topic's followed by suffix, such as "-value". It
// must be called before s is used, and returns s.
func (s *Subject) PerTopic(suffix string) *Subject {
	s.suffix = suffix
	return s
}

// RegisterFor registers the schema under the subject of another topic, where Kafka Connect looks for it. Records keep
// the ID that Head returns. It does nothing unless s registers its schema, and PerTopic has been called.
func (s *Subject) RegisterFor(ctx context.Context, topic string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.register || s.suffix == "" || s.topics[topic] {
		return nil
	}
	other := &Subject{registry: s.registry, name: topic + s.suffix, schema: s.schema}
	if _, err := other.id(ctx, true); err != nil {
		return err
	}
	if s.topics == nil {
		s.topics = map[string]bool{}
	}
	s.topics[topic] = true
	return nil
}

func (s *Subject) op() string { return "subject " + s.name }

func (s *Subject) id(ctx context.Context, register bool) (id int, _ error) {
	s.registry.mu.Lock()
	defer s.registry.mu.Unlock()
	if register {
		if err := s.checkScales(ctx); err != nil {
			return 0, err
		}
	}
	err := s.registry.call(ctx, func(c *sr.Client) (err error) {
		if register {
			id, err = c.RegisterSchema(ctx, s.name, s.schema, -1, -1)
			return err
		}
		found, err := c.LookupSchema(ctx, s.name, s.schema)
		id = found.ID
		return err
	})
	if err != nil {
		return 0, s.failure(err)
	}
	return id, nil
}

func (s *Subject) refusal(cause error, remedy string) *batch.Error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "schema registry: "+s.op(), cause, remedy)
}

func (s *Subject) incompatible(reason error) error {
	return s.refusal(fmt.Errorf("the sink's schema is incompatible with the registered versions: %w", reason),
		"make it compatible, as by giving each new field a default, or write to another subject")
}

// failure classifies an error from looking up or registering the writer schema, and adds a remedy.
func (s *Subject) failure(err error) error {
	e, ok := errors.AsType[*sr.ResponseError](err)
	switch {
	case ok && (e.ErrorCode == sr.ErrSubjectNotFound.Code || e.ErrorCode == sr.ErrSchemaNotFound.Code):
		return phrase.Advise(s.refusal(fmt.Errorf("it doesn't hold the schema of the sink: %w", err), ""),
			phrase.Of("register the schema, name the subject that holds it, or let the sink do it: %s%s",
				phrase.Option("register", "true").InGo("schema.Format.Register"), s.keyHint()))
	case ok && e.StatusCode == http.StatusConflict:
		return s.incompatible(err)
	case ok && e.StatusCode == http.StatusUnprocessableEntity:
		return s.refusal(fmt.Errorf("the registry rejects the sink's schema: %w", err),
			"fix the problem that the registry reports")
	}
	return s.registry.failure(s.op(), err)
}

// keyHint names the option that registers a key's schema in SQL, where register alone applies to the value.
func (s *Subject) keyHint() phrase.Phrase {
	format := strings.ToLower(s.schema.Type.String())
	return phrase.ByLanguage{SQL: `, or for a key "encode_key.` + format + `.register" = 'true'`}
}
