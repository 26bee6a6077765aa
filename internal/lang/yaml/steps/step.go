package steps

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// stepKinds lists the operators that a step can have, in the order of the reference. Each is defined in a file
// step_NAME.go, with its syntax, its plan text and its check.
func stepKinds() []stepKind {
	return []stepKind{
		filterKind(), setKind(), keepKind(), dropKind(), flatMapKind(), lookupKind(), windowKind(), groupByKind(),
		aggregateKind(), batchAggregateKind(), distinctKind(), dedupKind(), topKind(), overKind(), joinKind(),
		eventsKind(), sortKind(), limitKind(), peekKind(), repartitionKind(),
	}
}

// stepKind defines one operator of the grammar.
type stepKind struct {
	field    *setting.Field   // the operator's key and its argument
	options  []*setting.Field // keys that may stand next to it
	role     role
	fallible bool // it can fail on a row, so it takes on_bad_record
	// parse reads st.n and the options in step, fills in what st refers to, and reports what is wrong without regard
	// to types. It returns nil for something that is not a step of the stream.
	parse func(b *modeler, st *stepDecl, step *setting.Node) stepOp
}

// role says how a step relates to the steps around it.
type role uint8

const (
	roleRow            role = iota // works on each row, within its task
	roleLookup                     // as roleRow in a static table; ends the stage for any other state
	roleWindow                     // modifies the next aggregate
	roleGroup                      // modifies the next aggregate
	roleState                      // keeps the stream's state, and is its last step
	roleBatchAggregate             // ends the stage and replaces the rows
	roleShuffle                    // ends the stage and keeps the rows' fields
)

// stepOp is the part of a step that depends on its operator.
type stepOp interface {
	// text describes the step in one line, without what has no effect on results. It is part of plan text, so it must
	// not change between releases. It is called only for a valid pipeline.
	text() string
	// check checks the step against the fields of one path, and adds it to that path. It is called once for each path.
	check(c *typeChecker, p *path)
}

// exchangeOp is a stepOp that can end a stage. Its check ends the path if it does.
type exchangeOp interface {
	stepOp
	// newOperator returns the step's operator, which embeds x.
	newOperator(c *typeChecker, x rel.Exchange) rel.Operator
	// checkResults checks the steps after the operator, once all paths to it have been checked.
	checkResults(c *typeChecker)
	// describe returns the line that describes the operator of the optimized plan for people.
	describe(x *stages.Operator) string
}

// stepDecl is one step of a stream.
type stepDecl struct {
	stream *streamDecl
	index  int    // the position in stream.steps
	name   string // the name of the operator
	role   role
	at     diag.Pos // the position of the operator's name
	n      *setting.Node
	label  string        // names the step in errors and rejected rows
	onBad  *setting.Node // nil if the step has no policy of its own
	op     stepOp

	// What the step refers to. The passes over the whole model use these fields, and need not know the operators.
	exprs      []decl.Expr
	aggs       []aggDecl
	fields     []string         // other fields of its own rows that it names
	with       *setting.Node    // a second source or stream that it reads
	withFields []string         // the fields of that second input that the step names
	looksUp    *setting.Node    // a state that it reads
	alias      string           // the prefix for the fields of the second input or the state
	lates      [2]*setting.Node // the streams that take the late rows of its own stream, and of the second input
}

// aggDecl is one aggregate function of a step.
type aggDecl struct {
	name string
	n    *setting.Node
	call *expr.Aggregate
}

func stepField() *setting.Field {
	f := &setting.Field{Name: "step", Kind: setting.Object}
	for _, k := range stepKinds() {
		f.Fields = append(append(f.Fields, k.field), k.options...)
	}
	policy := decl.OnBadRecord("The policy for rows that fail in `" + strings.Join(fallibleSteps(), "`, `") + "`.")
	policy.Default = "the source's"
	f.Fields = append(f.Fields, policy)
	return f
}

// fallibleSteps lists the operators that can fail on a row.
func fallibleSteps() []string {
	var all []string
	for _, k := range stepKinds() {
		if k.fallible {
			all = append(all, k.field.Name)
		}
	}
	return all
}

// steps reads the steps of a stream.
func (b *modeler) steps(s *streamDecl, list []*setting.Node) {
	kinds := stepKinds()
	invalid := 0 // steps without an operator, which still count in labels
	for _, v := range list {
		name, arg := v.Operator()
		if name == "" {
			invalid++
			continue
		}
		kind := kinds[slices.IndexFunc(kinds, func(k stepKind) bool { return k.field.Name == name })]
		st := &stepDecl{
			stream: s, index: len(s.steps), name: name, role: kind.role, at: arg.KeyAt, n: arg,
			label: fmt.Sprintf("%s step %d (%s)", s.name, len(s.steps)+invalid+1, name), onBad: v.Get("on_bad_record"),
		}
		if st.onBad != nil && !kind.fallible {
			b.Add(st.onBad.KeyAt, "it is an option of "+strings.Join(fallibleSteps(), ", "),
				"%s cannot fail, so it takes no on_bad_record", name)
		}
		st.op = kind.parse(b, st, v)
		if st.op != nil {
			s.steps = append(s.steps, st)
		}
	}
	b.checkOrder(s, invalid == 0)
	b.checkPeeks(s)
}

// checkOrder checks that each window and group_by leads to an aggregate. complete is false if a step was left out
// because it is invalid.
func (b *modeler) checkOrder(s *streamDecl, complete bool) {
	var window, group *stepDecl
	for i, st := range s.steps {
		switch st.role {
		case roleRow, roleLookup:
			if group != nil {
				b.Add(st.at, "move it before the group_by",
					"%s is not allowed between group_by and its aggregate", st.name)
			}
		case roleWindow:
			if window != nil {
				b.Add(st.at, "", "a second window")
			}
			window = st
		case roleGroup:
			if group != nil {
				b.Add(st.at, "list all fields in one group_by", "a second group_by")
			}
			group = st
		case roleState:
			if i < len(s.steps)-1 {
				b.Add(s.steps[i+1].at, "", "steps after an aggregate are not available yet")
				return
			}
		case roleBatchAggregate:
			if window != nil {
				b.Add(window.at, "use aggregate, which keeps a row for each window", "a %s has no windows", st.name)
			}
			if _, distinct := st.op.(*distinctStep); distinct && group != nil {
				b.Add(st.at, "list the fields under distinct", "distinct takes no group_by")
			}
			window, group = nil, nil
		case roleShuffle:
			if open := cmp.Or(window, group); open != nil {
				b.Add(st.at, "move the "+open.name+" after it",
					"%s is not allowed between %s and its aggregate", st.name, open.name)
			}
		}
	}
	if !complete || s.aggregates() {
		return
	}
	for _, st := range []*stepDecl{window, group} {
		if st != nil {
			b.Add(st.at, "", "%s must be followed by an aggregate", st.name)
		}
	}
}
