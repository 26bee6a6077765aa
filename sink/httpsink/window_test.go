package httpsink

import (
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// asStream returns out as a stream with room for about a number of rows. read counts the rows of its latest reading.
func asStream(out *sink.Output, room int, read *atomic.Int64) *sink.Output {
	records := out.Parts[0].Records
	streamed := *out
	streamed.Parts = nil
	streamed.Stream = sink.NewStream(func(yield func(sink.Part) bool) error {
		read.Store(0)
		for some := range slices.Chunk(records, 7) {
			read.Add(int64(len(some)))
			if !yield(sink.Part{Records: some}) {
				break
			}
		}
		return nil
	})
	streamed.Stream.Room = int64(room * records[0].Size())
	return &streamed
}

func TestOutputThatExceedsTheMemoryIsSentInPieces(t *testing.T) {
	const rows, room = 20_000, 2000
	s := serve(t)
	var read atomic.Int64
	s.answer = func(n int, w http.ResponseWriter) bool {
		if held := int(read.Load()) - len(takenNumbers(t, s)); held > room {
			t.Errorf("request %d: %d rows are in memory", n, held)
		}
		if n == 5 { // the service applies it nevertheless
			w.WriteHeader(http.StatusGatewayTimeout)
		}
		return true
	}
	target := JSON[int](s.URL)
	out := asStream(batchOf(t, target, 1, numbers(rows)...), room, &read)
	log := new(memoryLog)
	k := start(t, target, log, rows)
	if !sink.Streams(k) {
		t.Fatal("the sink takes no stream")
	}
	if err := send(t, k, out); batch.KindOf(err) != batch.Transient {
		t.Fatal(err)
	}
	if err := send(t, start(t, target, log, firstRows), out); err != nil {
		t.Fatal(err)
	}
	if got := takenNumbers(t, s); !slices.Equal(got, numbers(rows)) {
		t.Errorf("the service has %d rows", len(got))
	}
}

func TestMaxRowsCutsARequestThatExceedsTheMemory(t *testing.T) {
	s := serve(t)
	target := JSON[int](s.URL)
	out := asStream(batchOf(t, target, 1, numbers(100)...), 10, new(atomic.Int64))
	err := send(t, start(t, target, new(memoryLog), firstRows), out)
	if batch.CodeOf(err) != batch.CodeBatchTooLarge || !strings.Contains(err.Error(), "5") {
		t.Fatalf("got %v, want an error that suggests 5 rows", err)
	}
	if err := send(t, start(t, target.MaxRows(5), new(memoryLog), firstRows), out); err != nil {
		t.Fatal(err)
	}
	if got := takenNumbers(t, s); !slices.Equal(got, numbers(100)) {
		t.Errorf("the service has %v", got)
	}
}
