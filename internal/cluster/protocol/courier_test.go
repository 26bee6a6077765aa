package protocol

import (
	"testing"

	"github.com/tridentd/tridentd/internal/base/spill"
)

// The courier sends to itself, so the count includes the acknowledgements.
func TestOnlyLargeBodiesCostMoreThanOneMessage(t *testing.T) {
	var queue []Envelope
	c := NewCourier(CourierConfig{
		Flow: Flow{Small: 10, Whole: 100, Piece: 20, Window: 40}, Epoch: 1,
		NeedsRun: func(Run) bool { return true },
		NewSpace: func() *spill.Space { return nil },
		Transmit: func(e Envelope) { queue = append(queue, e) },
	})
	for step, frame := range []struct {
		run            uint64
		size, messages int
	}{{1, 60, 1}, {1, 60, 6}, {1, 40, 1}, {1, 10, 1}, {1, 20, 2}, {2, 100, 1}, {3, 110, 12}} {
		body := spill.BlocksOf()
		for range frame.size / 10 {
			body.Append(make([]byte, 10))
		}
		queue = nil
		c.Send(Envelope{0, 1, Frame{Run{1, frame.run}, FrameID{Step: uint32(step)}, body}})
		arrived := 0
		for i := 0; i < len(queue); i++ {
			if e, ok := c.Receive(queue[i]); ok {
				arrived += int(e.Message.(Frame).Body.Size())
			}
		}
		if len(queue) != frame.messages || arrived != frame.size {
			t.Errorf("%+v: %d bytes have arrived after %d messages", frame, arrived, len(queue))
		}
	}
}
