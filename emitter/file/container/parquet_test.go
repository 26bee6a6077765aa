package container

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/klauspost/compress/snappy"
	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
)

// fixtures returns the files that testdata/generate.py has written, by name.
func fixtures(t testing.TB, pattern string) map[string][]byte {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join("testdata", pattern))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	files := map[string][]byte{}
	for _, path := range paths {
		if files[filepath.Base(path)], err = os.ReadFile(path); err != nil {
			t.Fatal(err)
		}
	}
	return files
}

func TestFilesOfPyarrowGiveTheValuesWritten(t *testing.T) {
	want := strings.Split(strings.TrimSpace(string(fixtures(t, "rows.txt")["rows.txt"])), "\n")
	for name, file := range fixtures(t, "*.parquet") {
		got, err := readAll(file, "id", "small", "flag", "half", "real", "text", "none", "lists", "point")
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %v\n%s", name, err, strings.Join(got, "\n"))
		}
	}
}

func TestDeltasOfDuckDBThatExceed32Bits(t *testing.T) {
	var want []string
	for i := range int64(200) {
		want = append(want, strconv.FormatInt(4_000_000_000+i*i, 10))
	}
	if got, err := readAll(fixtures(t, "*.pq")["unsigned.duckdb.pq"], "a"); err != nil || !slices.Equal(got, want) {
		t.Errorf("%v, %v", got, err)
	}
}

func TestEveryHalfIsWidenedExactly(t *testing.T) {
	for half := range 1 << 16 {
		exponent, fraction := half>>10&31, float64(half&1023)
		want := math.Ldexp(1024+fraction, exponent-25)
		switch {
		case exponent == 0:
			want = math.Ldexp(fraction, -24)
		case exponent == 31 && fraction == 0:
			want = math.Inf(1)
		case exponent == 31:
			want = math.NaN()
		}
		want = math.Copysign(want, float64(1<<15-1-half))
		got := float64(math.Float32frombits(binary.LittleEndian.Uint32(appendHalf(nil, []byte{byte(half), byte(half >> 8)}))))
		if math.Float64bits(got) != math.Float64bits(want) && (!math.IsNaN(got) || !math.IsNaN(want)) {
			t.Fatalf("%#04x gives %v, want %v", half, got, want)
		}
	}
}

// chunk is a row group of a file whose only column is the INT32 a.
type chunk struct {
	rows, values int64
	codec        format.CompressionCodec
	pages        []byte
}

func some[T any](v T) thrift.Null[T] { return thrift.Null[T]{V: v, Valid: true} }

func marshal(v any) []byte {
	b, err := thrift.Marshal(new(thrift.CompactProtocol), v)
	if err != nil {
		panic(err)
	}
	return b
}

func withFooter(body, footer []byte) []byte {
	return slices.Concat([]byte(parquetMagic), body, footer, binary.LittleEndian.AppendUint32(nil, uint32(len(footer))), []byte(parquetMagic))
}

// fileOf builds a file that no available writer produces. Like some old writers, it understates the size of its chunks.
func fileOf(repetition format.FieldRepetitionType, chunks ...chunk) []byte {
	meta := format.FileMetaData{Schema: []format.SchemaElement{
		{Name: "root", NumChildren: some[int32](1)},
		{Name: "a", Type: some(format.Int32), RepetitionType: some(repetition)},
	}}
	var body []byte
	for _, c := range chunks {
		column := format.ColumnMetaData{Type: format.Int32, Codec: c.codec, NumValues: c.values, DataPageOffset: int64(4 + len(body))}
		meta.RowGroups = append(meta.RowGroups, format.RowGroup{NumRows: c.rows, Columns: []format.ColumnChunk{{MetaData: column}}})
		body = append(body, c.pages...)
	}
	return withFooter(body, marshal(&meta))
}

// pageOf returns a version 1 data page whose content has size bytes when it is decompressed.
func pageOf(entries, size int32, levels, values format.Encoding, content []byte) []byte {
	return append(marshal(&format.PageHeader{
		UncompressedPageSize: size, CompressedPageSize: int32(len(content)),
		DataPageHeader: some(format.DataPageHeader{
			NumValues: entries, Encoding: values, DefinitionLevelEncoding: levels, RepetitionLevelEncoding: levels,
		}),
	}), content...)
}

var oneAndTwo = []byte{1, 0, 0, 0, 2, 0, 0, 0}

// twoValues returns a row group of two required values with the given content.
func twoValues(codec format.CompressionCodec, content []byte) chunk {
	return chunk{2, 2, codec, pageOf(2, 8, format.RLE, format.Plain, content)}
}

// runOf returns levels or indexes that repeat one value, after their length.
func runOf(count uint64, value byte) []byte {
	run := append(binary.AppendUvarint(nil, count<<1), value)
	return append(binary.LittleEndian.AppendUint32(nil, uint32(len(run))), run...)
}

