package main

import (
	_ "embed"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
)

//go:embed thresholds.txt
var thresholdsText string

// threshold is a constant that a seed may shrink.
type threshold struct {
	name        string // such as internal/base/index.maxMoved
	least, most int64
}

func parseThresholds(text string) (all []threshold, _ error) {
	var pkg string
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		if strings.TrimSpace(line) == "" {
			continue
		}
		if !strings.HasPrefix(line, " ") {
			pkg = strings.TrimSpace(line)
			continue
		}
		var t threshold
		if _, err := fmt.Sscanln(line, &t.name, &t.least, &t.most); err != nil || t.least < 0 || t.least > t.most {
			return nil, fmt.Errorf("thresholds.txt:%d: want a name, its least value and its greatest", i+1)
		}
		t.name = pkg + "." + t.name
		if slices.ContainsFunc(all, func(other threshold) bool { return other.name == t.name }) {
			return nil, fmt.Errorf("thresholds.txt:%d: %s is listed twice", i+1, t.name)
		}
		all = append(all, t)
	}
	return all, nil
}

// randomFor returns random numbers that depend only on a seed and a name. An edit of one threshold thus leaves the
// values of the others as they are.
func randomFor(seed uint64, name string) *rand.Rand {
	return rand.New(rand.NewPCG(xxhash.Sum64String(fmt.Sprint(name, " ", seed)), seed))
}

// draw returns NAME=VALUE for each threshold that a seed shrinks. Some paths need many small thresholds at once, while
// others are bypassed if an earlier threshold is small. So seeds differ in how many they shrink.
func draw(thresholds []threshold, seed uint64) (values []string) {
	shares := []float64{0.5, 0.8, 1}
	share := shares[randomFor(seed, "share").IntN(len(shares))]
	for _, t := range thresholds {
		if r := randomFor(seed, t.name); r.Float64() < share {
			values = append(values, fmt.Sprintf("%s=%d", t.name, t.draw(r)))
		}
	}
	return values
}

// draw returns the least value in a quarter of the cases. Otherwise each order of magnitude is equally likely.
func (t threshold) draw(r *rand.Rand) int64 {
	if r.IntN(4) == 0 {
		return t.least
	}
	low, high := float64(t.least+1), float64(t.most+2) // shifted by one, because the least value may be 0
	return min(int64(low*math.Pow(high/low, r.Float64()))-1, t.most)
}

// reduce returns a subset of the values with which a test still fails. It drops ever smaller groups of them.
func reduce(values []string, fails func([]string) bool) []string {
	for size := len(values); size > 0; size /= 2 {
		for at := 0; at < len(values); {
			rest := slices.Concat(values[:at], values[min(at+size, len(values)):])
			if fails(rest) {
				values = rest
			} else {
				at += size
			}
		}
	}
	return values
}
