package kafka_test

import (
	"strings"
	"testing"
	"time"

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

// decodeCSV reads one record.
func decodeCSV[T any](t *testing.T, f kafka.CSVFormat[T], row string) (got T, _ error) {
	t.Helper()
	d := f.New()
	if err := d.Begin(nil); err != nil {
		t.Fatal(err)
	}
	err := d.Decode(&batch.Record{Value: []byte(row)}, &got)
	return got, err
}

func TestCSVHasTheSettingsOfAFile(t *testing.T) {
	type parcel struct {
		Item  string
		Kilos float64
	}
	f := kafka.CSV[parcel]("item", "kilos").Separator(';')
	_, err := decodeCSV(t, f, "tea;1,250")
	if err == nil || !strings.Contains(err.Error(), "ambiguous") {
		t.Errorf("without a decimal mark: %v", err)
	}
	f = f.Decimal(",").Quotes("none").Spaces("trim").Escape("backslash")
	if got, err := decodeCSV(t, f, ` "a\;b" ;1,250`); err != nil || got != (parcel{`"a;b"`, 1.25}) {
		t.Errorf("read %+v, %v", got, err)
	}
	if _, _, err := f.Writer("parcels"); err == nil {
		t.Error("a format that would misread its own records has a writer")
	}
	if f.Quotes("some").Err() == nil {
		t.Error("an unknown rule for quotes is accepted")
	}
}

func TestCSVWritesWhatJavaReads(t *testing.T) {
	type reading struct {
		At    time.Time             `trident_unit:"ms"`
		Until codec.Null[time.Time] `trident_unit:"s"`
		Up    float64
		Down  codec.Null[float32]
		Note  string
	}
	const row = `1700000000123,,Infinity,-Infinity,""`
	f := kafka.CSV[reading]("at", "until", "up", "down", "note")
	got, err := decodeCSV(t, f, row)
	if err != nil {
		t.Fatal(err)
	}
	encode, _, err := f.KeyWriter("readings")
	if err != nil {
		t.Fatal(err)
	}
	if written, err := encode(nil, got); err != nil || string(written) != row {
		t.Errorf("wrote %q, %v", written, err)
	}
	got.At = got.At.Add(time.Microsecond)
	if _, err := encode(nil, got); err == nil {
		t.Error("a part of a millisecond is dropped")
	}
}
