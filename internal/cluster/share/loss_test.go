package share

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
)

// loseWrites commits three batches, closes slot 0, and takes its journal back to the first. It calls between after
// that batch.
func loseWrites(t *testing.T, between func(*cluster)) *cluster {
	c := newCluster(t, 8)
	c.seed(1)
	c.run(c.draw(20, 4))
	early := c.journals[0].content
	between(c)
	c.run(c.draw(20, 4))
	c.run(c.draw(20, 4))
	c.must(c.shares[0].Close())
	c.journals[0].content = early
	return c
}

func (c *cluster) wantRefusal(text string) {
	c.t.Helper()
	_, _, err := Open(c.t.Context(), c.config(0))
	wantError(c.t, err, batch.Permanent, text)
}

// repair follows the remedy for slot 0, and requires that the journal alone then restores all rows.
func (c *cluster) repair() {
	c.t.Helper()
	file, err := c.disks[0].Create("/slot/SEED", vfs.WriteCategoryUnspecified)
	c.must(err)
	c.must(file.Close())
	c.journals[0].failReplace = true
	_, _, err = Open(c.t.Context(), c.config(0))
	wantError(c.t, err, batch.Transient, errInjected.Error())
	c.journals[0].failReplace = false
	c.open(0)
	if _, err := c.disks[0].Stat("/slot/SEED"); err == nil {
		c.t.Error("the SEED file remains")
	}
	c.run(c.draw(20, 4))
	c.restart(0, vfs.NewCrashableMem())
	c.check(c.snapshot(c.master), c.want)
}

func TestDatabaseAheadOfItsJournalIsKept(t *testing.T) {
	for lost, between := range map[string]func(*cluster){
		"writes":   func(*cluster) {},
		"an image": func(c *cluster) { c.must(c.shares[0].sendImage(c.t.Context())) },
		"a generation": func(c *cluster) {
			c.must(Gather(c.t.Context(), c.master, c))
			c.seed(2)
		},
	} {
		t.Run(lost, func(t *testing.T) {
			c := loseWrites(t, between)
			c.wantRefusal("/slot, at txid 3, may be the only copy and is kept")
			c.wantRefusal("create the empty file /slot/SEED")
			c.repair()
		})
	}
}

func TestDatabaseRepairsADeletedJournal(t *testing.T) {
	c := loseWrites(t, func(*cluster) {})
	c.journals[0].content = memoryView{}
	if r := c.open(0); r.Generation != 0 {
		t.Fatalf("restored %+v from an empty journal", r)
	}
	c.must(c.shares[0].Close())
	c.repair()
}

func TestDatabaseOutlastsACorruptJournal(t *testing.T) {
	c := newCluster(t, 9)
	c.seed(1)
	c.run(c.draw(20, 4))
	c.prepare(c.draw(20, 4), 0)
	c.must(c.shares[0].Close())
	writes := c.journals[0].content.writes
	intact := writes[1]
	writes[1] = append(slices.Clone(intact), 0)
	c.wantRefusal("at txid 1, may be the only copy and is kept")
	writes[1] = intact
	c.open(0)
	c.check(c.snapshot(c.master), c.want)
}

func TestSeedThatAnotherWorkerRepeatedIsRebuilt(t *testing.T) {
	c := newCluster(t, 10)
	c.seed(1)
	c.must(Gather(t.Context(), c.master, c))
	c.must(c.master.Place(t.Context(), placement(2, false)))
	c.journals[0].failReplace = true
	wantError(t, c.shares[0].Seed(t.Context(), 2, c.last.Txid, c.ask), batch.Transient, errInjected.Error())
	c.journals[0].failReplace = false
	interrupted := c.disks[0]
	c.restart(0, vfs.NewCrashableMem())
	c.seed(2)
	c.run(c.draw(20, 4))
	c.restart(0, interrupted)
	c.check(c.snapshot(c.master), c.want)
}
