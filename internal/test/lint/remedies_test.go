package lint

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// neverPermanent lists the codes that do not stop a run, by the name of their constant without "Code".
var neverPermanent = map[string]string{
	"GroupMembers":     "the group only mirrors offsets",
	"GroupCoordinator": "the group only mirrors offsets",
	"GroupLost":        "the offsets are written again",
	"GroupAhead":       "the group is left alone until the store has passed it",
	"Loading":          "only a read gets it, until the load is applied",
	"ZKEnsemble":       "only doctor reports it",
	"ZKRolledBack":     "a new session is opened",
	"ZKExpired":        "a new session is opened, and a lost lock has its own code",
}

var (
	remedyTest   = regexp.MustCompile(`(?m)^func TestRemedyFor(\w+)\(`)
	permanentUse = regexp.MustCompile(`batch\.Permanent, batch\.Code(\w+)`)
)

// A test named TestRemedyForXyz, with any suffix, provokes batch.CodeXyz, follows the printed remedy, and checks that the
// pipeline then runs and has the right totals. e2e.Advice helps with that.
func TestEveryPermanentCodeHasARemedyTest(t *testing.T) {
	codes := errorCodes(t)
	names := slices.Sorted(maps.Keys(codes))
	tested := map[string]bool{}
	texts(t, func(file string, content []byte) {
		switch {
		case strings.HasSuffix(file, "_test.go"):
			for _, m := range remedyTest.FindAllSubmatch(content, -1) {
				code := longestPrefix(string(m[1]), names)
				if code == "" {
					t.Errorf("%s: TestRemedyFor%s names no code", file, m[1])
				}
				tested[code] = true
			}
		case strings.HasSuffix(file, ".go"):
			for _, m := range permanentUse.FindAllSubmatch(content, -1) {
				if why, ok := neverPermanent[string(m[1])]; ok {
					t.Errorf("%s: Code%s is permanent here, but neverPermanent says: %s", file, m[1], why)
				}
			}
		}
	})
	for _, name := range names {
		if _, exempt := neverPermanent[name]; !exempt && !tested[name] {
			t.Errorf("no test follows the remedy of %s: add TestRemedyFor%s", codes[name], name)
		}
	}
	for name := range neverPermanent {
		if codes[name] == "" {
			t.Errorf("neverPermanent lists Code%s, which does not exist", name)
		}
	}
}

// longestPrefix returns the longest of the sorted names with which s begins, or "".
func longestPrefix(s string, sorted []string) string {
	for _, name := range slices.Backward(sorted) {
		if strings.HasPrefix(s, name) {
			return name
		}
	}
	return ""
}
