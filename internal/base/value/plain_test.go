package value_test

import (
	"bytes"
	"encoding/binary"
	"testing"

	"pgregory.net/rapid"

	"github.com/tridentd/tridentd/internal/base/value"
)

func TestPlainFieldsBetweenOthers(t *testing.T) {
	type mixed struct {
		A       int64
		Omitted string `trident:"-"`
		B       int8
		C       string
		D       bool
		E       uint16
		F       float64
	}
	rows, errRows := value.RowOf[mixed]()
	wire, errWire := value.WireOf[mixed]()
	if errRows != nil || errWire != nil {
		t.Fatal(errRows, errWire)
	}
	rapid.Check(t, func(t *rapid.T) {
		m := rapid.Make[mixed]().Draw(t, "value")
		m.Omitted = ""
		list := value.AppendBinary(nil, value.ListOf([]value.Value{
			value.IntOf(m.A), value.IntOf(int64(m.B)), value.StringOf(m.C), value.BoolOf(m.D), value.IntOf(int64(m.E)),
			value.FloatOf(m.F),
		}))
		row := list[2:] // without the tag and the length

		if got, err := wire.Append(nil, &m); err != nil || !bytes.Equal(got, list) {
			t.Fatalf("sent as %x, %v; want %x", got, err, list)
		}
		if got := rows.Append(nil, m); !bytes.Equal(got, row) {
			t.Fatalf("stored as %x, want %x", got, row)
		}
		var received mixed
		if rest, err := wire.DecodeInto(list, &received); err != nil || len(rest) > 0 || received != m {
			t.Fatalf("received as %+v, %v", received, err)
		}
		if got, err := rows.Decode(row); err != nil || got != m {
			t.Fatalf("read as %+v, %v", got, err)
		}
		for size := range row {
			if _, err := rows.Decode(row[:size]); err == nil {
				t.Fatalf("the first %d bytes of %x are accepted", size, row)
			}
		}
	})
}

func TestWireOfOnlyPlainFields(t *testing.T) {
	type plain struct {
		A int64
		B string
		C bool
		D float64
	}
	wire, err := value.WireOf[plain]()
	if err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, func(t *rapid.T) {
		p := rapid.Make[plain]().Draw(t, "value")
		values := []value.Value{value.IntOf(p.A), value.StringOf(p.B), value.BoolOf(p.C), value.FloatOf(p.D)}
		list := value.AppendBinary(nil, value.ListOf(values))
		if got, err := wire.Append(nil, &p); err != nil || !bytes.Equal(got, list) {
			t.Fatalf("sent as %x, %v; want %x", got, err, list)
		}
		var received plain
		if rest, err := wire.DecodeInto(append(list, "rest"...), &received); string(rest) != "rest" || received != p {
			t.Fatalf("received as %+v, %v, before %q", received, err, rest)
		}
		for size := range list {
			if _, err := wire.DecodeInto(list[:size], new(plain)); err == nil {
				t.Fatalf("the first %d bytes of %x are accepted", size, list)
			}
		}
	})
}

func TestAnIntIsAVarintAndLeavesTheSpareCapacity(t *testing.T) {
	const tag = 3
	for shift := range 64 {
		for _, i := range []int64{1 << shift, 1<<shift - 1, -1 << shift, -1<<shift - 1, 0x1234_5678_9abc_def1 >> shift} {
			buf, wantBuf := bytes.Repeat([]byte{0xaa}, 16), bytes.Repeat([]byte{0xaa}, 16)
			got := value.AppendBinaryInt(buf[:1], i)
			want := binary.AppendVarint(append(wantBuf[:1], tag), i)
			if len(got) != len(want) || !bytes.Equal(buf, wantBuf) {
				t.Errorf("%d is appended as %x within %x, want %x", i, got, buf, want)
			}
		}
	}
}
