package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestTheEnvironmentSetsThresholdsAndDerivedConstants(t *testing.T) {
	t.Chdir("testdata")
	thresholds := must(parseThresholds("sizes\n Block 1 8\n Pause 1 8\n local 1 8"))
	dir := t.TempDir()
	index := must(writeOverlay(dir, must(overlay(must(load(".")), thresholds))))
	program := filepath.Join(dir, "program.exe")
	if out, err := exec.Command("go", "build", "-overlay", index, "-o", program).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for values, want := range map[string]string{
		"":                            "64 33 64 1s 100\n",
		"sizes.Block=6":               "6 4 64 1s 100\n",
		"sizes.Pause=5 sizes.local=2": "64 33 64 5ns 2\n",
	} {
		t.Setenv(valuesVar, values)
		if got := string(must(exec.Command(program).CombinedOutput())); got != want {
			t.Errorf("with %q: got %q, want %q", values, got, want)
		}
	}
}

func TestMistakesInTheListAreErrors(t *testing.T) {
	t.Chdir("testdata")
	s := must(load("."))
	for line, want := range map[string]string{
		"Renamed 1 8":           "0 constants are called sizes.Renamed",
		"twice 1 8":             "2 constants are called sizes.twice",
		"Block 1 64":            "must be an integer above its range",
		"length 1 8":            "has no use",
		"scaled 1 8":            "only integer arithmetic",
		"Block 8 1":             "thresholds.txt:2: want a name",
		"Block 1 2\n Block 1 2": "listed twice",
	} {
		thresholds, err := parseThresholds("sizes\n " + line)
		if err == nil {
			_, err = overlay(s, thresholds)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", line, err, want)
		}
	}
}

func TestSeedsDrawTheWholeRangeAndTheNormalValue(t *testing.T) {
	var got []string
	for seed := range uint64(200) {
		got = append(got, fmt.Sprint(draw([]threshold{{"a", 0, 3}}, seed)))
	}
	slices.Sort(got)
	got = slices.Compact(got)
	if want := []string{"[]", "[a=0]", "[a=1]", "[a=2]", "[a=3]"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestReduceKeepsWhatAFailureNeeds(t *testing.T) {
	fails := func(values []string) bool { return slices.Contains(values, "b") && slices.Contains(values, "g") }
	if got := reduce(strings.Fields("a b c d e f g"), fails); !slices.Equal(got, []string{"b", "g"}) {
		t.Errorf("got %q, want b and g", got)
	}
}

// Otherwise a renamed test would fail only a later run whose seeds choose it.
func TestTheListedTestsExist(t *testing.T) {
	for _, listed := range tests {
		declares := func(file string) bool {
			return strings.Contains(string(must(os.ReadFile(file))), "\nfunc "+listed.name+"(")
		}
		if !slices.ContainsFunc(must(filepath.Glob(filepath.Join("../..", listed.pkg.dir, "*_test.go"))), declares) {
			t.Errorf("%s does not exist: correct tests.go", listed.fullName())
		}
	}
}
