package yaml

import (
	"strings"
	"testing"
)

func TestKafkaSinkWithoutAKeyIsKeylessOnEveryTopic(t *testing.T) {
	for settings, want := range map[string]struct{ keyless, routed bool }{
		"":                           {true, false},
		", key: id":                  {false, false},
		", topic_by: state":          {true, true},
		", key: id, topic_by: state": {false, true},
	} {
		p, err := Parse("p.yaml", []byte(strings.Replace(soldYAML("json", ""), ", key: id", settings, 1)), Options{Dir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		if cfg := p.m.sinks[0].target.(*kafkaSink).cfg; cfg.Keyless != want.keyless || cfg.Routed != want.routed {
			t.Errorf("%q: keyless %v and routed %v, want %+v", settings, cfg.Keyless, cfg.Routed, want)
		}
	}
}
