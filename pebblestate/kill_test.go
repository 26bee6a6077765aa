package pebblestate

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

const workerEnv = "PEBBLESTATE_TEST_DIR"

const workerKeys = 20

// workerSet is large enough to be ingested in two of three batches.
func workerSet(txid batch.Txid, shards int) *state.WriteSet {
	return setOf("s", shards, counts(1+workerKeys*int64(txid%3), uint64(txid))...)
}

// TestWorker is the process that TestKill kills: it commits, and tells each txid once its commit has returned.
func TestWorker(t *testing.T) {
	dir := os.Getenv(workerEnv)
	if dir == "" {
		return // not that process
	}
	o := testOptions(nil)
	o.Dir = dir
	o.ingestKeys = workerKeys
	db := mustOpen(t, o)
	for txid := txidOf(t, db) + 1; ; txid++ {
		mustCommit(t, db, commitOf(txid, workerSet(txid, o.Shards)))
		fmt.Printf("committed %d\n", txid)
	}
}

// TestKill kills a process that commits, several times over. While it lives the database is refused with its pid;
// once it is gone nothing stands in the way, and nothing that it had committed is missing.
func TestKill(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "words")
	o := testOptions(nil)
	o.Dir = dir
	kills := 6
	if os.Getenv("TRIDENTD_TEST_FULL") == "1" {
		kills = 300
	}
	m, modelled := model{}, batch.Txid(0)
	for range kills {
		cmd := exec.Command(os.Args[0], "-test.run=^TestWorker$")
		cmd.Env = append(os.Environ(), workerEnv+"="+dir)
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		var told batch.Txid
		lines := bufio.NewScanner(out)
		for n := 0; n < 40 && lines.Scan(); n++ {
			if !strings.HasPrefix(lines.Text(), "committed ") {
				t.Fatalf("the worker says %q", lines.Text())
			}
			if _, err := fmt.Sscanf(lines.Text(), "committed %d", &told); err != nil {
				t.Fatal(err)
			}
		}
		_, err = Open(t.Context(), o)
		wantCode(t, err, batch.CodeStoreInUse, fmt.Sprintf("process %d", cmd.Process.Pid))
		time.Sleep(rand.N(10 * time.Millisecond))
		if err := cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		for lines.Scan() { // what it told before it died
			if _, err := fmt.Sscanf(lines.Text(), "committed %d", &told); err != nil {
				break
			}
		}
		_ = cmd.Wait() // it was killed
		db := mustOpen(t, o)
		got := txidOf(t, db)
		if got < told || got > told+1 {
			t.Fatalf("opened at txid %d, %d had committed", got, told)
		}
		for ; modelled < got; modelled++ {
			m.apply(workerSet(modelled+1, o.Shards))
		}
		mustHold(t, db, m)
		mustClose(t, db)
	}
}
