package pgserve

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/pgtext"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/operate/adhoc"
	"github.com/tridentd/tridentd/internal/operate/pgvalue"
)

// copiedQuery returns the query whose rows COPY TO writes. It is nil for COPY FROM.
func copiedQuery(n *ast.CopyStmt) *ast.Node {
	if n.IsFrom || n.Query != nil {
		return n.Query
	}
	fields := n.Attlist
	if len(fields) == 0 {
		fields = []*ast.Node{{Node: &ast.Node_AStar{AStar: &ast.A_Star{}}}}
	}
	var columns []*ast.Node
	for _, f := range fields {
		columns = append(columns, &ast.Node{Node: &ast.Node_ColumnRef{ColumnRef: &ast.ColumnRef{Fields: []*ast.Node{f}}}})
	}
	return selectOf(columns, n.Relation)
}

// copyOut runs COPY TO STDOUT.
func (s *session) copyOut(ctx context.Context, p *portal, n *ast.CopyStmt) (tag string, err error) {
	switch {
	case n.IsFrom:
		return "", readOnly("COPY FROM")
	case n.Filename != "" || n.IsProgram:
		return "", failure(pgerror.FeatureNotSupported, "COPY to a file or a program of the server is not supported").
			withHint(`write TO STDOUT, or use psql's \copy`)
	}
	v, err := s.planned(ctx, p.command, p.args)
	if err != nil {
		return "", err
	}
	defer v.release()
	columns := p.plan.Columns
	f, err := copyFormatOf(n.Options, columns)
	if err != nil {
		return "", err
	}
	var code uint16
	if f.name == "binary" {
		code = pgproto3.BinaryFormat
	}
	f.encoders = s.encoders(columns, []int16{int16(code)}, v)
	s.send(&pgproto3.CopyOutResponse{OverallFormat: byte(code), ColumnFormatCodes: slices.Repeat([]uint16{code}, len(columns))})
	var header []byte // in the binary format it shares a message with what follows, which clients rely on
	if f.name == "binary" {
		header = []byte("PGCOPY\n\xff\r\n\x00" + "\x00\x00\x00\x00" + "\x00\x00\x00\x00")
	} else if f.header {
		s.send(&pgproto3.CopyData{Data: f.headerLine(columns)})
	}
	rows := 0
	err = v.engine.Run(s.checkingStaleness(ctx, v), v.snap, p.plan, p.args, s.tx.began, func(row []value.Value) error {
		m := rowMessage{kind: 'd', tail: []byte{'\n'}, appendValue: f.appendValue}
		if f.name == "binary" {
			m.head = binary.BigEndian.AppendUint16(header, uint16(len(row)))
			m.tail = nil
		}
		header = nil
		rows++
		return s.sendAs(ctx, &m, row)
	})
	if err != nil {
		return "", err
	}
	if f.name == "binary" {
		s.send(&pgproto3.CopyData{Data: append(header, 0xff, 0xff)})
	}
	s.send(&pgproto3.CopyDone{})
	return "COPY " + strconv.Itoa(rows), nil
}

// copyFormat writes the rows of COPY.
type copyFormat struct {
	name                     string // text, csv or binary
	delimiter, quote, escape byte
	null                     string
	header                   bool
	forced                   []bool // the columns that are always quoted

	encoders []pgvalue.Encoder
	field    []byte
}

func copyFormatOf(list []*ast.Node, columns []adhoc.Column) (*copyFormat, error) {
	options := map[string]*ast.Node{}
	for _, n := range list {
		o := n.GetDefElem()
		if _, twice := options[o.Defname]; twice {
			return nil, failure(pgerror.SyntaxError, "the COPY option %s is given twice", o.Defname)
		}
		options[o.Defname] = o.Arg
	}
	f := &copyFormat{name: "text", delimiter: '\t', null: `\N`, forced: make([]bool, len(columns))}
	if arg, given := options["format"]; given {
		f.name = optionText(arg)
	}
	allowed := []string{"format", "encoding"}
	switch f.name {
	case "binary":
	case "text":
		allowed = append(allowed, "delimiter", "null", "header")
	case "csv":
		f.delimiter = ','
		f.quote = '"'
		f.null = ""
		allowed = append(allowed, "delimiter", "null", "header", "quote", "escape", "force_quote")
	default:
		return nil, failure(pgerror.InvalidParameterValue, "COPY format %q not recognized", f.name)
	}
	for _, n := range list {
		o := n.GetDefElem()
		if !slices.Contains(allowed, o.Defname) {
			return nil, failure(pgerror.FeatureNotSupported,
				"COPY TO in the format %s has no option %s", f.name, o.Defname)
		}
		if err := f.set(o.Defname, o.Arg, columns); err != nil {
			return nil, err
		}
	}
	if f.escape == 0 {
		f.escape = f.quote
	}
	return f, f.check()
}

