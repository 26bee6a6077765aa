//go:build realkafka && realsql

package processtest

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
)

// stepKind is something that happens to a running pipeline. When take returns, all replicas have been started with
// scenario.file.
type stepKind struct {
	name   string
	weight int
	take   func(*scenario)
}

var writeStep = stepKind{"write", 1, (*scenario).write}

var stepKinds = []stepKind{
	writeStep,
	{"edit", 6, (*scenario).edit},
	{"kill", 1, (*scenario).killOne},
	{"stop the leader", 1, (*scenario).stopLeader},
}

func (s *scenario) nextStep() stepKind {
	var weighted []stepKind
	for _, kind := range stepKinds {
		weighted = append(weighted, slices.Repeat([]stepKind{kind}, kind.weight)...)
	}
	return pick(s.rng, weighted)
}

func (s *scenario) createTables() {
	transports := []transport{changeEvents, appendedEvents}
	if s.mode != onCluster {
		transports = append(transports, replication, replication)
		if s.follows || s.oneIn(3) { // then every row that a sink gets can be checked
			transports = []transport{replication}
		}
	}
	for _, name := range tableNames {
		s.data.createTable(name, pick(s.rng, transports))
		if !s.oneIn(8) {
			s.data.write(s.rng, name, 8)
		}
	}
}

// write changes all tables, also those that the pipeline does not read. It does not wait for the pipeline.
func (s *scenario) write() {
	s.step.wrote = true
	for _, name := range tableNames {
		s.data.write(s.rng, name, 1+s.rng.IntN(4))
		s.noteTruths()
	}
}

// jitter lets a process get to a random point of its work. The test must pass wherever that is.
func (s *scenario) jitter() { time.Sleep(time.Duration(s.rng.IntN(150)) * time.Millisecond) }

// killOne kills a process during a batch. If a journal has the store, the process may also lose its disk.
func (s *scenario) killOne() {
	r := s.leader()
	if s.oneIn(3) {
		r = pick(s.rng, s.replicas)
	}
	s.write()
	s.jitter()
	s.kill(r)
	if s.oneIn(2) && s.replayer != nil && r != s.replayer {
		s.t.Logf("%s loses its disk", r.name)
		s.must(os.RemoveAll(r.dir))
	}
	s.write()
	s.must(s.start(r, s.file))
}

// stopLeader restarts the leader. Another replica, if there is one, takes over first.
func (s *scenario) stopLeader() {
	r := s.leader()
	s.write()
	s.stop(r)
	if s.mode != alone {
		s.leader()
	}
	s.write()
	s.must(s.start(r, s.file))
}

// editMethod is a way to change to an edited file. apply returns an error if the edit is refused.
type editMethod struct {
	name  string
	apply func(*scenario, *sqlFile) error
}

func (s *scenario) editMethods() []editMethod {
	reload := editMethod{"reload", (*scenario).reload}
	rollOut := editMethod{"restarting", (*scenario).rollOut}
	migrate := editMethod{"migrate", (*scenario).migrate}
	if s.mode == alone {
		busy := editMethod{"a reload during writes", (*scenario).reloadWhileWriting}
		return []editMethod{
			reload, busy, busy, busy, rollOut, migrate,
			{"two reloads", (*scenario).reloadTwice},
			{"a killed reload", (*scenario).killReload},
			{"a killed fill", (*scenario).killFill},
		}
	}
	if s.mode == withStandby {
		return []editMethod{rollOut, rollOut, migrate, {"a killed takeover", (*scenario).killTakeover}}
	}
	return []editMethod{rollOut, rollOut, rollOut, migrate}
}

// edit changes the file. If the edit is refused, the checks apply to the previous version.
func (s *scenario) edit() {
	kinds, edited := s.nextEdit()
	by := pick(s.rng, s.editMethods())
	if s.follows {
		by, edited = s.withDeployment(by, edited)
	}
	s.t.Logf("%s, by %s:\n%s", strings.Join(kinds, "; "), by.name, s.file.diff(edited))
	err := s.applyBy(func(f *sqlFile) error { return by.apply(s, f) }, edited)
	for _, kind := range kinds {
		s.edits.add(kind, err == nil)
	}
	if err != nil {
		s.t.Logf("refused: %v", err)
		return
	}
	s.adopt(edited)
}

func (s *scenario) applyBy(apply func(*sqlFile) error, edited *sqlFile) error {
	s.applying = edited
	defer func() {
		s.applying = nil
		s.passing = nil
	}()
	s.noteTruths()
	return apply(edited)
}

// adopt notes that another version runs.
func (s *scenario) adopt(edited *sqlFile) {
	s.file = edited
	s.replayer = nil
	s.step.edited = true
}

// perhapsWrite lets some edits meet batches in flight.
func (s *scenario) perhapsWrite() {
	if s.oneIn(2) {
		s.t.Log("rows change meanwhile")
		s.write()
	}
}

// refusalOf runs a command with an edited file. If the command refuses the file, it puts the running version back.
func (s *scenario) refusalOf(r *replica, command string, edited *sqlFile) error {
	s.install(r, edited)
	code, out := s.command(r, command)
	return s.refusal(r, command, code, out)
}

// refusal is refusalOf for a command that has ended.
func (s *scenario) refusal(r *replica, command string, code int, out string) error {
	if code == 0 {
		return nil
	}
	if code != exitUsage {
		s.t.Fatalf("%s exits with status %d:\n%s", command, code, out)
	}
	s.install(r, s.file)
	return fmt.Errorf("%s: %s", command, out)
}

func (s *scenario) reload(edited *sqlFile) error {
	s.perhapsWrite()
	return s.refusalOf(s.replicas[0], "reload", edited)
}

// killReload kills the process during a reload, and starts the edited file. No rows change meanwhile, because only the
// old version could finish a batch that it has begun to deliver.
func (s *scenario) killReload(edited *sqlFile) error {
	r := s.replicas[0]
	s.install(r, edited)
	s.must(r.cmd.Process.Signal(syscall.SIGHUP))
	s.jitter()
	s.kill(r)
	return s.startOrRollBack(r, edited)
}

func (s *scenario) startOrRollBack(r *replica, edited *sqlFile) error {
	err := s.start(r, edited)
	if err != nil {
		s.must(s.start(r, s.file))
	}
	return err
}

// rollOut restarts one replica after the other with the edited file. Only the first may refuse it.
func (s *scenario) rollOut(edited *sqlFile) error {
	first := pick(s.rng, s.replicas)
	s.stop(first)
	if s.mode != alone {
		s.leader()
	}
	s.perhapsWrite()
	if err := s.startOrRollBack(first, edited); err != nil {
		return err
	}
	for _, r := range s.replicas {
		if r != first {
			s.stopOutdated(r)
			s.must(s.start(r, edited))
		}
	}
	return nil
}

// migrate stops all replicas for the command migrate.
func (s *scenario) migrate(edited *sqlFile) error {
	for _, r := range s.replicas {
		s.stop(r)
	}
	s.perhapsWrite()
	err := s.refusalOf(pick(s.rng, s.replicas), "migrate", edited)
	if err != nil {
		edited = s.file
	}
	for _, r := range s.replicas {
		s.must(s.start(r, edited))
	}
	return err
}
