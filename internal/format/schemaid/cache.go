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
	byTag     map[string]T // those of subject
	bySubject map[subject]map[string]T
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
	v, ok := c.byTag[string(tag)]
	if ok && !request.hasUnknown(tag) { // another range may have found the schema
		return v
	}
	ctx := context.Background()
	if c.lookups != nil {
		ctx = request.NewContext(cmp.Or(request.Context, ctx))
	}
	v, lasts := load(ctx, tag)
	if lasts {
		c.byTag[string(tag)] = v
	}
	return v
}

// noLookups stands in for those of a decoder that is used outside of a task. It is never modified.
var noLookups Lookups

func (c *Cache[T]) turnTo(s subject) {
	if c.bySubject == nil || len(c.bySubject) > maxCachedSubjects {
		c.bySubject = map[subject]map[string]T{}
	}
	if c.bySubject[s] == nil {
		c.bySubject[s] = map[string]T{}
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
