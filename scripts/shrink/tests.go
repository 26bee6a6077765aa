package main

import "path"

// product has the packages that are rewritten, together with all that they import.
var product = []string{"./daemon", "./emitter/polled", "./replay"}

type testPackage struct {
	dir   string
	cases uint64 // for each seed; 0 if it lacks the flags -first and -seeds
	short bool   // it also runs with -short, and needs no server but TRIDENTD_TEST_ORACLE
}

var (
	differential = testPackage{dir: "internal/test/differential", cases: 2, short: true}
	backlog      = testPackage{dir: "internal/test/differential/backlog", cases: 2}
	sqldiff      = testPackage{dir: "internal/test/sqldiff", cases: 1, short: true}
	replay       = testPackage{dir: "replay", short: true}
	executor     = testPackage{dir: "internal/test/executor"}
	store        = testPackage{dir: "pebblestate"}
	updaters     = testPackage{dir: "internal/test/updaters"}
	calling      = testPackage{dir: "internal/test/calling"}
	delivery     = testPackage{dir: "internal/test/e2e/delivery"}
	pgtables     = testPackage{dir: "internal/test/e2e/pgtables"}
	processes    = testPackage{dir: "internal/test/processtest"}
)

type test struct {
	pkg   testPackage
	name  string
	every uint64 // it runs with one of so many consecutive seeds
}

func (t test) fullName() string { return path.Base(t.pkg.dir) + "." + t.name }

// isDue chooses a random seed in each period. A fixed one would miss the variants that tests choose by remainder.
func (t test) isDue(seed uint64) bool {
	return seed%t.every == randomFor(seed/t.every, t.fullName()).Uint64N(t.every)
}

// tests check results only. A test that counts work, or requires a certain path or stored bytes, does not belong here.
var tests = []test{
	{differential, "TestEveryCommitEqualsSQL", 1},
	{differential, "TestMigrationsKeepTheResultsOfSQL", 10},
	{differential, "TestSinksOfChangeStreamsEqualSQL", 50},
	{backlog, "TestBacklogGivesTheResultsOfLiveInput", 2},
	{sqldiff, "TestGenerated", 3},
	{sqldiff, "TestLargeGroups", 25},
	{sqldiff, "TestSlidingFrames", 3},
	{sqldiff, "TestGeneratedWithMovingBounds", 25},
	{sqldiff, "TestGeneratedFailures", 25},
	{sqldiff, "TestAdHoc", 25},
	{sqldiff, "TestIndexes", 25},
	{sqldiff, "TestProtocol", 50},
	{sqldiff, "TestNearestRows", 100},
	{sqldiff, "TestRangeJoins", 100},
	{sqldiff, "TestLayers", 100},
	{sqldiff, "TestBackfill", 100},
	{sqldiff, "TestFillsCatchUpWithBatches", 50},
	{sqldiff, "TestEditedEqualsNew", 25},
	{sqldiff, "TestReloads", 100},
	{sqldiff, "TestSharedJoinsSurviveCrashesAndClusters", 25},
	{sqldiff, "TestUpsertsIntoPostgreSQL", 100},
	{replay, "TestEqual", 25},
	{replay, "TestInto", 50},
	{replay, "TestStages", 3},
	{replay, "TestSinks", 50},
	{replay, "TestKeptEqual", 50},
	{replay, "TestBeginsAtBase", 50},
	{replay, "TestResetReplayed", 50},
	{replay, "TestRefillFromInput", 50},
	{executor, "TestCrashAtEverySync", 250},
	{store, "TestCrash", 25},
	{store, "TestModel", 25},
	{updaters, "TestAgainstTheModel", 250},
	{updaters, "TestCrashesAndWorkers", 250},
	{calling, "TestSpillingAndSlots", 50},
	{calling, "TestRebuildsUseTheRecordedAnswers", 50},
	{delivery, "TestKill", 250},
	{delivery, "TestKillWithSinks", 250},
	{delivery, "TestKillWithTables", 250},
	{delivery, "TestKillWithoutADisk", 250},
	{delivery, "TestKillWithFormsOfFiles", 250},
	{pgtables, "TestPostgresRandomTransactions", 250},
	{processes, "TestResultsAreExactAfterEachKindOfFault", 250},
}