func TestRareFormsOfValidFiles(t *testing.T) {
	lz4Block := func(b []byte) []byte { return append([]byte{byte(len(b) << 4)}, b...) } // only literals
	sized := func(b []byte) []byte { return append([]byte{0, 0, 0, byte(len(b))}, b...) }
	hadoop := slices.Concat([]byte{0, 0, 0, 8}, sized(lz4Block(oneAndTwo[:3])), sized(lz4Block(oneAndTwo[3:])))
	nullsV2 := append(marshal(&format.PageHeader{
		Type: format.DataPageV2, UncompressedPageSize: 2, CompressedPageSize: 2,
		DataPageHeaderV2: some(format.DataPageHeaderV2{NumValues: 2, NumNulls: 2, NumRows: 2, DefinitionLevelsByteLength: 2}),
	}), 2<<1, 0)
	index := marshal(&format.PageHeader{Type: format.IndexPage})
	plain := twoValues(format.Uncompressed, oneAndTwo)
	for name, c := range map[string]struct {
		file []byte
		want string
	}{
		"a codec for each row group": {fileOf(format.Required, plain, twoValues(format.Snappy, snappy.Encode(nil, oneAndTwo))), "1 2 1 2"},
		"LZ4 with Hadoop's frames":   {fileOf(format.Required, twoValues(format.Lz4, hadoop)), "1 2"},
		"LZ4 without them":           {fileOf(format.Required, twoValues(format.Lz4, lz4Block(oneAndTwo))), "1 2"},
		"no bytes to decompress":     {fileOf(format.Optional, chunk{2, 2, format.Snappy, nullsV2}), "null null"},
		"an index page":              {fileOf(format.Required, chunk{2, 2, 0, slices.Concat(index, plain.pages)}), "1 2"},
		"an empty row group":         {fileOf(format.Required, chunk{}, plain), "1 2"},
		"no columns":                 {withFooter(nil, marshal(&format.FileMetaData{Schema: []format.SchemaElement{{Name: "root"}}})), ""},
		"BIT_PACKED levels": {
			fileOf(format.Optional, chunk{3, 3, 0, pageOf(3, 9, format.BitPacked, format.Plain, append([]byte{0b101_00000}, oneAndTwo...))}),
			"1 null 2",
		},
		"a list across pages": {
			fileOf(format.Repeated, chunk{1, 4, 0, slices.Concat(
				pageOf(2, 0, format.RLE, format.Plain, slices.Concat([]byte{2, 0, 0, 0, 1<<1 | 1, 0b10}, runOf(2, 1), oneAndTwo)),
				pageOf(2, 0, format.RLE, format.Plain, slices.Concat(runOf(2, 1), runOf(2, 1), oneAndTwo)),
			)}),
			"[1,2,1,2]",
		},
	} {
		if got, err := readAll(c.file, "a"); err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%s: %q, %v; want %s", name, got, err, c.want)
		}
	}
}

func TestValuesInTheEncodingALP(t *testing.T) {
	// One vector of two doubles: exponent 1, factor 0, no exceptions, a frame of reference of 15, and deltas of 4 bits.
	content := slices.Concat([]byte{0, 0, 10, 2, 0, 0, 0}, []byte{4, 0, 0, 0}, []byte{1, 0, 0, 0}, []byte{15, 0, 0, 0, 0, 0, 0, 0, 4, 0xa0})
	var values valueReader
	if err := values.begin(&column{physical: format.Double, width: 8}, content, format.ALP, 2, &budget{limit: 16}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []float64{1.5, 2.5} {
		if v, err := values.next(); err != nil || math.Float64frombits(binary.LittleEndian.Uint64(v)) != want {
			t.Errorf("%x, %v; want %v", v, err, want)
		}
	}
}

// countRows converts all rows of a file within a memory limit.
func countRows(file []byte, memory int64) (rows int, err error) {
	_, next, err := open(bytes.NewReader(file), int64(len(file)), parquetOptions{memory: memory})
	for ; err == nil; rows++ {
		if _, err = next(); errors.Is(err, io.EOF) {
			return rows, nil
		}
	}
	return 0, err
}

func TestAMissingFeatureOrALimitIsNamedAndNotCalledCorrupt(t *testing.T) {
	const many = 20_000_000
	endless := slices.Concat([]byte{7, 0, 0, 0, 1 << 1, 0}, runOf(many-1, 1)[4:], runOf(many, 1), []byte{0})
	dictionary := append(marshal(&format.PageHeader{
		Type: format.DictionaryPage, UncompressedPageSize: 4, CompressedPageSize: 4,
		DictionaryPageHeader: some(format.DictionaryPageHeader{NumValues: 1}),
	}), 0, 0, 0, 1)
	root := []format.SchemaElement{{Name: "root"}}
	for want, file := range map[string][]byte{
		"codec LZO":       fileOf(format.Required, twoValues(format.LZO, oneAndTwo)),
		"codec number 40": fileOf(format.Required, twoValues(40, oneAndTwo)),
		"(41)":            fileOf(format.Required, chunk{2, 2, 0, pageOf(2, 8, format.RLE, 41, oneAndTwo)}),
		"more than 512 M": fileOf(format.Required, chunk{2, 2, format.Brotli, pageOf(2, 1<<30, format.RLE, format.Plain, oneAndTwo)}),
		"more than 1 MiB": fileOf(format.Required, chunk{2, 2, format.Brotli, pageOf(2, 2<<20, format.RLE, format.Plain, oneAndTwo)}),
		"larger than 16 MiB": fileOf(format.Repeated,
			chunk{1, many, 0, append(dictionary, pageOf(many, 0, format.RLE, format.RLEDictionary, endless)...)}),
		"modular encryption": []byte("PARE....PARE"),
		"encryption is not": withFooter(nil, marshal(&format.FileMetaData{
			Schema: root, EncryptionAlgorithm: format.EncryptionAlgorithm{Value: &format.AesGcmV1{}},
		})),
		"the same name": withFooter(nil, marshal(&format.FileMetaData{Schema: []format.SchemaElement{
			{NumChildren: some[int32](2)}, {Name: "a", Type: some(format.Int32)}, {Name: "a", Type: some(format.Int64)},
		}})),
		"summary files": withFooter(nil, marshal(&format.FileMetaData{
			Schema: root, RowGroups: []format.RowGroup{{Columns: []format.ColumnChunk{{FilePath: "part.parquet"}}}},
		})),
		`Avro codec "lzo"`: []byte("Obj\x01\x04\x16avro.schema\x0a\"int\"\x14avro.codec\x06lzo\x000123456789abcdef"),
		"neither Parquet":  []byte("id,city\n"),
	} {
		_, err := countRows(file, 1<<20)
		if batch.CodeOf(err) != batch.CodeConfiguration || batch.RemedyOf(err) == "" || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want a configuration error with %q", err, want)
		}
	}
}

