package kafka

import (
	"testing"

	"github.com/tridentd/tridentd/emitter"
)

func TestReserveKeepsToLimits(t *testing.T) {
	const asked = 2 * DefaultMaxBuffer
	for _, c := range []struct{ setting, memory, usual, reserved int64 }{
		{usual: DefaultMaxBuffer, reserved: asked},
		{setting: 1 << 20, usual: 1 << 20, reserved: 1 << 20},
		{memory: 1 << 20, usual: 1 << 20, reserved: 1 << 20},
		{memory: asked - 1, usual: DefaultMaxBuffer, reserved: asked - 1},
	} {
		cfg := Config{Brokers: []string{"127.0.0.1:1"}, Topics: []string{"t"}, MaxBuffer: c.setting}
		e, err := New("in", cfg, emitter.Env{Buffer: c.memory}) // it does not connect
		if err != nil {
			t.Fatal(err)
		}
		e.Reserve(asked)
		if e.maxBuffer() != c.reserved {
			t.Errorf("%+v: %d bytes are reserved", c, e.maxBuffer())
		}
		e.Reserve(0)
		if e.maxBuffer() != c.usual {
			t.Errorf("%+v: %d bytes remain", c, e.maxBuffer())
		}
	}
}
