package pgserve

import (
	"slices"
	"strings"
	"time"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// transaction is the current transaction of a session. Nothing is written, so it decides only which txid statements
// read, and for how long settings and portals last. Outside BEGIN and COMMIT, an implicit one lasts for a simple
// query, or up to a Sync.
type transaction struct {
	active   bool
	explicit bool
	several  bool // it is that of a simple query with several statements
	failed   bool
	began    time.Time // the result of now()

	isolation string
	hasRead   bool
	view      *view // from REPEATABLE READ up, once it has read
	lost      bool  // view has been released

	start      savepoint
	savepoints []savepoint
	// kept are the settings after a commit: those of the session, without SET LOCAL.
	kept *settings
}

// savepoint is what a rollback returns to.
type savepoint struct {
	name           string
	settings, kept *settings
	portals        int // session.created
}

// cost covers the settings that a savepoint keeps alive.
func (p savepoint) cost() int64 { return objectCost + p.settings.size() + p.kept.size() }

var isolationLevels = []string{"read uncommitted", "read committed", "repeatable read", "serializable"}

func (t *transaction) readsOneTxid() bool { return slices.Contains(isolationLevels[2:], t.isolation) }

func (s *session) beginImplicitly() {
	if !s.tx.active {
		began := time.UnixMicro(s.received.Load())
		s.tx = transaction{active: true, began: began, isolation: s.settings.isolation, kept: s.settings}
		s.tx.start = s.savepoint("")
	}
}

func (s *session) savepoint(name string) savepoint {
	return savepoint{name: name, settings: s.settings, kept: s.tx.kept, portals: s.created}
}

func (s *session) rollBackTo(p savepoint) {
	s.dropPortals(func(other *portal) bool { return other.number > p.portals })
	s.settings = p.settings
	s.tx.kept = p.kept
	s.tx.failed = false
}

// keepSavepoints forgets all but the first n.
func (s *session) keepSavepoints(n int) {
	for _, p := range s.tx.savepoints[n:] {
		s.memory.give(p.cost())
	}
	s.tx.savepoints = slices.Delete(s.tx.savepoints, n, len(s.tx.savepoints))
}

func (s *session) endTransaction(commit bool) {
	if !s.tx.active {
		return
	}
	if !commit {
		s.rollBackTo(s.tx.start)
	}
	s.dropPortals(func(p *portal) bool { return !p.holds })
	s.keepSavepoints(0)
	s.tx.view.release()
	s.settings, s.tx = s.tx.kept, transaction{}
}

// abort handles an error. It ends an implicit transaction. It rolls an explicit one back to its last savepoint, or else
// to its start, and marks it as failed.
func (s *session) abort() {
	switch n := len(s.tx.savepoints); {
	case !s.tx.explicit:
		s.endTransaction(false)
		return
	case n > 0:
		s.rollBackTo(s.tx.savepoints[n-1])
	default: // nothing can be read any more
		s.rollBackTo(s.tx.start)
		s.tx.view.release()
		s.tx.view = nil
	}
	s.tx.failed = true
}

func (s *session) transactionCommand(n *ast.TransactionStmt) (tag string, err error) {
	switch n.Kind {
	case ast.TransactionStmtKind_TRANS_STMT_BEGIN:
		return "BEGIN", s.beginBlock(n.Options)
	case ast.TransactionStmtKind_TRANS_STMT_START:
		return "START TRANSACTION", s.beginBlock(n.Options)
	case ast.TransactionStmtKind_TRANS_STMT_COMMIT:
		return s.endBlock(!s.tx.failed, n.Chain)
	case ast.TransactionStmtKind_TRANS_STMT_ROLLBACK:
		return s.endBlock(false, n.Chain)
	case ast.TransactionStmtKind_TRANS_STMT_SAVEPOINT:
		return "SAVEPOINT", s.addSavepoint(n.SavepointName)
	case ast.TransactionStmtKind_TRANS_STMT_RELEASE:
		i, err := s.findSavepoint(n.SavepointName)
		if err == nil {
			s.keepSavepoints(i)
		}
		return "RELEASE", err
	case ast.TransactionStmtKind_TRANS_STMT_ROLLBACK_TO:
		i, err := s.findSavepoint(n.SavepointName)
		if err == nil {
			s.keepSavepoints(i + 1)
			s.rollBackTo(s.tx.savepoints[i])
		}
		return "ROLLBACK", err
	default:
		return "", failure(pgerror.FeatureNotSupported, "prepared transactions are not supported")
	}
}

func (s *session) beginBlock(options []*ast.Node) error {
	if s.tx.explicit {
		s.warn(failure(pgerror.ActiveTransaction, "there is already a transaction in progress"))
	}
	s.tx.explicit = true
	if level := isolationIn(options); level != "" {
		return s.setIsolation(level)
	}
	return nil
}

// isolationIn returns the level that the modes of a transaction name, or "". READ WRITE is accepted, because drivers
// send it by default; a write fails in any case.
func isolationIn(modes []*ast.Node) (level string) {
	for _, m := range modes {
		if option := m.GetDefElem(); option.GetDefname() == "transaction_isolation" {
			level = option.Arg.GetAConst().GetSval().GetSval()
		}
	}
	return level
}

func (s *session) setIsolation(text string) error {
	level, err := oneOf(isolationLevels...)(nil, text)
	switch {
	case err != nil:
		return invalidSetting("transaction_isolation", text, err)
	case level != s.tx.isolation && (s.tx.hasRead || len(s.tx.savepoints) > 0):
		return failure(pgerror.ActiveTransaction, "SET TRANSACTION ISOLATION LEVEL must be called before any query")
	}
	s.tx.isolation = level
	return nil
}

func (s *session) endBlock(commit, chain bool) (tag string, err error) {
	switch {
	case !s.tx.explicit && chain:
		return "", failure(pgerror.NoActiveTransaction, "AND CHAIN can only be used in transaction blocks")
	case !s.tx.explicit:
		s.warn(failure(pgerror.NoActiveTransaction, "there is no transaction in progress"))
	}
	isolation := s.tx.isolation
	s.endTransaction(commit)
	if chain {
		s.beginImplicitly()
		s.tx.explicit, s.tx.isolation = true, isolation
	}
	if commit {
		return "COMMIT", nil
	}
	return "ROLLBACK", nil
}

var errNoBlock = failure(pgerror.NoActiveTransaction, "savepoints can only be used in transaction blocks")

func (s *session) addSavepoint(name string) error {
	if !s.tx.explicit {
		return errNoBlock
	}
	if most := s.server.limits.savepoints; len(s.tx.savepoints) >= most {
		return failure(pgerror.ProgramLimitExceeded,
			"a transaction can have at most %d savepoints", most).withHint("release some")
	}
	p := s.savepoint(strings.Clone(name)) // the name is part of a text that may be long
	if err := s.memory.take(p.cost()); err != nil {
		return err
	}
	s.tx.savepoints = append(s.tx.savepoints, p)
	return nil
}

// findSavepoint returns the index of the last savepoint with a name.
func (s *session) findSavepoint(name string) (int, error) {
	if !s.tx.explicit {
		return 0, errNoBlock
	}
	for i, p := range slices.Backward(s.tx.savepoints) {
		if p.name == name {
			return i, nil
		}
	}
	return 0, failure(pgerror.InvalidSavepoint, "savepoint %q does not exist", name)
}
