package decl

import (
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// Record holds the expressions that compute the parts of a Kafka record other than its key and value.
type Record struct {
	Topic, Timestamp, Tombstone *Expr // nil if not set
	Headers                     []Expr
}

// kafkaRecord reads the settings of a Kafka sink that are expressions over its rows.
func (b *reader) kafkaRecord(s *Sink) {
	optional := func(name string) *Expr {
		if n := s.Settings.Get(name); n != nil {
			return &b.AppendExpr(nil, name, n)[0]
		}
		return nil
	}
	d := &s.Record
	d.Topic = optional("topic_by")
	d.Timestamp = optional("timestamp")
	d.Tombstone = optional("delete_if")
	if headers := s.Settings.Get("headers"); headers != nil {
		for _, name := range headers.Keys {
			if n := headers.Get(name); n != nil {
				d.Headers = b.AppendExpr(d.Headers, name, n)
			}
		}
	}
	if d.Tombstone != nil && !s.Settings.Has("key") {
		b.Advise(d.Tombstone.Node.At, phrase.Option("key", "id"),
			"sink %s: delete_if needs a key, because a tombstone deletes by key", s.Name)
	}
}

// Exprs lists the expressions. Those that are not set are nil.
func (d *Record) Exprs() []*Expr {
	all := []*Expr{d.Topic, d.Timestamp, d.Tombstone}
	for i := range d.Headers {
		all = append(all, &d.Headers[i])
	}
	return all
}

// IsBytea reports whether an expression of a sink in SQL is just a column of the type bytea.
func (s *Sink) IsBytea(x Expr) bool {
	column, isColumn := x.Parsed.Name()
	return isColumn && s.SQLTypes[column] == sqlfunc.Bytea
}

// recordText returns the plan text of the settings in s.Record that are set.
func (s *Sink) recordText() (parts []string) {
	d := &s.Record
	for _, x := range []*Expr{d.Topic, d.Timestamp, d.Tombstone} {
		if x != nil {
			parts = append(parts, x.Name+" "+x.Parsed.String())
		}
	}
	for _, h := range d.Headers {
		text := "header " + h.Name + " = " + h.Parsed.String()
		if s.IsBytea(h) {
			text += " as bytes"
		}
		parts = append(parts, text)
	}
	return parts
}
