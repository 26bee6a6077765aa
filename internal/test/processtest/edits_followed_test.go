//go:build realkafka && realsql

package processtest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// When a pipeline follows views, an edit has two parts: a migration of the database, and a new file. The test does not
// wait between them, so an import overlaps a reload, a rollout, a kill or another import.

const followSettings = "SET connections.postgres.views = 'v*';\nSET connections.postgres.check_every = '100ms';\n"

// declaredView is the only one of viewNames that such a file declares itself.
const declaredView = "v5"

var dropViews = "DROP VIEW IF EXISTS " + strings.Join(viewNames, ", ") + ";"

// TestRandomDeployments is TestRandomEdits with followed views.
func TestRandomDeployments(t *testing.T) {
	t.Parallel()
	seeds := 0 // only those that have failed
	if testenv.Full() {
		seeds = 40
	}
	edits := newTally(t)
	for _, seed := range testenv.Seeds(t, seeds) {
		m := []mode{alone, withStandby}[seed%2] // a cluster cannot follow views
		t.Run(fmt.Sprintf("%s-%d", m, seed), func(t *testing.T) {
			t.Parallel()
			s := &scenario{t: t, mode: m, rng: rand.New(rand.NewPCG(seed, 0)), edits: edits, follows: true}
			s.data = newDatasetIn(t, testenv.Kafka(t), testenv.Postgres(t).Database(t, testenv.CollationC), "public")
			s.run()
		})
	}
}

func (f *sqlFile) importsView(name string) bool {
	return f.follows && name != declaredView && slices.Contains(viewNames, name)
}

// importedText shows an imported view as a comment, so that the log of an edit has it.
func (st *statement) importedText() string {
	if !st.isView() {
		return ""
	}
	return "-- " + st.createView() + "\n" + st.indexText()
}

func (st *statement) createView() string {
	return "CREATE VIEW " + st.name + " AS " + st.selectText() + ";"
}

// createViews returns the statements that create a version's views in the database.
func (f *sqlFile) createViews() string {
	var b strings.Builder
	for _, st := range f.where(func(st *statement) bool { return st.imported && st.isView() }) {
		b.WriteString(st.createView())
	}
	return b.String()
}

// declared returns the lines of the file without the comments.
func (f *sqlFile) declared() []string {
	isComment := func(line string) bool { return strings.HasPrefix(line, "--") }
	return slices.DeleteFunc(strings.Split(f.String(), "\n"), isComment)
}

// over returns the version that combines a file with the database of another version. It lacks the statements whose
// inputs are missing there.
func (f *sqlFile) over(database *sqlFile) *sqlFile {
	mixed := database.clone()
	mixed.statements = slices.DeleteFunc(mixed.statements, func(st statement) bool { return !st.imported })
	isMissing := func(input string) bool {
		name, wide := strings.CutSuffix(input, ".w")
		fits := func(st *statement) bool { return st.name == name && (st.wide || !wide) }
		return !slices.Contains(tableNames, name) && mixed.where(fits) == nil
	}
	for _, st := range f.statements {
		if !st.imported && !slices.ContainsFunc(st.reads, isMissing) {
			mixed.statements = append(mixed.statements, st)
		}
	}
	return mixed
}

// expectMixturesOf lets a file run with each database of the edit in progress.
func (s *scenario) expectMixturesOf(f *sqlFile) {
	for _, database := range s.passing {
		mixed := f.over(database)
		if !slices.ContainsFunc(s.passing, func(o *sqlFile) bool { return o.String() == mixed.String() }) {
			s.passing = append(s.passing, mixed)
		}
		s.watch.addVersion(mixed)
	}
}

// withDeployment returns a method that migrates the database and then applies the file, and the version that results.
// Often a second migration arrives meanwhile. If the file is refused, the migrations are undone.
func (s *scenario) withDeployment(by editMethod, edited *sqlFile) (editMethod, *sqlFile) {
	if slices.Equal(edited.declared(), s.file.declared()) && s.oneIn(2) {
		by = editMethod{"the import alone", func(s *scenario, _ *sqlFile) error {
			s.perhapsWrite()
			return nil
		}}
	}
	last, second := s.overlappingMigration(edited)
	s.passing = []*sqlFile{s.file, edited, last}
	s.expectMixturesOf(s.file)
	s.expectMixturesOf(edited)
	return editMethod{by.name, func(s *scenario, _ *sqlFile) error {
		if s.oneIn(3) { // as dbt does
			s.t.Log("all views are gone for a moment")
			s.data.exec(dropViews)
			s.write()
			s.jitter()
		}
		s.data.exec(dropViews + edited.createViews())
		s.jitter()
		migrated := s.migrateSoon(second)
		refusal := by.apply(s, edited)
		s.must(<-migrated)
		if refusal != nil {
			s.data.exec(dropViews + s.file.createViews())
			s.adopt(s.file) // importing those views again changes the pipeline too
		}
		return refusal
	}}, last
}

// overlappingMigration returns a further migration, which may be empty, and the version after it.
func (s *scenario) overlappingMigration(f *sqlFile) (after *sqlFile, migration string) {
	after = f.clone()
	if st := pick(s.rng, after.where((*statement).isView)); st.imported && s.oneIn(2) {
		s.setQuery(after, st, s.anyInput(after, st.name))
		migration = dropViews + after.createViews()
	}
	if s.oneIn(3) {
		migration += fmt.Sprintf("ALTER TABLE %s ALTER k %s NOT NULL;",
			pick(s.rng, f.all(tableStatement)).name, pick(s.rng, []string{"DROP", "DROP", "SET"}))
	}
	return after, migration
}

// migrateSoon runs a migration in the background, at a random point of what the scenario does next.
func (s *scenario) migrateSoon(migration string) <-chan error {
	done := make(chan error, 1)
	if migration == "" {
		close(done)
		return done
	}
	s.t.Logf("meanwhile: %s", migration)
	ctx := s.t.Context()
	conn, err := pgx.Connect(ctx, s.data.url)
	s.must(err)
	time.AfterFunc(time.Duration(s.rng.IntN(800))*time.Millisecond, func() {
		defer conn.Close(ctx)
		_, err := conn.Exec(ctx, migration)
		done <- err
	})
	return done
}
