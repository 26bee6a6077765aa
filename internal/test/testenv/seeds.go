package testenv

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
)

const (
	// FirstSeedVar holds the first seed of each random test. scripts/test --explore draws a new one.
	FirstSeedVar = "TRIDENTD_TEST_FIRST_SEED"

	// SeedsVar selects exactly the given seeds: "FIRST,COUNT" or "SEED".
	SeedsVar = "TRIDENTD_TEST_SEEDS"
)

// failedSeeds has the seeds that have found a fault, by the name of their test. They run every time.
var failedSeeds = map[string][]uint64{
	"TestAdHoc":             {41704494},
	"TestEditedEqualsNew":   {94, 178, 170410122, 191701980, 41706468, 41706473},
	"TestLayers":            {41704521},
	"TestRandomChains":      {533},
	"TestRandomDeployments": {41704494},
	"TestRandomEdits":       {41704502, 41704571, 41704589},
	"TestRandomSettings":    {197, 257, 295, 400, 618, 861, 862, 1097, 1367, 1473},
}

// Seeds returns n consecutive seeds for a random test, followed by its failedSeeds, and logs how to repeat them. They
// begin at FirstSeedVar, or at 1 as in a plain go test. SeedsVar overrides all of that.
func Seeds(t testing.TB, n int) []uint64 {
	t.Helper()
	first, count, err := chooseSeeds(os.Getenv(FirstSeedVar), os.Getenv(SeedsVar), n)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("to repeat these seeds, set %s=%d,%d (or =SEED for one of them)", SeedsVar, first, count)
	seeds := make([]uint64, count)
	for i := range seeds {
		seeds[i] = first + uint64(i)
	}
	if os.Getenv(SeedsVar) == "" {
		seeds = append(seeds, failedSeeds[t.Name()]...)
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

func chooseSeeds(firstText, override string, n int) (first uint64, count int, err error) {
	if override != "" {
		return parseSeeds(override)
	}
	if firstText == "" {
		return 1, n, nil
	}
	first, err = strconv.ParseUint(firstText, 10, 64)
	if err != nil {
		return 0, 0, fmt.Errorf("%s=%s: want a number, such as 1", FirstSeedVar, firstText)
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
