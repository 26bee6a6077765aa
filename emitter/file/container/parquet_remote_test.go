package container

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/parquet-go/parquet-go"
)

// countedFile is a remote file that counts its reads.
type countedFile struct {
	*bytes.Reader
	declared     []string
	reads, bytes int
}

func (f *countedFile) Remote() ([]string, bool) { return f.declared, true }

func (f *countedFile) ReadAt(p []byte, offset int64) (int, error) {
	f.reads++
	f.bytes += len(p)
	return f.Reader.ReadAt(p, offset)
}

func recordsOf(t *testing.T, r io.ReaderAt, size int) (records []string) {
	t.Helper()
	_, next, err := openRevised(r, int64(size))
	for err == nil {
		var record []byte
		if record, err = next(); err == nil {
			records = append(records, string(record))
		}
	}
	if !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	return records
}

func inSmallPages[T any](t *testing.T, rows []T) []byte {
	t.Helper()
	var file bytes.Buffer
	if err := parquet.Write(&file, rows, parquet.PageBufferSize(1<<10), parquet.MaxRowsPerRowGroup(2000)); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func TestOnlyTheDeclaredColumnsOfAnObjectAreRead(t *testing.T) {
	type address struct{ City string }
	type narrow struct {
		OrderID int64
		To      address
	}
	type wide struct {
		OrderID int64
		Note    string
		To      address
		Tags    []string
	}
	var all []wide
	var some []narrow
	random := rand.New(rand.NewPCG(1, 2))
	for i := range int64(5000) {
		note := string(bytes.Repeat(strconv.AppendUint(nil, random.Uint64(), 10), 20))
		all = append(all, wide{i, note, address{note[:3]}, []string{note[:1], note[:2]}})
		some = append(some, narrow{i, address{note[:3]}})
	}
	file := inSmallPages(t, all)
	projection := inSmallPages(t, some)

	whole := &countedFile{Reader: bytes.NewReader(file)}
	if !slices.Equal(recordsOf(t, whole, len(file)), recordsOf(t, bytes.NewReader(file), len(file))) || whole.reads > 20 {
		t.Errorf("the records of all columns differ from those on a disk, or %d reads are too many", whole.reads)
	}
	part := &countedFile{Reader: bytes.NewReader(file), declared: []string{"order_id", "to.city"}}
	if !slices.Equal(recordsOf(t, part, len(file)), recordsOf(t, bytes.NewReader(projection), len(projection))) {
		t.Error("the records differ from those of a file with the declared columns")
	}
	if part.bytes > len(file)/5 {
		t.Errorf("%d of %d bytes were read", part.bytes, len(file))
	}
}
