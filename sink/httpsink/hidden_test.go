package httpsink

import (
	"testing"

	"github.com/tridentd/tridentd/sink"
)

func TestHiddenFieldsAreNotWritten(t *testing.T) {
	type login struct {
		User  string
		Token string `json:"-"`
	}
	target := JSON[login]("http://127.0.0.1:1")
	const want = `{"user":"u"}`
	var r sink.Record
	if err := target.Encode(login{"u", "t"}, &r); err != nil || string(r.Value) != want {
		t.Errorf("got %s, %v; want %s", r.Value, err, want)
	}
}
