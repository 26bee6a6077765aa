package main

import (
	"strings"
	"testing"
)

func TestTheTableAddsUpCPUTimesAndListsTheLargestFirst(t *testing.T) {
	const times = "test\t1.0\t0.5\t/src/a\n" +
		"compile\t9.0\t2.0\tmodule/large\n" +
		"server\t3.0\t1.0\tprivate kafka\n" +
		"test\t20.0\t4.0\t/src/b\n" +
		"compile\t1.0\t0.0\tmodule/small\n" +
		"server\t2.0\t1.0\tprivate kafka\n" +
		"link\t2.0\t0.5\tmodule/a.test\n"
	const want = `  seconds processes
     12.0         2  compiling
     11.0         1    large
      2.5         1  linking
     25.5         2  test binaries
     24.0         1    b
      1.5         1    a
      7.0         2  servers
      7.0         2    private kafka
     47.0         7  in all
`
	var out strings.Builder
	if err := printUsage(strings.NewReader(times), &out, []string{"/src/", "module/"}); err != nil {
		t.Fatal(err)
	}
	if out.String() != want {
		t.Errorf("the table is\n%s\nwant\n%s", &out, want)
	}
}

func TestAMalformedCPUTimeIsAnError(t *testing.T) {
	for _, times := range []string{"Killed\n", "test\tlong\t0.5\ta\n"} {
		if _, err := readUsage(strings.NewReader(times)); err == nil {
			t.Errorf("%q is accepted", times)
		}
	}
}
