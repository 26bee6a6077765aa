package serde

import (
	"encoding/hex"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/base/value"
)

const someUUID = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"

// The bytes come from the serializers of kafka-clients 4.4.
func TestValuesHaveTheBytesOfJava(t *testing.T) {
	for _, c := range []struct {
		serializer Serializer
		v          value.Value
		hex        string
	}{
		{Long, value.IntOf(1234), "00000000000004d2"},
		{Long, value.IntOf(math.MinInt64), "8000000000000000"},
		{Integer, value.IntOf(-2), "fffffffe"},
		{Integer, value.IntOf(math.MaxInt32), "7fffffff"},
		{Short, value.IntOf(math.MinInt16), "8000"},
		{Double, value.FloatOf(0.1), "3fb999999999999a"},
		{Double, value.FloatOf(math.NaN()), "7ff8000000000000"},
		{Float, value.FloatOf(float64(float32(0.1))), "3dcccccd"},
		{Float, value.FloatOf(math.NaN()), "7fc00000"},
		{Boolean, value.BoolOf(true), "01"},
		{Boolean, value.BoolOf(false), "00"},
		{String, value.StringOf("téa"), "74c3a961"},
		{UUID, value.StringOf(someUUID), hex.EncodeToString([]byte(someUUID))},
		{Bytes, value.BytesOf([]byte{0, 0xff}), "00ff"},
	} {
		b, err := c.serializer.Append(nil, c.v)
		if got := hex.EncodeToString(b); err != nil || got != c.hex {
			t.Errorf("%s %v: wrote %s with the error %v, want %s", c.serializer, c.v, got, err, c.hex)
		}
		if got, err := c.serializer.Decode(b); err != nil || value.Compare(got, c.v) != 0 {
			t.Errorf("%s %v: read %v with the error %v", c.serializer, c.v, got, err)
		}
	}
}

func TestEqualKeysHaveOneForm(t *testing.T) {
	b, err := Double.Append(nil, value.FloatOf(math.Copysign(0, -1)))
	if got := hex.EncodeToString(b); err != nil || got != "0000000000000000" {
		t.Errorf("a negative zero is written as %s, with the error %v", got, err)
	}
	if v, err := UUID.Decode([]byte(strings.ToUpper(someUUID))); err != nil || v.Str() != someUUID {
		t.Errorf("a UUID in upper case is read as %v, with the error %v", v, err)
	}
}

func TestWhatDoesNotFitIsAnError(t *testing.T) {
	read := func(s Serializer, b string) error {
		_, err := s.Decode([]byte(b))
		return err
	}
	write := func(s Serializer, v value.Value) error {
		_, err := s.Append(nil, v)
		return err
	}
	for want, err := range map[string]error{
		"its length is 4, and Kafka's long serializer writes 8 bytes": read(Long, "1234"),
		"its length is 0":            read(Boolean, ""),
		"0x2 is not a boolean":       read(Boolean, "\x02"),
		"not UTF-8":                  read(String, "\xff"),
		`a11" is not a UUID`:         read(UUID, strings.ReplaceAll(someUUID, "-", "0")),
		"2147483648 is out of range": write(Integer, value.IntOf(math.MaxInt32+1)),
		"-32769 is out of range":     write(Short, value.IntOf(math.MinInt16-1)),
		"0.1 has more digits":        write(Float, value.FloatOf(0.1)),
		"not a UUID in lower case":   write(UUID, value.StringOf(strings.ToUpper(someUUID))),
		"cannot write a string":      write(Long, value.StringOf("1")),
	} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
