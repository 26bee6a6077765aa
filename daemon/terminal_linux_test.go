package daemon_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

// openTerminal returns the two ends of a new terminal. The caller closes tty.
func openTerminal(t testing.TB) (master, tty *os.File) {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = master.Close() }) // the test may have closed it
	number, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	if err := errors.Join(err, unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0)); err != nil {
		t.Fatal(err)
	}
	tty, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	return master, tty
}

// shownOnTerminal runs tridentd, and returns what it writes to a standard error that is a terminal.
func shownOnTerminal(t *testing.T, args ...string) string {
	t.Helper()
	master, tty := openTerminal(t)
	cmd := exec.CommandContext(t.Context(), "tridentd", args...)
	cmd.Stderr = tty
	if err := errors.Join(cmd.Start(), tty.Close()); err != nil {
		t.Fatal(err)
	}
	shown, _ := io.ReadAll(master) // a terminal ends with EIO
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%v\n%s", err, shown)
	}
	return strings.ReplaceAll(string(shown), "\r\n", "\n")
}

func TestABoundedRunOnATerminalSaysHowToReadItsResults(t *testing.T) {
	t.Parallel()
	failing := e2e.SQLJob(t, e2e.ShopTables+e2e.Lines("SET on_bad_record = 'fail_view';",
		"CREATE MATERIALIZED VIEW inverse AS SELECT id, 1 / amount AS x FROM orders;", e2e.RevenueView))
	failing.Put("orders.jsonl", e2e.Lines(`{"id":1,"shop":"a","amount":0}`))
	failing.Put("clicks.jsonl", "")

	// This one has the engine's own state _rejected.
	j := e2e.ShopJob(t)
	j.Put("skipping.yaml", e2e.Lines("pipeline: skipping", "on_bad_record: skip",
		"sources: {clicks: {file: {paths: [clicks.jsonl]}, decode: json}}",
		"streams: {pages: {from: clicks, steps: [{group_by: [page]}, {aggregate: {n: count()}}]}}"))
	skipping := j.Dir + "/skipping.yaml"

	ending := regexp.MustCompile("\n(.*)\nRead one with `(.*)`\n$")
	for _, c := range []struct{ file, names, column string }{
		{j.File, "Views: revenue, pages", "total"},
		{failing.File, "Views: revenue", "total"},
		{skipping, "States: pages", "page"},
		{"../examples/flights/flights.yaml", "States: by_carrier, daily, routes", "mean_delay"},
	} {
		args := []string{"run", c.file, "--data", t.TempDir() + "/my data", "--until", "caught-up", "--listen", "off"}
		shown := shownOnTerminal(t, args...)
		found := ending.FindStringSubmatch(shown)
		if found == nil || found[1] != c.names {
			t.Fatalf("want %q and a command at the end of:\n%s", c.names, shown)
		}
		out, err := exec.Command("sh", "-c", found[2]).CombinedOutput()
		if err != nil || !strings.Contains(string(out), c.column) {
			t.Errorf("%s: %v\n%s", found[2], err, out)
		}

		// Scripts rely on the last line.
		out, err = exec.Command("tridentd", args...).CombinedOutput()
		if err != nil || strings.Contains(string(out), c.names) {
			t.Errorf("without a terminal: %v\n%s", err, out)
		}
	}
}
