package protocol

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
)

const wireSlots = 3

// samples holds one message of each type. No field is zero, so a field that the encoding omits is noticed.
var samples = []Message{
	Decision{
		Master: 1, Seq: 2, Placement: Placement{3, true, 2}, Committed: Ref{4, batch.Attempt{Epoch: 5, N: 6}}, Owner: 7,
		Begun: 1 << 40, Live: []uint64{9, 10}, Probe: true, Finished: true,
	},
	Report{
		Slot: 2, Epoch: 3, Seq: 4, Worker: "host-1", Restored: true, Generation: 5, Master: 6, Applied: 7,
		Receipts: "out", Progress: Progress{8, 1 << 50},
	},
	Call{
		Run: Run{1, 2}, Step: 3, Kind: Prepare, Ref: Ref{5, batch.Attempt{Epoch: 6, N: 7}},
		Previous: Ref{4, batch.Attempt{Epoch: 8, N: 9}}, Owners: []batch.Epoch{10, 11, 12},
		Needs: []FrameID{{1, 2}, {2, 0}}, Body: []byte("request"),
	},
	Frame{Run{3, 4}, FrameID{5, 2}, spill.BlocksOf([]byte("some"), []byte("deltas"))},
	Reply{Run: Run{3, 4}, Step: 5, Slot: 1, Sent: []int{0, 2}, Failed: true, Body: spill.BlocksOf([]byte("error"))},
	Piece{Parcel: Frame{Run{1, 4}, FrameID{5, 2}, spill.BlocksOf([]byte("deltas"))}, Sender: 6, Index: 7, Last: true},
	Ack{Run: Run{3, 4}, Step: 5, By: 2, Pieces: 6},
	Failure{Run{3, 4}, 2, []byte("error")},
}

func requireNoZeroField(t *testing.T, path string, v reflect.Value) {
	if v.IsZero() {
		t.Errorf("the sample does not set %s", path)
	}
	if v.Kind() == reflect.Struct {
		for i := range v.NumField() {
			requireNoZeroField(t, path+"."+v.Type().Field(i).Name, v.Field(i))
		}
	}
}

func TestMessagesSurviveEncoding(t *testing.T) {
	for _, m := range samples {
		requireNoZeroField(t, reflect.TypeOf(m).Name(), reflect.ValueOf(m))
		sent := Envelope{To: 1, Epoch: 300, Message: m}
		if got, err := Decode(Encode(nil, sent), 1, wireSlots); err != nil || !reflect.DeepEqual(got, sent) {
			t.Errorf("sent %+v, got %+v, %v", sent, got, err)
		}
	}
}

func TestMalformedMessagesAreRefused(t *testing.T) {
	for _, m := range samples {
		b := Encode(nil, Envelope{Message: m})
		for n := range b {
			if _, err := Decode(b[:n], 0, wireSlots); !errors.Is(err, enc.ErrMalformed) {
				t.Errorf("%T cut to %d bytes: %v", m, n, err)
			}
		}
		if _, err := Decode(append(b, 0), 0, wireSlots); !errors.Is(err, enc.ErrMalformed) {
			t.Errorf("%T with a trailing byte: %v", m, err)
		}
		if _, namesNoSlot := m.(Decision); !namesNoSlot {
			if _, err := Decode(b, 0, wireSlots-1); !errors.Is(err, enc.ErrMalformed) {
				t.Errorf("%T of a larger cluster: %v", m, err)
			}
		}
	}
}

// Whatever Decode accepts can be encoded again, and does not crash a master or a slot.
func FuzzDecode(f *testing.F) {
	for _, m := range samples {
		f.Add(Encode(nil, Envelope{Message: m}))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := Decode(b, 0, wireSlots)
		if err != nil {
			return
		}
		canonical := Encode(nil, e)
		if again, err := Decode(canonical, 0, wireSlots); err != nil || !bytes.Equal(Encode(nil, again), canonical) {
			t.Fatalf("%+v became %+v, %v", e, again, err)
		}
		p := Placement{Generation: 1, Seeded: true}
		NewMaster(1, wireSlots, Ref{}, p).Receive(e)
		s := NewSlot(0, 1, "worker")
		s.Restored(1, 0, nil)
		s.Receive(Envelope{Message: Decision{Master: 1, Seq: 1, Placement: p}})
		c := NewCourier(CourierConfig{
			Epoch: 1, NeedsRun: s.NeedsRun, NewSpace: func() *spill.Space { return nil }, Transmit: func(Envelope) {},
		})
		if e, ok := c.Receive(e); ok {
			s.Receive(e)
		}
	})
}
