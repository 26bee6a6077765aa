package bucketport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
	"testing/iotest"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
)

// oneObject is a bucket whose downloads break off after some bytes.
type oneObject struct {
	content  []byte
	version  string
	breaksAt int64
	sent     int64
}

func (o *oneObject) info() bucket.Object {
	return bucket.Object{Key: "k", Size: int64(len(o.content)), Version: o.version}
}

func (o *oneObject) OpenRange(_ context.Context, _ string, offset, length int64) (io.ReadCloser, bucket.Object, error) {
	if o.breaksAt == 0 {
		return nil, bucket.Object{}, fmt.Errorf("the connection was closed: %w", io.EOF)
	}
	part := o.content[offset:min(offset+min(length, o.breaksAt), int64(len(o.content)))]
	o.sent += int64(len(part))
	return io.NopCloser(bytes.NewReader(part)), o.info(), nil
}

func randomObject(size int) *oneObject {
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	return &oneObject{content: content, version: "1", breaksAt: 50_000}
}

func TestReaderKeepsTheContractsOfPackageIO(t *testing.T) {
	for _, size := range []int{0, 1, smallRead, 3*smallRead + 7} {
		o := randomObject(size)
		if err := iotest.TestReader(NewReader(t.Context(), o, o.info(), 2*smallRead), o.content); err != nil {
			t.Errorf("%d bytes: %.200v", size, err)
		}
	}
}

func TestABrokenDownloadContinues(t *testing.T) {
	o := randomObject(1 << 20)
	r, err := OpenReader(t.Context(), o, "k", 256<<10)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, o.content) {
		t.Fatalf("%d bytes, %v", len(got), err)
	}
	if o.sent != int64(len(o.content)) {
		t.Errorf("%d bytes were sent for an object of %d", o.sent, len(o.content))
	}
}

func TestAFailedDownloadIsNotTheEndOfTheObject(t *testing.T) {
	for name, fail := range map[string]func(*oneObject){
		"a closed connection": func(o *oneObject) { o.breaksAt = 0 },
		"another version":     func(o *oneObject) { o.version = "2" },
	} {
		o := randomObject(1 << 20)
		r := NewReader(t.Context(), o, o.info(), 0)
		fail(o)
		_, readErr := io.ReadAll(r)
		_, readAtErr := r.ReadAt(make([]byte, 2), 5)
		for _, err := range []error{readErr, readAtErr} {
			if err == nil || errors.Is(err, io.EOF) || batch.KindOf(err) != batch.Transient {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}
