package usercode

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

type service struct{ rate int }

func (s *service) small(cents int) int { return cents * s.rate }

//go:noinline
func (s *service) large(cents int) int { return cents + s.rate }

func TestAMethodValueHasThePositionOfItsMethod(t *testing.T) {
	s := &service{rate: 2}
	var stringer fmt.Stringer = &strings.Builder{}
	for _, c := range []struct {
		function any
		want     string
	}{
		{s.small, `^usercode\.\(\*service\)\.small \(at usercode_test\.go:12\)$`},
		{s.large, `^usercode\.\(\*service\)\.large \(at usercode_test\.go:15\)$`},
		{new(regexp.Regexp).FindAllString, `^regexp\.\(\*Regexp\)\.FindAllString \(at regexp\.go:\d+\)$`},
		{stringer.String, `^fmt\.Stringer\.String$`},
	} {
		if got := Describe(c.function); !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}
