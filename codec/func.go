package codec

import (
	"bytes"
	"errors"

	"github.com/tridentd/tridentd/batch"
)

// Func returns a decoder that calls f with each record: its key, value, timestamp, headers and offset. The record is a
// copy, so the result may refer to it. Its value is nil for a tombstone, and its timestamp is 0 if the source has none.
//
// f must depend only on its argument. An error or a panic makes the record a bad record. The engine cannot see that f
// has changed, so give the source's stream a new Version when its results change.
func Func[T any](f func(r batch.Record) (T, error)) Decoder[T] {
	d := plain[T]{name: "function", f: func(r *batch.Record, into *T) (err error) {
		*into, err = f(cloneRecord(r))
		return err
	}}
	if f == nil {
		d.err = errNoFunction
	}
	return d
}

var errNoFunction = errors.New("codec.Func: the function is nil")

func cloneRecord(r *batch.Record) batch.Record {
	c := *r
	c.Key = bytes.Clone(r.Key)
	c.Value = bytes.Clone(r.Value)
	c.Headers = batch.CloneHeaders(r.Headers)
	return c
}
