package starter

import (
	"errors"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

func TestAnImportCompilesOnlyNewTexts(t *testing.T) {
	t.Parallel()
	var compiled string
	v := validations{compile: func(text []byte) (*plan.Outline, error) {
		compiled += string(text)
		return &plan.Outline{File: string(text)}, errors.New(string(text))
	}}
	for _, step := range []struct{ texts, want string }{{"aba", "ab"}, {"ac", "c"}, {"abc", "b"}} {
		compiled = ""
		v.begin()
		for _, letter := range step.texts {
			text := string(letter)
			if outline, err := v.validate([]byte(text)); outline.File != text || err.Error() != text {
				t.Errorf("%s gives %s and %v", text, outline.File, err)
			}
		}
		if compiled != step.want {
			t.Errorf("an import of %q compiles %q, want %q", step.texts, compiled, step.want)
		}
	}
}
