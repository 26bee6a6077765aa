package purity

import (
	"reflect"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/probe"
)

// origins finds the source record of a value by its content. That also works where the engine has no current record,
// such as in an updater or after a join. Of several records that lead to equal values, it knows the first.
type origins struct {
	mu      sync.Mutex
	records map[uint64]probe.Record
}

// maxEntries limits the maps of an observer.
const maxEntries = 1 << 20

// contentOf returns a digest that stays the same when the value is sent to another task.
func contentOf(v reflect.Value) uint64 {
	for v.Kind() == reflect.Pointer && !v.IsNil() {
		v = v.Elem()
	}
	var s snapshot
	s.add("", v)
	return xxhash.Sum64String(v.Type().String() + s.text())
}

func (o *origins) note(v reflect.Value, from probe.Record) {
	content := contentOf(v)
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.records == nil {
		o.records = map[uint64]probe.Record{}
	}
	if _, known := o.records[content]; !known && len(o.records) < maxEntries {
		o.records[content] = from
	}
}

// of returns the record of the first argument that has one, or nil. A list has the record of its first element.
func (o *origins) of(c *call) *probe.Record {
	for _, v := range c.values {
		if r := o.find(v); r != nil {
			return r
		}
		if v.Kind() == reflect.Slice && v.Len() > 0 {
			if r := o.find(v.Index(0)); r != nil {
				return r
			}
		}
	}
	return nil
}

func (o *origins) find(v reflect.Value) *probe.Record {
	content := contentOf(v)
	o.mu.Lock()
	defer o.mu.Unlock()
	if r, ok := o.records[content]; ok {
		return &r
	}
	return nil
}

// passOn gives the results of a call the record of its input.
func (o *origins) passOn(c *call, from probe.Record) {
	for _, v := range c.emitted {
		o.note(v, from)
	}
	for _, v := range c.results {
		switch v.Kind() {
		case reflect.Struct, reflect.Pointer, reflect.String, reflect.Map:
			o.note(v, from)
		case reflect.Slice:
			o.note(v, from)
			for i := range min(v.Len(), maxLeaves) {
				o.note(v.Index(i), from)
			}
		default: // a number would match unrelated values
		}
	}
}
