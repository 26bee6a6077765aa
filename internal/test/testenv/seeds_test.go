package testenv

import (
	"slices"
	"testing"
)

func TestSeeds(t *testing.T) {
	for _, c := range []struct {
		commit, override string
		want             []uint64
	}{
		{want: []uint64{1, 2}},
		{commit: "00000ff", want: []uint64{255, 256}},
		{commit: "00000ff0123456789abcdef0123456789abcdef0", want: []uint64{255, 256}},
		{commit: "00000ff", override: "0", want: []uint64{0}},
		{commit: "00000ff", override: "7,3", want: []uint64{7, 8, 9}},
	} {
		t.Setenv(CommitVar, c.commit)
		t.Setenv(SeedsVar, c.override)
		if got := Seeds(t, 2); !slices.Equal(got, c.want) {
			t.Errorf("commit %q, override %q: seeds %v, want %v", c.commit, c.override, got, c.want)
		}
	}
}

func TestShare(t *testing.T) {
	t.Setenv(SeedsVar, "")
	for _, c := range []struct {
		commit, full string
		want         []int
	}{
		{want: []int{1, 4}},
		{commit: "9", want: []int{0, 3}},
		{commit: "a", want: []int{1, 4}},
		{commit: "b", want: []int{2}},
		{commit: "b", full: "1", want: []int{0, 1, 2, 3, 4}},
	} {
		t.Setenv(CommitVar, c.commit)
		t.Setenv(FullVar, c.full)
		chosen := Share(t, 3)
		got := slices.DeleteFunc([]int{0, 1, 2, 3, 4}, func(i int) bool { return !chosen(i) })
		if !slices.Equal(got, c.want) {
			t.Errorf("commit %q, full %q: cases %v, want %v", c.commit, c.full, got, c.want)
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
		t.Error("no error for a commit that is not a hash")
	}
}
