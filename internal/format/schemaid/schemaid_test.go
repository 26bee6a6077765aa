package schemaid

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

const guid = "\x01\x12\x3e\x45\x67\xe8\x9b\x12\xd3\xa4\x56\x42\x66\x14\x17\x40\x00"

func TestSplitFindsTheIDInThePrefixOrTheHeader(t *testing.T) {
	for _, c := range []struct {
		value, header string
		indexed       bool
		want          string
	}{
		{"\x00\x00\x00\x01\x02data", "", false, "258 [] data"},
		{"\x00\x00\x00\x00\x07\x00data", "", true, "7 [0] data"},
		{"\x00\x00\x00\x00\x07\x04\x02\x06data", "", true, "7 [1 3] data"},
		{guid + "data", "", false, "123e4567-e89b-12d3-a456-426614174000 [] data"},
		{"\x00data", guid + "\x02\x04", true, "123e4567-e89b-12d3-a456-426614174000 [2] \x00data"},
		{"data", "\x00\x00\x00\x00\x09", false, "9 [] data"},
		{"data", "\x01short", false, "the header with the schema ID: 6 bytes are too few"},
		{`{"a":1}`, "", false, "starts with byte 0x7b"},
		{"\x00\x00\x00\x00\x07\x01", "", true, "malformed"},
	} {
		r := &batch.Record{Value: []byte(c.value)}
		if c.header != "" {
			r.Headers = []batch.Header{{Key: ValueHeader, Value: []byte(c.header)}}
		}
		tag, data, err := Split(r, c.indexed)
		got := fmt.Sprint(err)
		if err == nil {
			id, index := ParseTag(tag)
			got = fmt.Sprintf("%s %v %s", id, index, data)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%q with header %q: %s, want %s", c.value, c.header, got, c.want)
		}
	}
}

func TestAKeyHasItsOwnID(t *testing.T) {
	r := &batch.Record{Key: []byte("\x00\x00\x00\x00\x01k"), Value: []byte("v")}
	var keys Keys
	for _, c := range []struct{ header, want string }{{ValueHeader, "k"}, {KeyHeader, string(r.Key)}} {
		r.Headers = append(r.Headers, batch.Header{Key: c.header, Value: []byte(guid)})
		if _, data, err := Split(keys.AsValue(r), false); err != nil || string(data) != c.want {
			t.Errorf("with %s: %q, %v", c.header, data, err)
		}
	}
}

func FuzzSplit(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x00\x07\x04\x02\x06data"), true)
	f.Add([]byte(guid), false)
	f.Fuzz(func(t *testing.T, b []byte, indexed bool) {
		tag, data, err := Split(&batch.Record{Value: b}, indexed)
		if err != nil {
			return
		}
		if _, index := ParseTag(tag); indexed != (index != nil) || !bytes.Equal(append(bytes.Clone(tag), data...), b) {
			t.Errorf("tag %x, index %v, data %x", tag, index, data)
		}
	})
}
