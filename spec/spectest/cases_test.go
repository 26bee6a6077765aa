package spectest_test

import (
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/spec/spectest"
)

// TestCases runs the pipelines in testdata/cases, which bring their tests.
func TestCases(t *testing.T) {
	paths, err := filepath.Glob(filepath.Join("testdata", "cases", "*.yaml"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no cases: %v", err)
	}
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			p, all, err := spec.LoadTests(path, spec.Options{})
			if err != nil {
				t.Fatal(err)
			}
			for _, test := range all {
				out, err := spectest.RunTest(t.Context(), p, test, spectest.Options{})
				if err != nil {
					t.Fatal(err)
				}
				for _, f := range out.Failures {
					t.Errorf("%s: %s", test.Name, f)
				}
			}
		})
	}
}
