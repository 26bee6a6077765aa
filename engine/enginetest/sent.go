package enginetest

import (
	"reflect"

	"github.com/tridentd/tridentd/batch"
)

// Sent returns the values that the batches up to r.Txid() would send to a sink, in order. T is the type of the stream
// that is passed to [engine.To]. For [engine.UpsertTo], it is [engine.Change] of the row type.
//
// The values are those that the target was given to encode, so Sent works with every format. To check the encoding, or
// the sink of a pipeline in SQL or YAML, use [Result.Output].
func Sent[T any](r *Result, name string) []T {
	r.t.Helper()
	r.requireSink(name)
	var all []T
	for _, e := range r.Entries {
		all = append(all, SentIn[T](r, name, e.Txid)...)
	}
	return all
}

// SentIn is like [Sent] for the single batch txid. It has a value for each record of [Result.Output].
func SentIn[T any](r *Result, name string, txid batch.Txid) []T {
	r.t.Helper()
	values, ok := r.sent.Values(name, txid, r.Output(name, txid))
	if !ok {
		r.t.Fatalf("sink %s is not written by engine.To or engine.UpsertTo; read its records with Result.Output", name)
	}
	var all []T
	for _, v := range values {
		typed, ok := v.(T)
		if !ok && v != nil { // nil is a value of an interface type
			r.t.Fatalf("the values of sink %s have the type %T, not %s", name, v, reflect.TypeFor[T]())
		}
		all = append(all, typed)
	}
	return all
}
