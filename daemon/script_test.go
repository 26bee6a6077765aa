package daemon_test

import (
	"context"
	"database/sql"
	"encoding/binary"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/client/sqlitedb"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestMain(m *testing.M) { e2e.Main(m) }

// TestScript runs the scripts of testdata/script: the command line as users meet it.
func TestScript(t *testing.T) {
	t.Parallel()
	root, err := testenv.Root()
	if err != nil {
		t.Fatal(err)
	}
	testscript.Run(t, testscript.Params{
		Files:               scripts(t),
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		UpdateScripts:       os.Getenv("TRIDENTD_UPDATE_SCRIPTS") == "1",
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"eventually": eventually,
			"edit":       edit,
			"capture":    capture,
			"exit":       exitCommand,
			"in-sql":     inSQL,
			"says":       says,
			"same-json":  sameJSON,
			"sqlite":     sqlite,
			"sum":        sumCommand,
			"zone":       zoneCommand,
		},
		Setup: func(env *testscript.Env) error {
			env.Setenv("GORACE", os.Getenv("GORACE"))
			env.Setenv("GOGC", os.Getenv("GOGC")) // a short command spends a quarter of its time collecting
			env.Setenv("TMPDIR", t.TempDir())     // the default has the script's name, and can be too long for a socket
			env.Setenv("FLIGHTS", filepath.Join(root, "examples", "flights"))
			return nil
		},
	})
}

// zoneCommand is "zone FILE HOURS". It writes the rules of a time zone that is so many hours ahead of UTC, as TZif.
func zoneCommand(ts *testscript.TestScript, _ bool, args []string) {
	hours, err := strconv.Atoi(args[1])
	ts.Check(err)
	b := append([]byte("TZif"), make([]byte, 16+4*4)...)
	for _, n := range []int{1, 4, hours * 3600} { // the number of offsets, the length of their names, and the offset
		b = binary.BigEndian.AppendUint32(b, uint32(n))
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), append(b, "\x00\x00XXX\x00"...), 0o600))
}

// scripts lists the scripts to run. The short race run, which sets the tag invariants, takes only those that run a
// daemon beside other commands, because each command costs it ten times as much.
func scripts(t *testing.T) []string {
	files, err := filepath.Glob(filepath.Join("testdata", "script", "*.txtar"))
	if testing.Short() && invariant.Enabled {
		inBackground := regexp.MustCompile(`(?m)^(! )?exec .* &(\w+&)?$`)
		files = slices.DeleteFunc(files, func(file string) bool {
			text, err := os.ReadFile(file)
			return err == nil && !inBackground.Match(text)
		})
	}
	if err != nil || len(files) == 0 {
		t.Fatalf("found %d scripts: %v", len(files), err)
	}
	return files
}

// exitCommand is the script command `exit CODE COMMAND ARGS…`: the command must end with just this code.
func exitCommand(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exit CODE COMMAND ARGS...")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	err = ts.Exec(args[1], args[2:]...)
	code := 0
	var e *exec.ExitError
	switch {
	case errors.As(err, &e):
		code = e.ExitCode()
	case err != nil:
		ts.Fatalf("%v", err)
	}
	if code != want {
		ts.Fatalf("%s ended with %d, want %d", args[1], code, want)
	}
}

// notInSQL matches what a pipeline in SQL must not say by default: the names of operators and their states, the
// location of a shard, and the terms and the syntax of YAML.
var notInSQL = regexp.MustCompile(strings.Join([]string{
	`[a-z]\.[0-9a-f]{16}`, `\w\.(table|copies|inputs|groups|index|changes|query|failing)\b`, `/-\d`,
	`\b(exchange|shards?|stage|streams?|mapping|YAML)\b`, `\bstates? [a-z]+[:,]`,
	`\b(set|add|example|as in) [a-z_]+: `, `: [{\[]`, `\?\?`, ` under (types|decode|connections|file)\b`,
}, "|"))

// inSQL is the script command `in-sql`: the output of the last command must speak the language of a file in SQL.
func inSQL(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) > 0 {
		ts.Fatalf("usage: in-sql")
	}
	if found := notInSQL.FindString(ts.ReadFile("stdout") + ts.ReadFile("stderr")); found != "" {
		ts.Fatalf("the output has %q", found)
	}
}

