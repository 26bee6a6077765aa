package testenv

import (
	"slices"
	"testing"
)

func TestSeeds(t *testing.T) {
	for _, c := range []struct {
		first, override string
		want            []uint64
	}{
		{want: []uint64{1, 2}},
		{first: "255", want: []uint64{255, 256}},
		{first: "255", override: "0", want: []uint64{0}},
		{first: "255", override: "7,3", want: []uint64{7, 8, 9}},
	} {
		t.Setenv(FirstSeedVar, c.first)
		t.Setenv(SeedsVar, c.override)
		if got := Seeds(t, 2); !slices.Equal(got, c.want) {
			t.Errorf("first %q, override %q: seeds %v, want %v", c.first, c.override, got, c.want)
		}
	}
}

func TestShare(t *testing.T) {
	t.Setenv(SeedsVar, "")
	for _, c := range []struct {
		first, full string
		want        []int
	}{
		{want: []int{1, 4}},
		{first: "9", want: []int{0, 3}},
		{first: "10", want: []int{1, 4}},
		{first: "11", want: []int{2}},
		{first: "11", full: "1", want: []int{0, 1, 2, 3, 4}},
	} {
		t.Setenv(FirstSeedVar, c.first)
		t.Setenv(FullVar, c.full)
		chosen := Share(t, 3)
		got := slices.DeleteFunc([]int{0, 1, 2, 3, 4}, func(i int) bool { return !chosen(i) })
		if !slices.Equal(got, c.want) {
			t.Errorf("first %q, full %q: cases %v, want %v", c.first, c.full, got, c.want)
		}
	}
}

func TestInvalidSeedsAreRefused(t *testing.T) {
	for _, override := range []string{"x", "1-5", "1,", "1,0", "1,-2", ",3"} {
		if _, _, err := chooseSeeds("", override, 2); err == nil {
			t.Errorf("no error for the seeds %q", override)
		}
	}
	if _, _, err := chooseSeeds("HEAD", "", 2); err == nil {
		t.Error("no error for a first that is not a hash")
	}
}

func TestFailedSeedsRunAgain(t *testing.T) {
	failedSeeds[t.Name()] = []uint64{99}
	defer delete(failedSeeds, t.Name())
	t.Setenv(FirstSeedVar, "5")
	t.Setenv(SeedsVar, "")
	if got, want := Seeds(t, 2), []uint64{5, 6, 99}; !slices.Equal(got, want) {
		t.Errorf("seeds %v, want %v", got, want)
	}
}
