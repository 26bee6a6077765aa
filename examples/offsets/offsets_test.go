package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/replay/replaytest"
)

// asProgram is a variable that makes the test binary act as the example's program.
const asProgram = "OFFSETS_TEST_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		main()
	}
	// The pipeline needs addresses to be valid. A replay of recorded input never connects to them.
	os.Setenv("ZOOKEEPER", "zookeeper.invalid:2181")
	os.Setenv("KAFKA_BROKERS", "kafka.invalid:9092")
	m.Run()
}

func TestReplay(t *testing.T) {
	replaytest.Verify(t, Words, replaytest.Recorded("testdata")) // or replaytest.Live{}, for what the topic holds
}

func TestTheREADMEQuotesThisExample(t *testing.T) {
	source := read(t, "main.go") + read(t, "offsets_test.go")
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(read(t, "../../README.md"), -1)
	if len(blocks) != 2 {
		t.Fatalf("the README has %d blocks of Go, want the pipeline and its test", len(blocks))
	}
	for _, block := range blocks {
		if !strings.Contains(source, block[1]) {
			t.Errorf("the example does not have this code:\n%s", block[1])
		}
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
