package main

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/cli"
)

func TestCommandsWorkOnTheSpool(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("TRIDENTD_DATA_DIR", "")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	expect := func(command string, status int, want string) {
		t.Helper()
		var out, log bytes.Buffer
		got := cli.Execute(t.Context(), strings.Fields(command), &out, &log, pipeline())
		if got != status || !strings.Contains(out.String()+log.String(), want) {
			t.Fatalf("%s: exit %d, want %d and %q\n%s%s", command, got, status, want, &out, &log)
		}
	}
	const run = "run --until caught-up --listen off"
	check(os.Mkdir("spool", 0o700))
	check(os.WriteFile("spool/0", []byte("to be or"), 0o600))
	expect(run, 0, "")
	check(os.WriteFile("spool/1", []byte("not to be"), 0o600))
	expect("lag --format json", 0, `"lag": 1,`)
	expect(run, 0, "")
	expect("query counts --format csv", 0, "be,2\nnot,1\nor,1\nto,2\n")
	expect("replay --verify", 0, "2 records")

	check(os.Remove("spool/1"))
	expect(run, 4, "log_truncated")
	expect("offsets reset --to latest --yes", 0, "")
	expect(run, 0, "")
}

func TestReadReturnsTheFirstRecordOfItsRange(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"0", "1", "2", "3"} {
		if err := os.WriteFile(name, []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	got, err := spool(".").Read(t.Context(), 0, 1, 3)
	if err != nil || len(got) != 1 || got[0].Offset != 1 || string(got[0].Value) != "1" {
		t.Errorf("got %v, %v", got, err)
	}
}
