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
