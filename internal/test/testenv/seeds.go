package testenv

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
)

const (
	// CommitVar holds the hash of the commit that chooses the seeds. scripts/test sets it, unless it is set already.
	CommitVar = "TRIDENTD_TEST_COMMIT"

	// SeedsVar overrides the commit's choice. "FIRST,COUNT" selects consecutive seeds, and "SEED" selects one.
	SeedsVar = "TRIDENTD_TEST_SEEDS"
)

// commitDigits is how many digits of a commit's hash make the first seed.
const commitDigits = 7

// Seeds returns n consecutive seeds for a random test, and logs how to repeat them. The commit in CommitVar chooses the
// first one, so that each commit tries other cases. Without a commit, as in a plain go test, the first seed is 1.
// SeedsVar overrides both the first seed and n.
func Seeds(t testing.TB, n int) []uint64 {
	t.Helper()
	first, count, err := chooseSeeds(os.Getenv(CommitVar), os.Getenv(SeedsVar), n)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("to repeat these seeds, set %s=%d,%d (or =SEED for one of them)", SeedsVar, first, count)
	seeds := make([]uint64, count)
	for i := range seeds {
		seeds[i] = first + uint64(i)
	}
	return seeds
}

// Share deals the cases of a large matrix into n shares, and returns a function that reports whether to run the i-th
// case. The first of Seeds chooses the share. A full run has all cases.
func Share(t testing.TB, n int) (chosen func(i int) bool) {
	t.Helper()
	if Full() {
		return func(int) bool { return true }
	}
	share := int(Seeds(t, 1)[0] % uint64(n))
	return func(i int) bool { return i%n == share }
}

func chooseSeeds(commit, override string, n int) (first uint64, count int, err error) {
	if override != "" {
		return parseSeeds(override)
	}
	if commit == "" {
		return 1, n, nil
	}
	first, err = strconv.ParseUint(commit[:min(len(commit), commitDigits)], 16, 64)
	if err != nil {
		return 0, 0, fmt.Errorf("%s=%s: want the hash of a commit, such as 7e3183f9", CommitVar, commit)
	}
	return first, n, nil
}

func parseSeeds(text string) (first uint64, count int, err error) {
	firstText, countText, hasCount := strings.Cut(text, ",")
	if !hasCount {
		countText = "1"
	}
	first, firstErr := strconv.ParseUint(firstText, 10, 64)
	count, countErr := strconv.Atoi(countText)
	if firstErr != nil || countErr != nil || count < 1 {
		return 0, 0, fmt.Errorf("%s=%s: want SEED or FIRST,COUNT, such as 1,2000", SeedsVar, text)
	}
	return first, count, nil
}
