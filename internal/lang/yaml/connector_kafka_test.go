package yaml

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/lang/pipeline"
)

func TestKafkaSinkWithoutAKeyIsKeylessOnEveryTopic(t *testing.T) {
	for settings, want := range map[string]struct{ keyless, routed bool }{
		"":                           {true, false},
		", key: id":                  {false, false},
		", topic_by: state":          {true, true},
		", key: id, topic_by: state": {false, true},
	} {
		p, err := Parse("p.yaml", []byte(strings.Replace(soldYAML("json", ""), ", key: id", settings, 1)), pipeline.Options{Dir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		if o := p.Decl.Sinks[0].Output(); o.Keyless != want.keyless || o.Routed != want.routed {
			t.Errorf("%q: keyless %v and routed %v, want %+v", settings, o.Keyless, o.Routed, want)
		}
	}
}
