package differential

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

var release = flag.String("release", "", "a tridentd of release 7c4376b5, whose stores the test of conversions continues")

// killedVar names the directory of a case in the process that the test kills.
const killedVar = "TRIDENTD_TEST_KILLED_CASE"

// The release runs the first rounds of a case. This build is then killed at random moments of the conversion, and must
// continue with the results of SQL.
func TestKilledConversionsKeepTheResultsOfSQL(t *testing.T) {
	if dir := os.Getenv(killedVar); dir != "" {
		if err := runCaseIn(t.Context(), dir, 0, hclog.New(&hclog.LoggerOptions{Output: os.Stdout})); err != nil {
			t.Fatal(err)
		}
		return
	}
	released := *release
	if released == "" && !testenv.Full() {
		t.Skip("it needs a full run or -release; package compat kills the conversion of stores that the release has written")
	}
	if released == "" {
		released = testenv.BuildRelease(t, testenv.FirstFormatRelease)
	}
	n, interrupted := max(cases()/25, 1), 0
	for seed := *first; seed < *first+n && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			c := newChangeCase(t, seed)
			c.run = func() error {
				cmd := exec.CommandContext(t.Context(), released, "run", "--data", "data", "--listen", "off", "--until", "caught-up", caseFile)
				cmd.Dir = c.dir
				if out, err := cmd.CombinedOutput(); err != nil {
					return fmt.Errorf("%w: %s", err, out)
				}
				return nil
			}
			c.round(700, 0.1)
			c.round(100, 0.5)
			c.run = func() error {
				for kills := 0; kills < 3 && c.killConversion(); kills++ {
					interrupted++
				}
				return runCaseIn(t.Context(), c.dir, 0, nil)
			}
			c.round(20, 0.5)
			c.run = nil
			c.round(600, 0.9)
			c.round(200, 0.2)
		})
	}
	t.Log("conversions that were interrupted:", interrupted)
	if interrupted == 0 && n >= 8 {
		t.Error("no kill has interrupted a conversion")
	}
}

// killConversion runs the case in another process, and kills that shortly after a random line of the conversion's log. It
// reports whether the conversion had begun and had not ended.
func (c *changeCase) killConversion() (interrupted bool) {
	cmd := exec.CommandContext(c.t.Context(), must(filepath.Abs(os.Args[0])), "-test.run=^TestKilledConversionsKeepTheResultsOfSQL$")
	cmd.Env = append(os.Environ(), killedVar+"="+c.dir)
	log := must(cmd.StdoutPipe())
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	left, delay := 1+c.r.IntN(6), time.Duration(c.r.IntN(3000))*time.Microsecond
	for lines := bufio.NewScanner(log); lines.Scan(); {
		switch line := lines.Text(); {
		case strings.Contains(line, "converting the store"):
			interrupted, left = true, left-1
		case strings.Contains(line, "the store is converted"):
			interrupted, left = false, min(left, 1)-1
		default:
			continue
		}
		if left == 0 {
			time.AfterFunc(delay, func() { _ = cmd.Process.Kill() }) // it may have ended
		}
	}
	if err := cmd.Wait(); cmd.ProcessState.Exited() && err != nil {
		c.t.Fatal("the run has failed before it was killed: ", err)
	}
	return interrupted
}
