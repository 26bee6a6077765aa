package kafka_test

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
)

func TestCSVRecords(t *testing.T) {
	type sale struct {
		Item   string
		Units  int64
		Weight codec.Null[float64]
	}
	const row = `-5;"salt; ""fine""";`
	f := kafka.CSV[sale]("units", "item", "weight").Separator(';')
	encode, _, err := f.Writer("sales")
	if err != nil {
		t.Fatal(err)
	}
	want := sale{Item: `salt; "fine"`, Units: -5}
	if got, err := encode(nil, want); err != nil || string(got) != row {
		t.Errorf("wrote %q, %v", got, err)
	}
	d := f.New()
	if err := d.Begin(nil); err != nil {
		t.Fatal(err)
	}
	var got sale
	if err := d.Decode(&batch.Record{Value: []byte(row + "\n")}, &got); err != nil || got != want {
		t.Errorf("read %+v, %v", got, err)
	}
	if kafka.CSV[sale]("units").Err() == nil {
		t.Error("a field without a column is accepted")
	}
}

func TestBytesInCSVAreBase64(t *testing.T) {
	type upload struct {
		Body    []byte
		Preview codec.Null[[]byte]
	}
	const row = "AP8=,YQ=="
	f := kafka.CSV[upload]("body", "preview")
	d := f.New()
	if err := d.Begin(nil); err != nil {
		t.Fatal(err)
	}
	var got upload
	err := d.Decode(&batch.Record{Value: []byte(row)}, &got)
	if err != nil || string(got.Body) != "\x00\xff" || string(got.Preview.V) != "a" {
		t.Errorf("read %+v, %v", got, err)
	}
	encode, _, err := f.Writer("uploads")
	if err != nil {
		t.Fatal(err)
	}
	if written, err := encode(nil, got); err != nil || string(written) != row {
		t.Errorf("wrote %q, %v", written, err)
	}
}
