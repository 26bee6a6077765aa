package optest

import (
	"errors"

	"github.com/tridentd/tridentd/internal/plan"
)

// loggedOutput is an empty output state that notes each write as a line.
type loggedOutput struct{ lines *[]string }

var _ plan.ListOutput = loggedOutput{}

func (o loggedOutput) log(line string) { *o.lines = append(*o.lines, line) }

func (loggedOutput) Get([]byte) ([]byte, bool, error) { return nil, false, nil }
func (o loggedOutput) Put(key, row []byte)            { o.log("put " + string(key) + string(row)) }
func (o loggedOutput) Delete(key []byte)              { o.log("delete " + string(key)) }
func (o loggedOutput) Expire(key []byte)              { o.log("expire " + string(key)) }

func (loggedOutput) NeedsWholeRows() bool                { return true }
func (o loggedOutput) PutAs(key, row, _ []byte)          { o.Put(key, row) }
func (loggedOutput) Grew(int, func() (int, error)) error { return nil }

func (loggedOutput) Extend([]byte, [][]byte) ([]byte, error) {
	return nil, errors.New("optest: the output holds no rows that could be extended")
}
