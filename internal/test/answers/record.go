//go:build realsql

package answers

import (
	"errors"
	"flag"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

var rewrite = flag.Bool("record", false, "write PostgreSQL's answers to testdata/*.answers, instead of comparing them")

// Record asks PostgreSQL all questions in testdata, and checks that the files hold its answers. With the flag -record,
// it writes them.
func Record(t *testing.T) {
	t.Helper()
	s := connect(t)
	for _, path := range glob(t, "testdata/*.answers") {
		var text strings.Builder
		for _, e := range read(t, path) {
			answer := e.format(s.ask(&e))
			text.WriteString(e.comments + e.question + "\n" + indent(answer))
			if !*rewrite && !slices.Equal(answer, e.answer) {
				t.Errorf("%s:%d: %s\nrecorded:\n%sPostgreSQL:\n%s", path, e.line, e.question, indent(e.answer), indent(answer))
			}
		}
		if !*rewrite {
			continue
		}
		if err := os.WriteFile(path, []byte(text.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// server is a database with the tables of TablesFile.
type server struct {
	t         *testing.T
	conn      *pgconn.PgConn
	typeNames map[string]string // by OID
}

func connect(t *testing.T) *server {
	t.Helper()
	tables, err := os.ReadFile(TablesFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	conn, err := pgconn.Connect(t.Context(), testenv.Postgres(t).Database(t, testenv.CollationC))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Conn().Close() }) // the database is removed next
	const setup = "SET timezone = 'UTC'; SET jit = off; CREATE EXTENSION citext; CREATE EXTENSION hstore; "
	if err := conn.Exec(t.Context(), setup+string(tables)).Close(); err != nil {
		t.Fatal(err)
	}
	s := &server{t: t, conn: conn, typeNames: map[string]string{}}
	types := s.run("SELECT oid, replace(typname, 'varchar', 'text') FROM pg_type")
	if types.Err != nil {
		t.Fatal(types.Err)
	}
	for _, row := range types.Rows {
		s.typeNames[string(row[0])] = string(row[1])
	}
	return s
}

// run returns the rows of a query as text. The reader's own Read omits the columns of a result without rows.
func (s *server) run(query string) *pgconn.Result {
	reader := s.conn.ExecParams(s.t.Context(), query, nil, nil, nil, nil)
	fields := slices.Clone(reader.FieldDescriptions())
	result := reader.Read()
	result.FieldDescriptions = fields
	return result
}

func (s *server) ask(e *entry) (r Result, err error) {
	query := e.question
	if !e.isQuery() {
		query = "SELECT " + query
	}
	result := s.run(query)
	if refusal, ok := errors.AsType[*pgconn.PgError](result.Err); ok {
		return r, pgerror.New(pgerror.Code(refusal.Code), refusal.Message)
	}
	if result.Err != nil {
		s.t.Fatal(result.Err)
	}
	for _, f := range result.FieldDescriptions {
		r.Names = append(r.Names, f.Name)
		r.Types = append(r.Types, s.typeNames[strconv.FormatUint(uint64(f.DataTypeOID), 10)])
	}
	for _, row := range result.Rows {
		texts := make([]*string, len(row))
		for i, text := range row {
			switch {
			case text == nil:
			case r.Types[i] == "bool": // the only type whose cast to text differs from its output
				texts[i] = new(strconv.FormatBool(string(text) == "t"))
			default:
				texts[i] = new(string(text))
			}
		}
		r.Rows = append(r.Rows, texts)
	}
	return r, nil
}