func TestACorruptFileGivesNoWrongRows(t *testing.T) {
	plain := twoValues(format.Uncompressed, oneAndTwo).pages
	flipped := fixtures(t, "snappy-pages.parquet")["snappy-pages.parquet"]
	flipped[40] ^= 1
	deltas := []byte{0x80, 1, 1, 100, 0, 0, 0} // 100 values of width 0
	for want, file := range map[string][]byte{
		"more values than its row":  fileOf(format.Required, chunk{1, 2, 0, plain}),
		"fewer values than its row": fileOf(format.Required, chunk{3, 2, 0, plain}),
		"fewer values than its hea": fileOf(format.Required, twoValues(format.Uncompressed, oneAndTwo[:7])),
		"more values than its hea":  fileOf(format.Required, chunk{2, 2, 0, pageOf(2, 0, format.RLE, format.DeltaBinaryPacked, deltas)}),
		"longer than its header":    fileOf(format.Required, twoValues(format.Snappy, snappy.Encode(nil, make([]byte, 1000)))),
		"dictionary of 0 values":    fileOf(format.Required, chunk{2, 2, 0, pageOf(2, 0, format.RLE, format.RLEDictionary, []byte{0})}),
		"levels do not fit":         fileOf(format.Optional, chunk{2, 2, 0, pageOf(2, 0, format.RLE, format.Plain, append(runOf(2, 3), oneAndTwo...))}),
		"checksum":                  flipped,
		"nested too deep":           withFooter(nil, bytes.Repeat([]byte{0xfc}, 1000)),
	} {
		_, err := countRows(file, 1<<20)
		if _, classified := errors.AsType[*batch.Error](err); err == nil || classified || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

// FuzzParquetFile checks that no file panics, that no error passes for the end of a file, and that each record is valid
// under the schema that the file is given.
func FuzzParquetFile(f *testing.F) {
	for _, file := range fixtures(f, "*.parquet") {
		f.Add(file)
	}
	f.Add(parquetOf(f, orders, parquet.DataPageVersion(1)))
	f.Add(fileOf(format.Required, twoValues(format.Lz4, append([]byte{0, 0, 0, 8, 0, 0, 0, 9, 8 << 4}, oneAndTwo...))))
	f.Fuzz(func(t *testing.T, file []byte) {
		header, next, err := openParquet(bytes.NewReader(file), int64(len(file)), parquetOptions{memory: 4 << 20})
		if errors.Is(err, io.EOF) {
			t.Fatalf("an error passes for the end of the file: %v", err)
		} else if err != nil {
			return
		}
		schema, schemaErr := schemacodec.ParseAvroWriter(header[0]) // it fails for some names that are not UTF-8
		for size := 0; size < 1<<16; size++ {                       // a small valid file can have billions of rows
			record, err := next()
			if errors.Is(err, io.EOF) && errors.Unwrap(err) != nil {
				t.Fatalf("an error passes for the end of the file: %v", err)
			} else if err != nil {
				return
			}
			size += len(record)
			if schemaErr != nil {
				continue
			}
			if _, rest, err := schema.Cut(record); err == nil && len(rest) > 0 {
				t.Fatalf("%d bytes follow the record %x of %s", len(rest), record, header[0])
			}
		}
	})
}
