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