// optionText returns the value of an option. One without a value is true.
func optionText(arg *ast.Node) string {
	switch n := arg.GetNode().(type) {
	case *ast.Node_String_:
		return n.String_.Sval
	case *ast.Node_Boolean:
		return strconv.FormatBool(n.Boolean.Boolval)
	case *ast.Node_Integer:
		return strconv.Itoa(int(n.Integer.Ival))
	case nil:
		return "true"
	}
	return ""
}

func (f *copyFormat) set(name string, arg *ast.Node, columns []adhoc.Column) (err error) {
	text := optionText(arg)
	character := map[string]*byte{"delimiter": &f.delimiter, "quote": &f.quote, "escape": &f.escape}[name]
	switch {
	case character != nil && len(text) != 1:
		return failure(pgerror.FeatureNotSupported, "COPY %s must be a single one-byte character", name)
	case character != nil:
		*character = text[0]
	case name == "null":
		f.null = text
	case name == "header":
		if f.header, err = pgtext.ParseBool(text); err != nil {
			return failure(pgerror.SyntaxError, "header requires a Boolean value")
		}
	case name == "encoding":
		if _, err := encoding(nil, text); err != nil {
			return failure(pgerror.FeatureNotSupported, "COPY encoding %q: %v", text, err)
		}
	case name == "force_quote" && arg.GetAStar() != nil:
		f.forced = slices.Repeat([]bool{true}, len(columns))
	case name == "force_quote":
		for _, column := range parse.Names(arg.GetList().GetItems()) {
			i := slices.IndexFunc(columns, func(c adhoc.Column) bool { return c.Name == column })
			if i < 0 {
				return failure(pgerror.UndefinedColumn, "column %q does not exist", column)
			}
			f.forced[i] = true
		}
	}
	return nil
}

// check refuses the options with which the output could not be read back.
func (f *copyFormat) check() error {
	unusable := "\r\n" + string(rune(f.quote))
	if f.name == "text" {
		unusable = "\r\n" + `\.abcdefghijklmnopqrstuvwxyz0123456789`
	}
	switch {
	case strings.IndexByte(unusable, f.delimiter) >= 0:
		return failure(pgerror.InvalidParameterValue, "COPY delimiter cannot be %q", f.delimiter)
	case strings.ContainsAny(f.null, "\r\n"+string([]byte{f.delimiter, f.quote})):
		return failure(pgerror.InvalidParameterValue,
			"the COPY null cannot contain a line break, the delimiter or the quote")
	}
	return nil
}

func (f *copyFormat) headerLine(columns []adhoc.Column) (line []byte) {
	for i, c := range columns {
		if i > 0 {
			line = append(line, f.delimiter)
		}
		line = f.appendField(line, []byte(c.Name), false)
	}
	return append(line, '\n')
}

func (f *copyFormat) appendValue(dst []byte, column int, v value.Value) ([]byte, error) {
	if f.name == "binary" {
		return pgvalue.AppendSized(dst, f.encoders[column], v)
	}
	if column > 0 {
		dst = append(dst, f.delimiter)
	}
	if v.IsNull() {
		return append(dst, f.null...), nil
	}
	field, err := f.encoders[column](f.field[:0], v)
	if err != nil {
		return nil, err
	}
	if len(field) <= flushAt { // a larger one is accounted for only while its row is sent
		f.field = field
	}
	return f.appendField(dst, field, f.forced[column]), nil
}

func (f *copyFormat) appendField(dst, field []byte, quoted bool) []byte {
	if f.name == "text" {
		for _, c := range field {
			switch {
			case c >= '\b' && c <= '\r':
				dst = append(dst, '\\', "btnvfr"[c-'\b'])
			case c == '\\' || c == f.delimiter:
				dst = append(dst, '\\', c)
			default:
				dst = append(dst, c)
			}
		}
		return dst
	}
	looksSpecial := string(field) == f.null || len(f.forced) == 1 && string(field) == `\.`
	hasSpecial := bytes.ContainsAny(field, "\r\n") || bytes.IndexByte(field, f.delimiter) >= 0 || bytes.IndexByte(field, f.quote) >= 0
	if !quoted && !looksSpecial && !hasSpecial {
		return append(dst, field...)
	}
	dst = append(dst, f.quote)
	for _, c := range field {
		if c == f.quote || c == f.escape {
			dst = append(dst, f.escape)
		}
		dst = append(dst, c)
	}
	return append(dst, f.quote)
}
