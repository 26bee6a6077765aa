package remedy

import "testing"

func TestFillCompletesQuotedCommandsOnly(t *testing.T) {
	const text = "FILE is gone (run `tridentd repair FILE`, or `tridentd offsets reset FILE --to 3`)"
	for _, c := range []struct{ pipeline, data, want string }{
		{"a.yaml", "", "FILE is gone (run `tridentd repair a.yaml`, or `tridentd offsets reset a.yaml --to 3`)"},
		{"it's $1.yaml", "my data", "FILE is gone (run `tridentd repair 'it'\\''s $1.yaml' --data 'my data'`, " +
			"or `tridentd offsets reset 'it'\\''s $1.yaml' --to 3 --data 'my data'`)"},
	} {
		if got := Fill(text, c.pipeline, c.data); got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}
