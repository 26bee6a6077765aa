//go:build unix

package schemacodec

import (
	"syscall"
	"testing"
	"time"

	"github.com/twmb/avro"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// measure runs a benchmark and reports its CPU time, which other processes disturb less than the elapsed time.
func measure(b *testing.B, name string, op func() error) {
	cpu := func() time.Duration {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			b.Fatal(err)
		}
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	b.Run(name, func(b *testing.B) {
		b.ReportAllocs()
		start := cpu()
		for b.Loop() {
			if err := op(); err != nil {
				b.Fatal(err)
			}
		}
		b.ReportMetric(float64(cpu()-start)/float64(b.N), "cpu-ns/op")
	})
}

func typedColumns(names []string, kinds ...vec.Kind) []Target {
	ts := columns(names...)
	for i := range ts {
		ts[i].Col.Reset(vec.Type{Kind: kinds[i]}, 1)
	}
	return ts
}

func BenchmarkReadAvro(b *testing.B) {
	s := mustAvro(b, orderSchema)
	rec := mustEncode(b, s, order())
	ts := typedColumns([]string{"id", "amount", "ms", "customer.name"}, vec.Int, vec.Decimal, vec.Time, vec.String)
	r := avroReader(b, s)(ts).(*AvroReader)
	library := *r
	library.fast = nil
	measure(b, "fast", func() error { return r.Read(rec, 0) })
	measure(b, "library", func() error { return library.Read(rec, 0) })

	// The library is fastest with a struct of just the wanted fields, which YAML would have to build by reflection.
	raw, err := s.raw()
	if err != nil {
		b.Fatal(err)
	}
	var into struct {
		ID       int64  `avro:"id"`
		Amount   []byte `avro:"amount"`
		Millis   int64  `avro:"ms"`
		Customer *struct {
			Name []byte `avro:"name"`
		} `avro:"customer"`
	}
	opts, want := []avro.Opt{avro.SkipUnknown(), avro.AliasInput()}, r.want.members
	measure(b, "library-struct", func() error {
		if _, err := raw.Decode(rec, &into, opts...); err != nil {
			return err
		}
		amount, _ := unscaled(into.Amount, 2)
		at, _ := value.Epoch(into.Millis, time.Millisecond)
		name, _ := stringOf(into.Customer.Name)
		_, _, _ = want[0].set(value.IntOf(into.ID), 0), want[1].set(amount, 0), want[2].set(at.Value(), 0)
		return want[3].members[0].set(name, 0)
	})
}

func BenchmarkReadProto(b *testing.B) {
	m := protoOrder(b)
	rec := encodeProto(b, m, orderJSON)
	ts := typedColumns([]string{"id", "at", "customer.name", "ratio"}, vec.Int, vec.Time, vec.String, vec.Float)
	r := protoReader(m)(ts).(*ProtoReader)
	library := *r
	library.fast = nil
	measure(b, "fast", func() error { return r.Read(rec, 0) })
	measure(b, "library", func() error { return library.Read(rec, 0) })

	// Without generated code, the library is fastest with a descriptor of just the wanted fields.
	pruned := mustProto(b, `syntax = "proto3"; import "google/protobuf/timestamp.proto"; message C { string name = 1; }
		message O { int64 id = 1; double ratio = 5; C customer = 13; google.protobuf.Timestamp at = 14; }`, "O")
	measure(b, "library-pruned", func() error {
		m := dynamicpb.NewMessage(pruned.desc)
		if err := (proto.UnmarshalOptions{AllowPartial: true, DiscardUnknown: true}).Unmarshal(rec, m); err != nil {
			return err
		}
		return r.fillMembers(r.want, m, 0)
	})
}

func BenchmarkWriteAvro(b *testing.B) {
	s := mustAvro(b, orderSchema)
	names := []string{"id", "paid", "amount", "weight", "ratio", "day", "ms", "us", "state", "note", "raw", "tags", "labels", "customer"}
	r := rowOf(b, avroReader(b, s), mustEncode(b, s, order()), names...)
	w := avroWriter(b, s, r)
	var dst []byte
	measure(b, "own", func() (err error) {
		dst, err = w.Write(dst[:0], 0)
		return err
	})
	var native func(v value.Value) any
	native = func(v value.Value) any {
		switch v.Kind() {
		case value.Bool:
			return v.Bool()
		case value.Int:
			return v.Int()
		case value.Float:
			return v.Float()
		case value.Decimal:
			return v.Decimal().Rat()
		case value.String:
			return v.Str()
		case value.Bytes:
			return v.Bytes()
		case value.Time:
			return v.Time()
		case value.List:
			list := make([]any, len(v.List()))
			for i, e := range v.List() {
				list[i] = native(e)
			}
			return list
		case value.Object:
			members := map[string]any{}
			for name, m := range v.Members() {
				members[name] = native(m)
			}
			return members
		default:
		}
		return nil
	}
	record := map[string]any{}
	measure(b, "library", func() (err error) {
		for i, c := range r.cols {
			record[names[i]] = native(c.Value(0))
		}
		dst, err = s.parsed.AppendEncode(dst[:0], record)
		s.SortMaps(dst)
		return err
	})
}

func BenchmarkWriteProto(b *testing.B) {
	m := protoOrder(b)
	rec := encodeProto(b, m, orderJSON)
	w := protoWriter(b, m, rowOf(b, protoReader(m), rec, "id", "delta", "big", "code", "ratio", "paid", "state", "note", "raw",
		"counts", "tags", "labels", "customer", "at", "took", "wrapped", "cash", "place"))
	var dst []byte
	measure(b, "own", func() (err error) {
		dst, err = w.Write(dst[:0], 0)
		return err
	})
	// This leaves out the cost of filling the message from the columns.
	var filled protoreflect.ProtoMessage = dynamicpb.NewMessage(m.desc)
	if err := proto.Unmarshal(rec, filled); err != nil {
		b.Fatal(err)
	}
	measure(b, "library", func() (err error) {
		dst, err = proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst[:0], filled)
		return err
	})
}
