package schemaid

import (
	"cmp"
	"context"

	"github.com/tridentd/tridentd/batch"
)

// maxCachedSubjects bounds a Cache whose source matches many topics.
const maxCachedSubjects = 1024

// Cache holds what a decoder has derived from each schema. An ID can mean another schema for each topic, and for its
// keys. The zero value is ready for use, by one goroutine.
type Cache[T any] struct {
	lookups   *Lookups // nil until SetLookups
	subject   subject
	byTag     map[string]cached[T] // those of subject
	bySubject map[subject]map[string]cached[T]
}

type cached[T any] struct {
	value T
	pin   pin
}

// pin is the result of Request.Pinned.
type pin struct {
	subject string
	isSet   bool
}

type subject struct {
	topic string
	ofKey bool
}

// SetLookups implements Decoder.
func (c *Cache[T]) SetLookups(l *Lookups) { c.lookups = l }

// Get returns the value for a record, whose tag Split has returned. If there is none yet, it calls load, which passes
// ctx to the registry and reports whether its result can be kept.
func (c *Cache[T]) Get(r *batch.Record, tag []byte, load func(ctx context.Context, tag []byte) (_ T, lasts bool)) T {
	request := Request{Lookups: c.lookups, OfKey: isKey(r)}
	if c.lookups == nil {
		request.Lookups = &noLookups
	} else if !request.OfKey {
		c.lookups.hasValues = true
	}
	if s := (subject{request.Topic, request.OfKey}); s != c.subject || c.byTag == nil {
		c.turnTo(s)
	}
	kept, ok := c.byTag[string(tag)]
	if ok && !request.hasUnknown(tag) && request.adopt(tag, kept.pin) { // another range may have found the schema
		return kept.value
	}
	ctx := context.Background()
	if c.lookups != nil {
		ctx = request.NewContext(cmp.Or(request.Context, ctx))
	}
	v, lasts := load(ctx, tag)
	if lasts {
		c.byTag[string(tag)] = cached[T]{value: v, pin: request.pinOf(tag)}
	}
	return v
}

// noLookups stands in for those of a decoder that is used outside of a task. It is never modified.
var noLookups Lookups

func (c *Cache[T]) turnTo(s subject) {
	if c.bySubject == nil || len(c.bySubject) > maxCachedSubjects {
		c.bySubject = map[subject]map[string]cached[T]{}
	}
	if c.bySubject[s] == nil {
		c.bySubject[s] = map[string]cached[T]{}
	}
	c.subject = s
	c.byTag = c.bySubject[s]
}

// hasUnknown is IsUnknown for the ID in a tag.
func (r Request) hasUnknown(tag []byte) bool {
	if len(r.unknown) == 0 {
		return false
	}
	id, _, _ := Cut(tag)
	return r.IsUnknown(id)
}

// pinOf is Pinned for the ID in a tag.
func (r Request) pinOf(tag []byte) (p pin) {
	if len(r.pinned) == 0 {
		return p
	}
	id, _, _ := Cut(tag)
	p.subject, p.isSet = r.Pinned(id)
	return p
}

// adopt reports whether the range can use a schema that was found with a pin, and records the pin if the range lacks
// it. A replay cannot take the pin of another range.
func (r Request) adopt(tag []byte, p pin) bool {
	own := r.pinOf(tag)
	if own == p {
		return true
	}
	if own.isSet || r.WasKnown() || r.Lookups == &noLookups {
		return false
	}
	id, _, _ := Cut(tag)
	r.Pin(id, p.subject)
	return true
}
