package cmdline

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

var (
	inShell   = phrase.Speller{Caller: phrase.Caller{Pipeline: "it's $1.sql", Data: "my data"}}
	inProgram = phrase.Speller{Caller: Program}
)

func TestEachCallerGetsWhatItCanUse(t *testing.T) {
	const file, data = `'it'\''s $1.sql'`, "--data 'my data'"
	for _, c := range []struct {
		advice                  phrase.Phrase
		unknown, shell, program string
	}{
		{
			Repair.Run(), "run `tridentd repair FILE`",
			"run `tridentd repair " + file + " " + data + "`", "call admin.Repair",
		},
		{
			RestoreSavepoint.With(Replace, ToTxid.Placeholder("N")).By(),
			"with `tridentd savepoint restore FILE NAME --replace --to-txid N`",
			"with `tridentd savepoint restore " + file + " NAME --replace --to-txid N " + data + "`",
			"by calling admin.Restore with RestoreOptions.Replace, RestoreOptions.To",
		},
		{
			Resync.For("a", "b c"), "`tridentd resync FILE a 'b c'`",
			"`tridentd resync " + file + " a 'b c' " + data + "`", "admin.Resync with a, 'b c'",
		},
		{
			ExportToZooKeeper.Run(), "run `tridentd offsets export FILE --to zookeeper`",
			"run `tridentd offsets export " + file + " --to zookeeper " + data + "`",
			"run `offsets export --to zookeeper` through cli.Execute",
		},
		{
			StartOver, "run `tridentd run FILE --start-over`", "run `tridentd run " + file + " --start-over " + data + "`",
			"move the data directory away and call engine.Start with Options.Fresh",
		},
		{
			Flags{RebuildAll, From.Set(3)},
			"--rebuild all --from 3", "--rebuild all --from 3",
			"MigrateOptions.RebuildAll, VerifyOptions.From 3",
		},
	} {
		got := [...]string{c.advice.String(), c.advice.Spell(inShell), c.advice.Spell(inProgram)}
		if want := [...]string{c.unknown, c.shell, c.program}; got != want {
			t.Errorf("got  %q\nwant %q", got, want)
		}
	}
}

func TestNamesAndDataThatLookLikeCommandsStayAsTheyAre(t *testing.T) {
	const name = "a` --fresh `tridentd repair FILE`"
	cause := fmt.Errorf("%s: %w", name, io.EOF)
	err := fmt.Errorf("open: %w",
		phrase.NewError(batch.Permanent, batch.CodeBadRecord, "", cause, Migrate.With(Rebuild.Set(name)).Run()))
	for s, remedy := range map[phrase.Speller]string{
		inProgram: "call admin.Migrate with MigrateOptions.Rebuild '" + name + "'",
		{Caller: phrase.Caller{Pipeline: "p.sql"}}: "run `tridentd migrate p.sql --rebuild '" + name + "'`",
	} {
		got := s.Error(err)
		if want := "open: " + name + ": EOF (" + remedy + ")"; got.Error() != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
		if batch.RemedyOf(got) != remedy || !errors.Is(got, io.EOF) {
			t.Errorf("%v has the remedy %q, or has lost its cause", got, batch.RemedyOf(got))
		}
	}
}

func TestFurtherAdviceIsSpelledTogetherWithTheFirst(t *testing.T) {
	first := phrase.NewError(batch.Permanent, batch.CodeBadRecord, "", io.EOF, Abandon.Run())
	both := phrase.AdviseAlso(first, phrase.Of("or pass %s", Fresh))
	if got := inProgram.BatchError(both).Remedy; got != "call admin.Abandon; or pass Options.Fresh" {
		t.Errorf("got %q", got)
	}
	bare := phrase.AdviseAlso(batch.NewError(batch.Permanent, batch.CodeBadRecord, "", nil, ""), Abandon.Run())
	if got := inProgram.Error(bare).Error(); got != "bad_record (call admin.Abandon)" {
		t.Errorf("without a cause and a remedy, got %q", got)
	}
}

func TestAStoredTextDoesNotDependOnTheCaller(t *testing.T) {
	for _, s := range []phrase.Speller{inShell, inProgram} {
		if got := Repair.Spell(s.ForStorage()); got != "`tridentd repair FILE`" {
			t.Errorf("got %q", got)
		}
	}
}

func TestAGoProgramAdvisesItsOwnCommands(t *testing.T) {
	s := phrase.Speller{Caller: phrase.Caller{Executable: "shop", Pipeline: "orders"}}
	const want = "`shop query orders totals`"
	if got := Query.For("totals").Spell(s); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
