package pgserve

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/operate/adhoc"
	"github.com/tridentd/tridentd/internal/operate/pgvalue"
)

// This file handles the messages of the extended query protocol.

func (s *session) parse(m *pgproto3.Parse) error {
	if m.Name == "" {
		s.dropStatement("")
	}
	st := &statement{text: m.Query, oids: m.ParameterOIDs, given: make([]sqlfunc.Type, len(m.ParameterOIDs))}
	for i, oid := range m.ParameterOIDs {
		var known bool
		st.given[i], known = pgvalue.Declared(oid)
		if !known {
			return failure(pgerror.UndefinedObject,
				"parameter $%d: there is no type with OID %d", i+1, oid).withHint("send it as text")
		}
	}
	return s.work(m.Query, func(ctx context.Context) error {
		c, err := s.commandOf(ctx, st)
		if err == nil {
			err = s.analyze(ctx, st, c)
		}
		if err == nil {
			err = s.addStatement(m.Name, st)
		}
		if err == nil {
			s.send(&pgproto3.ParseComplete{})
		}
		return err
	})
}

func (s *session) bind(m *pgproto3.Bind) error {
	st, err := s.statement(m.PreparedStatement)
	if err != nil {
		return err
	}
	if len(m.Parameters) != len(st.params) {
		return failure(pgerror.ProtocolViolation,
			"bind message supplies %d parameters, but prepared statement %q requires %d",
			len(m.Parameters), m.PreparedStatement, len(st.params))
	}
	if err := checkFormats(m.ParameterFormatCodes, len(st.params), "parameters"); err != nil {
		return err
	}
	p := &portal{text: st.text, formats: m.ResultFormatCodes, promised: st.columns}
	return s.work(st.text, func(ctx context.Context) (err error) {
		if p.command, err = s.commandOf(ctx, st); err != nil {
			return err
		}
		if p.command != nil && p.node.GetFetchStmt() != nil { // its cursor may have been replaced
			p.promised, _ = s.resultOf(p.command)
		}
		if p.promised != nil {
			if err := checkFormats(p.formats, len(p.promised), "columns"); err != nil {
				return err
			}
		}
		if p.args, err = s.arguments(st, m); err != nil {
			return err
		}
		if err := s.addPortal(ctx, m.DestinationPortal, p); err != nil {
			return err
		}
		s.send(&pgproto3.BindComplete{})
		return nil
	})
}

func checkFormats(formats []int16, n int, of string) error {
	if len(formats) > 1 && len(formats) != n {
		return failure(pgerror.ProtocolViolation, "bind message has %d formats for %d %s", len(formats), n, of)
	}
	for _, f := range formats {
		if f != pgproto3.TextFormat && f != pgproto3.BinaryFormat {
			return failure(pgerror.InvalidParameterValue, "unsupported format code: %d", f)
		}
	}
	return nil
}

// arguments decodes the parameters of a Bind message.
func (s *session) arguments(st *statement, m *pgproto3.Bind) (args []sqlfunc.Value, err error) {
	var v *view
	if slices.ContainsFunc(st.params, pgvalue.NeedsNames) {
		if v, err = s.peek(); err != nil {
			return nil, err
		}
		defer v.release()
	}
	codec := s.codec(v)
	args = make([]sqlfunc.Value, len(st.params))
	for i, t := range st.params {
		isBinary := formatOf(m.ParameterFormatCodes, i) == pgproto3.BinaryFormat
		if args[i], err = codec.Decode(m.Parameters[i], t, isBinary); err != nil {
			return nil, fmt.Errorf("parameter $%d: %w", i+1, err)
		}
	}
	return args, nil
}

func (s *session) describe(m *pgproto3.Describe) error {
	var columns []adhoc.Column
	var formats []int16
	switch m.ObjectType {
	case 'S':
		st, err := s.statement(m.Name)
		if err != nil {
			return err
		}
		s.send(&pgproto3.ParameterDescription{ParameterOIDs: st.oids})
		columns = st.columns
	case 'P':
		p, err := s.portal(m.Name)
		if err != nil {
			return err
		}
		columns, formats = p.promised, p.formats
	default:
		return failure(pgerror.ProtocolViolation, "invalid DESCRIBE message subtype %d", m.ObjectType)
	}
	if columns == nil {
		s.send(&pgproto3.NoData{})
	} else {
		s.sendDescription(columns, formats)
	}
	return nil
}

func (s *session) portal(name string) (*portal, error) {
	if p := s.portals[name]; p != nil {
		return p, nil
	}
	return nil, failure(pgerror.InvalidCursorName, "cursor or portal %q does not exist", name)
}

func (s *session) execute(m *pgproto3.Execute) error {
	p, err := s.portal(m.Portal)
	if err != nil {
		return err
	}
	limit := int64(max(int32(m.MaxRows), 0))
	return s.runStatement(p.text, func(ctx context.Context) error { return s.run(ctx, p, limit) })
}

func (s *session) closeObject(m *pgproto3.Close) error {
	switch m.ObjectType {
	case 'S':
		s.dropStatement(m.Name)
	case 'P':
		s.dropPortal(m.Name)
	default:
		return failure(pgerror.ProtocolViolation, "invalid CLOSE message subtype %d", m.ObjectType)
	}
	s.send(&pgproto3.CloseComplete{})
	return nil
}
