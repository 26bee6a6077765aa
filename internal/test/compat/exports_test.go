package compat

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// exportsFile lists the exports that are new since the last release, and meant for users.
const exportsFile = "exports.txt"

// typeArguments matches those of the generic type in a name that apidiff reports.
var typeArguments = regexp.MustCompile(`\[.*\]`)

// exportProblems compares the exports that a stub has gained with a list in the format of exportsFile.
func exportProblems(t *testing.T, before, after []byte, list string) (problems []string) {
	t.Helper()
	reasons := map[string]string{}
	for line := range strings.Lines(list) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' {
			name, reason, _ := strings.Cut(line, ":")
			reasons[name] = reason
		}
	}
	changes := compareStubs(t, before, after)
	for i, change := range changes {
		changes[i] = typeArguments.ReplaceAllString(change, "")
	}
	slices.Sort(changes)
	for _, change := range slices.Compact(changes) { // a method of a generic type is reported for each instantiation
		name, added := strings.CutSuffix(strings.TrimPrefix(change, "- "), ": added")
		if !added || isStubArtifact(name) {
			continue
		}
		if reasons[name] == "" {
			problems = append(problems, fmt.Sprintf("%s is a new export: make it internal, or say why users need it", name))
		}
		delete(reasons, name)
	}
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		problems = append(problems, fmt.Sprintf("%s is not a new export: remove its line", name))
	}
	return problems
}

// isStubArtifact reports whether a stub declares a name only so that apidiff compares a constraint.
func isStubArtifact(name string) bool {
	return strings.HasSuffix(name, "_typeParams") || strings.HasPrefix(name, "TypeSet_")
}

func TestNewExportsAreMeantForUsers(t *testing.T) {
	t.Parallel()
	released := readFile(t, releases[len(releases)-1].path(apiFile))
	for _, problem := range exportProblems(t, released, currentAPI(t), string(readFile(t, exportsFile))) {
		t.Errorf("%s: %s", exportsFile, problem)
	}
}

func TestUnlistedExportsAreFound(t *testing.T) {
	t.Parallel()
	const (
		before = "type P_T struct{}\ntype exposed struct{}\nvar P_V exposed\n"
		after  = "type P_T struct{ Field int }\ntype exposed struct{}\nvar P_V exposed\n" +
			"func (exposed) Method()\nfunc P_Listed()\nfunc P_NoReason()\nfunc P_Unlisted()\n"
		list = "# a comment\nP_Listed: a reason\nP_NoReason:\nP_Gone: a reason\n"
	)
	var got []string
	for _, problem := range exportProblems(t, []byte(before), []byte(after), list) {
		got = append(got, strings.Fields(problem)[0])
	}
	slices.Sort(got)
	if want := []string{"P_Gone", "P_NoReason", "P_T.Field", "P_Unlisted", "exposed.Method"}; !slices.Equal(got, want) {
		t.Errorf("the problems concern %q, want %q", got, want)
	}
}