// says is the script command `says CODE ARGS…`: `exit CODE tridentd ARGS…`, followed by `in-sql`.
func says(ts *testscript.TestScript, neg bool, args []string) {
	exitCommand(ts, neg, slices.Insert(args, 1, "tridentd"))
	inSQL(ts, false, nil)
}

// edit is the script command `edit FILE OLD NEW`: a text that the file must have is replaced, wherever it stands.
func edit(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 || !strings.Contains(ts.ReadFile(args[0]), args[1]) {
		ts.Fatalf("usage: edit FILE OLD NEW, where FILE has OLD")
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(strings.ReplaceAll(ts.ReadFile(args[0]), args[1], args[2])), 0o600))
}

// capture is the script command `capture NAME PATTERN`: a variable is set to the first match in standard output.
func capture(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: capture NAME PATTERN")
	}
	found := regexp.MustCompile(args[1]).FindString(ts.ReadFile("stdout"))
	if found == "" {
		ts.Fatalf("no match for %s", args[1])
	}
	ts.Setenv(args[0], found)
}

// eventually is the script command `eventually PATTERN COMMAND ARGS…`: the command is run until it succeeds and its
// output matches.
func eventually(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: eventually PATTERN COMMAND ARGS...")
	}
	pattern, err := regexp.Compile(args[0])
	ts.Check(err)
	for deadline := time.Now().Add(e2e.Patience); ; time.Sleep(20 * time.Millisecond) {
		err := ts.Exec(args[1], args[2:]...)
		if err == nil && pattern.MatchString(ts.ReadFile("stdout")) {
			return
		}
		if time.Now().After(deadline) {
			ts.Fatalf("no output that matches %s within %s", pattern, e2e.Patience)
		}
	}
}

// sumCommand is the script command `sum COLUMN TOTAL`: a column of the CSV on standard output comes to so much, in however many rows.
func sumCommand(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: sum COLUMN TOTAL")
	}
	rows, err := csv.NewReader(strings.NewReader(ts.ReadFile("stdout"))).ReadAll()
	ts.Check(err)
	column, total := slices.Index(rows[0], args[0]), 0
	for _, row := range rows[1:] {
		n, err := strconv.Atoi(row[column])
		ts.Check(err)
		total += n
	}
	if strconv.Itoa(total) != args[1] {
		ts.Fatalf("%s comes to %d, want %s", args[0], total, args[1])
	}
}

// sqlite is the script command `sqlite FILE STATEMENT`: its output are the rows, with blanks between the values. A file that isn't there is
// made.
func sqlite(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: sqlite FILE STATEMENT")
	}
	db, err := sqlitedb.Open(ts.MkAbs(args[0]))
	ts.Check(err)
	defer db.Close() //nolint:errcheck // the statement has told
	rows, err := db.QueryContext(context.Background(), args[1])
	ts.Check(err)
	defer rows.Close() //nolint:errcheck // Err tells
	columns, err := rows.Columns()
	ts.Check(err)
	for rows.Next() {
		values := make([]sql.NullString, len(columns))
		into := make([]any, len(columns))
		for i := range values {
			into[i] = &values[i]
		}
		ts.Check(rows.Scan(into...))
		for i, v := range values {
			fmt.Fprint(ts.Stdout(), strings.Repeat(" ", min(i, 1)), v.String) //nolint:errcheck // a buffer
		}
		fmt.Fprintln(ts.Stdout()) //nolint:errcheck // a buffer
	}
	ts.Check(rows.Err())
}

// sameJSON is the script command `same-json FILE FILE`: both hold the same document, blanks and the order of fields aside.
func sameJSON(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: same-json FILE FILE")
	}
	var docs [2]any
	for i, name := range args {
		if err := json.Unmarshal([]byte(ts.ReadFile(name)), &docs[i]); err != nil {
			ts.Fatalf("%s: %v", name, err)
		}
	}
	if !reflect.DeepEqual(docs[0], docs[1]) {
		ts.Fatalf("%s and %s differ", args[0], args[1])
	}
}
