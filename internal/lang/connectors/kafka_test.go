package connectors

import "testing"

func TestKafkaSinkFollowsItsOutput(t *testing.T) {
	for _, o := range []Output{{Keyless: true}, {Routed: true}} {
		var k kafkaSink
		k.SetOutput(o)
		if k.cfg.Keyless != o.Keyless || k.cfg.Routed != o.Routed {
			t.Errorf("%+v: keyless %v and routed %v", o, k.cfg.Keyless, k.cfg.Routed)
		}
	}
}
