package kafka_test

import (
	"reflect"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/sink"
)

type serdeOf[T any] interface {
	codec.Decoder[T]
	codec.Encoder[T]
	kafka.KeyFormat[T]
}

// expectBytes checks that v is written as a key and as a value with the given bytes, and is read back.
func expectBytes[T any](t *testing.T, format serdeOf[T], v T, want string) {
	t.Helper()
	values := kafka.Encoded[T, string](kafka.New("127.0.0.1:1"), "t", nil, format)
	var r sink.Record
	err := kafka.EncodedKey(values, func(v T) T { return v }, format).Encode(v, &r)
	if err != nil || r.Key == nil || r.Value == nil || string(r.Key) != want || string(r.Value) != want {
		t.Errorf("%T %[1]v: wrote %#v and %#v with the error %v, want %q", v, r.Key, r.Value, err, want)
	}

	var got codec.Entry[T, T]
	decoder := codec.KeyValue(format, format).New()
	err = decoder.Decode(&batch.Record{Key: r.Key, Value: r.Value}, &got)
	clear(r.Key)
	clear(r.Value)
	if err != nil || !reflect.DeepEqual(got, codec.Entry[T, T]{Key: v, Value: codec.Of(v)}) {
		t.Errorf("%T %[1]v: read %v with the error %v", v, got, err)
	}
	if err := decoder.Decode(&batch.Record{Value: r.Value}, &got); err == nil {
		t.Errorf("%T: a null key is read as %v", v, got.Key)
	}
}

func TestSerdeMatchesJava(t *testing.T) {
	type userID int64
	expectBytes(t, kafka.Serde[userID]{}, 1234, "\x00\x00\x00\x00\x00\x00\x04\xd2")
	expectBytes(t, kafka.Serde[int32]{}, -2, "\xff\xff\xff\xfe")
	expectBytes(t, kafka.Serde[int16]{}, 1234, "\x04\xd2")
	expectBytes(t, kafka.Serde[float64]{}, 0.1, "\x3f\xb9\x99\x99\x99\x99\x99\x9a")
	expectBytes(t, kafka.Serde[float32]{}, 0.1, "\x3d\xcc\xcc\xcd")
	expectBytes(t, kafka.Serde[bool]{}, true, "\x01")
	expectBytes(t, kafka.Serde[string]{}, "tea", "tea")
	expectBytes(t, kafka.Serde[string]{}, "", "")
	expectBytes(t, kafka.Serde[[]byte]{}, []byte{0, 0xff}, "\x00\xff")
	expectBytes(t, kafka.Serde[[16]byte]{}, [16]byte{0: 0xa0, 4: 1, 6: 2, 8: 3, 10: 4, 15: 0x11},
		"a0000000-0100-0200-0300-040000000011")
}
