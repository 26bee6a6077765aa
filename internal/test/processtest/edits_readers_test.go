//go:build realkafka && realsql

package processtest

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/state"
)

// readerKind is a way to read the relation of an answer from a process.
type readerKind struct {
	name string
	read func(context.Context, *server.Client, *answer) error
}

var readerKinds = []readerKind{
	{"SQL over HTTP", readBySQL},
	{"PostgreSQL's protocol", readByProtocol},
	{"query", readByName},
	{"a page", readPage},
	{"a follower", readFirstChanges},
	{"diff", readDiff},
	{"explain", readExplained},
}

// answer is what one read has returned. It is a server.RowWriter.
type answer struct {
	replica, reader, relation string

	txid    batch.Txid
	names   []string // of the columns that the reader has got
	wide    bool
	rows    []string // as rowsOf returns them, with the columns
	partial bool     // it has only one of the relation's rows
	removed bool     // the reader has been warned that the relation is no longer in the pipeline
}

func (a *answer) columns() []string {
	if a.wide {
		return []string{"id", "k", "v", "w"}
	}
	return []string{"id", "k", "v"}
}

func (a *answer) Warn(text string) {
	a.removed = a.removed || strings.Contains(text, "no longer in the pipeline")
}

func (a *answer) Begin(txid batch.Txid, columns []state.Column) error {
	a.txid = txid
	for _, c := range columns {
		a.names = append(a.names, strings.TrimPrefix(c.Name, "now_")) // of a diff
	}
	a.wide = slices.Contains(a.names, "w")
	return nil
}

func (a *answer) Row(values []value.Value) error {
	a.add(server.CellsOf(values))
	return nil
}

func (a *answer) add(cells server.Cells) {
	var row []string
	for _, name := range a.columns() {
		row = append(row, strings.TrimSuffix(string(cells[slices.Index(a.names, name)]), "null"))
	}
	a.rows = append(a.rows, strings.Join(row, ","))
}

func readBySQL(ctx context.Context, c *server.Client, a *answer) error {
	return c.SQL(ctx, server.SQLQuery{Text: "TABLE " + a.relation}, a)
}

func readByName(ctx context.Context, c *server.Client, a *answer) error {
	return c.Query(ctx, a.relation, nil, a)
}

func readDiff(ctx context.Context, c *server.Client, a *answer) error {
	return c.Diff(ctx, a.relation, 0, nil, a)
}

func readByProtocol(ctx context.Context, c *server.Client, a *answer) error {
	st, err := c.Status(ctx)
	if err != nil || st.Postgres == nil {
		return errors.Join(err, errors.New("it does not listen"))
	}
	config, err := pgconn.ParseConfig("postgres://reader@" + st.Postgres.Listen + "/views?sslmode=disable")
	if err != nil {
		return err
	}
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { a.Warn(n.Message) }
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	if err := conn.Exec(ctx, "BEGIN ISOLATION LEVEL REPEATABLE READ").Close(); err != nil {
		return err
	}
	result := conn.ExecParams(ctx, "TABLE "+a.relation, nil, nil, nil, nil)
	a.wide = len(result.FieldDescriptions()) == 4
	for result.NextRow() {
		a.rows = append(a.rows, string(bytes.Join(result.Values(), []byte(","))))
	}
	if _, err := result.Close(); err != nil {
		return err
	}
	shown, err := conn.Exec(ctx, "SHOW tridentd.txid").ReadAll()
	if err != nil {
		return err
	}
	_, err = fmt.Sscan(string(shown[0].Rows[0][0]), &a.txid)
	return err
}

// firstObject decodes the first JSON object with a txid that a route of a relation sends, also as an event.
func firstObject(ctx context.Context, c *server.Client, relation, route string) (p server.Page, _ error) {
	st, err := c.Status(ctx)
	if err != nil || st.Listen == "" {
		return p, errors.Join(err, errors.New("it does not listen"))
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+st.Listen+"/api/v1/states/"+relation+route, nil)
	if err != nil {
		return p, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return p, err
	}
	defer response.Body.Close()
	body := bufio.NewReader(response.Body)
	if _, err := body.ReadString('{'); err != nil {
		return p, err
	}
	if err := json.NewDecoder(io.MultiReader(strings.NewReader("{"), body)).Decode(&p); err != nil || p.Columns == nil {
		return p, errors.Join(err, errors.New("it has sent no rows"))
	}
	return p, nil
}

func readRoute(ctx context.Context, c *server.Client, a *answer, route string) error {
	p, err := firstObject(ctx, c, a.relation, route)
	if err != nil {
		return err
	}
	a.Warn(strings.Join(p.Warnings, " "))
	a.Begin(p.Txid, p.Columns)
	for _, row := range p.Rows {
		a.add(row.Cells)
	}
	return nil
}

func readPage(ctx context.Context, c *server.Client, a *answer) error {
	return readRoute(ctx, c, a, "/rows?limit=1000")
}

func readFirstChanges(ctx context.Context, c *server.Client, a *answer) error {
	return readRoute(ctx, c, a, "/changes?initial=true&limit=1000")
}

// readExplained takes the current value of one row from its history.
func readExplained(ctx context.Context, c *server.Client, a *answer) error {
	p, err := firstObject(ctx, c, a.relation, "/rows?limit=1")
	if err != nil || len(p.Rows) == 0 {
		return errors.Join(err, errors.New("there is no row"))
	}
	x, err := c.Explain(ctx, server.ExplainQuery{State: a.relation, ID: p.Rows[0].ID, Limit: 1, Timeout: time.Second})
	if err != nil || x.Current == nil || x.Txid != p.Txid {
		return errors.Join(err, errors.New("the row may have changed"))
	}
	a.Warn(strings.Join(p.Warnings, " "))
	a.Begin(x.Txid, slices.Concat(x.KeyColumns, x.Columns))
	a.add(slices.Concat(x.Key, x.Current))
	a.partial = true
	return nil
}
