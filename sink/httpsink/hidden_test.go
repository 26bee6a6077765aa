package httpsink

import (
	"testing"

	"github.com/tridentd/tridentd/sink"
)

func TestOnlyTheInitialEncoderWritesHiddenFields(t *testing.T) {
	type login struct {
		User  string
		Token string `json:"-"`
	}
	target := JSON[login]("http://127.0.0.1:1")
	for want, encode := range map[string]func(login, *sink.Record) error{
		`{"user":"u","token":"t"}`: target.InitialEncoder(),
		`{"user":"u"}`:             target.Encode,
	} {
		var r sink.Record
		if err := encode(login{"u", "t"}, &r); err != nil || string(r.Value) != want {
			t.Errorf("got %s, %v; want %s", r.Value, err, want)
		}
	}
}
