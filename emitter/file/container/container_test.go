package container

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
)

type line struct {
	SKU   string  `parquet:"sku"`
	Sizes []int32 `parquet:"sizes,list"`
}

type order struct {
	ID     int64            `parquet:"id"`
	Paid   bool             `parquet:"paid"`
	Note   *string          `parquet:"the note,optional"`
	City   string           `parquet:"shop.city"`
	Amount int32            `parquet:"amount,decimal(2:9)"`
	Big    uint64           `parquet:"big"`
	Day    int32            `parquet:"day,date"`
	At     int64            `parquet:"at,timestamp(microsecond)"`
	Legacy deprecated.Int96 `parquet:"legacy"`
	Lines  []line           `parquet:"lines,list"`
	Stock  map[int32]string `parquet:"stock"`
	Bare   []float64        `parquet:"bare"`
	Main   *line            `parquet:"main,optional"`
}

var orders = []order{
	{
		1, true, new("n"), "Rome", -1250, 1<<64 - 1, 1, 1_000_001,
		deprecated.Int96{1000, 0, 5_373_484},
		[]line{{"a", []int32{1, 2}}, {"b", nil}, {"c", []int32{3}}},
		map[int32]string{7: "x"},
		[]float64{0.5, 1.5},
		&line{SKU: "m"},
	},
	{ID: 2, Legacy: deprecated.Int96{0, 0, 2_440_588}},
}

func parquetOf(t testing.TB, rows []order, opts ...parquet.WriterOption) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := parquet.Write(&b, rows, opts...); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func avroOf(t testing.TB, rows int, opts ...ocf.WriterOpt) []byte {
	t.Helper()
	var b bytes.Buffer
	s := avro.MustParse(`{"type":"record","name":"R","fields":[{"name":"id","type":"long"},{"name":"s","type":"string"}]}`)
	w, err := ocf.NewWriter(&b, s, append(opts, ocf.WithBlockCount(2))...)
	for i := 0; i < rows && err == nil; i++ {
		err = w.Encode(map[string]any{"id": i, "s": "a\nb"})
	}
	if err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// readAll returns the named fields of each row of a file, as JSON.
func readAll(file []byte, names ...string) (rows []string, err error) {
	header, next, err := openRevised(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return nil, err
	}
	s, err := schemacodec.ParseAvroWriter(header[0])
	if err != nil {
		return nil, err
	}
	var targets []schemacodec.Target
	for _, name := range names {
		c := new(vec.Column)
		c.Reset(vec.Type{Kind: vec.Any}, 1)
		targets = append(targets, schemacodec.Target{Name: name, Col: c})
	}
	r, err := schemacodec.NewAvroReader(s, nil, targets, new(vec.Arena), nil)
	for err == nil {
		var record, row []byte
		if record, err = next(); errors.Is(err, io.EOF) {
			return rows, nil
		} else if err == nil {
			err = r.Read(record, 0)
		}
		for _, t := range targets {
			row = append(value.AppendJSON(row, t.Col.Value(0)), ' ')
		}
		rows = append(rows, strings.TrimSpace(string(row)))
	}
	return nil, err
}

func TestParquetTypesAndNesting(t *testing.T) {
	got, err := readAll(parquetOf(t, orders),
		"id", "paid", "the note", "shop.city", "amount", "big", "day", "at", "legacy", "lines", "stock", "bare", "main.sku", "none")
	want := `1 true "n" "Rome" "-12.5" "18446744073709551615" "1970-01-02T00:00:00Z" "1970-01-01T00:00:01.000001Z" ` +
		`"9999-12-31T00:00:00.000001Z" [{"sizes":[1,2],"sku":"a"},{"sizes":[],"sku":"b"},{"sizes":[3],"sku":"c"}] {"7":"x"} [0.5,1.5] "m" null
2 false null "" "0" "0" "1970-01-01T00:00:00Z" "1970-01-01T00:00:00Z" "1970-01-01T00:00:00Z" [] {} [] null null`
	if err != nil || strings.Join(got, "\n") != want {
		t.Errorf("%v\ngot  %s\nwant %s", err, strings.Join(got, "\n"), want)
	}
}

func TestEveryRowOfEveryBlockIsRead(t *testing.T) {
	const n = 201
	many := make([]order, n)
	for i := range many {
		many[i].ID = int64(i)
	}
	for name, file := range map[string][]byte{
		"Parquet":   parquetOf(t, many, parquet.MaxRowsPerRowGroup(70), parquet.Compression(&parquet.Zstd)),
		"Avro":      avroOf(t, n),
		"xz":        fixtures(t, "xz.avro")["xz.avro"],
		"bzip2":     fixtures(t, "bzip2.avro")["bzip2.avro"],
		"deflate":   avroOf(t, n, ocf.WithCodec(ocf.DeflateCodec(1))),
		"snappy":    avroOf(t, n, ocf.WithCodec(ocf.SnappyCodec())),
		"zstandard": avroOf(t, n, ocf.WithCodec(ocf.MustZstdCodec(nil, nil))),
	} {
		got, err := readAll(file, "id")
		if err != nil || len(got) != n {
			t.Fatalf("%s: %d rows, %v", name, len(got), err)
		}
		for i, id := range got {
			if id != fmt.Sprint(i) {
				t.Fatalf("%s: row %d is %s", name, i, id)
			}
		}
	}
}

func TestATruncatedFileIsAnError(t *testing.T) {
	emptyAvro := len(avroOf(t, 0))
	for _, file := range [][]byte{parquetOf(t, orders), avroOf(t, 2)} {
		for n := 0; n < len(file); n += 1 + len(file)/300 {
			if rows, err := readAll(file[:n], "id"); (err == nil || errors.Is(err, io.EOF)) && n != emptyAvro {
				t.Errorf("%d of the %d bytes of %q give %v, %v", n, len(file), file[:4], rows, err)
			}
		}
	}
}

func TestRowsOfASourceDecodeIntoStructs(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a.parquet"), parquetOf(t, orders), 0o600); err != nil {
		t.Fatal(err)
	}
	e, err := Paths("*.parquet").Open("s", emitter.Lines, emitter.Env{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close(t.Context())
	starts, err := e.Open(t.Context(), nil, true)
	if err != nil {
		t.Fatal(err)
	}
	type row struct {
		Amount *big.Rat  `avro:"amount"`
		At     time.Time `avro:"at"`
		Note   *string   `avro:"the note"`
	}
	var got []string
	dec := Rows[row]().New()
	err = e.Read(t.Context(), batch.Range{Partition: starts[0].Partition, End: 2}, func(c *batch.Chunk) error {
		err := dec.Begin(c.Fields)
		for i := 0; i < len(c.Records) && err == nil; i++ {
			var r row
			err = dec.Decode(&c.Records[i], &r)
			got = append(got, fmt.Sprint(r.Amount, r.At.UnixMicro(), r.Note != nil))
		}
		return err
	})
	if err != nil || strings.Join(got, ", ") != "-25/2 1000001 true, 0/1 0 false" {
		t.Errorf("%v, %v", got, err)
	}
}

func FuzzAvroFile(f *testing.F) {
	f.Add(avroOf(f, 3)[4:])
	f.Add(avroOf(f, 3, ocf.WithCodec(ocf.SnappyCodec()))[4:])
	f.Add(fixtures(f, "xz.avro")["xz.avro"][4:])
	f.Add(make([]byte, 1+16)) // no metadata, and a sync marker
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, err := readAll(append([]byte("Obj\x01"), b...), "id", "s"); errors.Is(err, io.EOF) {
			t.Errorf("an error passes for the end of the file: %v", err)
		}
	})
}
