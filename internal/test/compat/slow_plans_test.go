//go:build !record

package compat

import (
	"regexp"
	"strings"
	"testing"
)

func TestDoctorsAdviceReplacesSlowPlans(t *testing.T) {
	t.Parallel()
	w := unpack(t, "7e3183f9/relational-sql")
	w.resume()
	findings := w.do("doctor PIPELINE")
	advice := regexp.MustCompile(`cheaper to maintain.*?((?: --rebuild \w+)+)`).FindAllStringSubmatch(findings, -1)
	if advice == nil {
		t.Fatalf("doctor advises no rebuild:\n%s", findings)
	}
	for _, match := range advice {
		w.do("migrate PIPELINE" + match[1])
	}
	w.do(runLine)
	if findings := w.do("doctor PIPELINE"); strings.Contains(findings, "stored plans") {
		t.Errorf("the advice remains:\n%s", findings)
	}
	w.verify()
}
