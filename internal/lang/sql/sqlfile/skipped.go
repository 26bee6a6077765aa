package sqlfile

import (
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// This file decides which statements of a dump or a migration are the database's business, and counts them.

// The kinds of skipped statements that are counted in several places.
const (
	skippedConstraints  = "constraints and defaults"
	skippedData         = "data"
	skippedFunctions    = "functions, triggers and rules"
	skippedIndexes      = "indexes on tables"
	skippedOther        = "other definitions"
	skippedOwners       = "owners"
	skippedPartitions   = "partitions"
	skippedSchemas      = "schemas and extensions"
	skippedSequences    = "sequences"
	skippedSettings     = "session settings"
	skippedTransactions = "transaction control"
)

// other skips a statement that has no meaning for a pipeline. It refuses a statement that would affect the pipeline but
// is not supported.
func (r *reader) other(n *ast.Node, at int) {
	if v := renamedRelation(n); v != nil && r.find(v) != nil && r.findTable(v) == nil {
		r.errorf(at, "create it with its last names", "%s and its columns cannot be renamed", r.find(v).Name)
		return
	}
	switch kind := skippedKind(n); {
	case kind != "":
		r.Skipped[kind]++
	case r.isDump && changesRows(n):
		r.Skipped[skippedData]++
	case n.GetSelectStmt() != nil:
		r.errorf(at, "write CREATE MATERIALIZED VIEW name AS in front of it", "a query in a pipeline file needs a name")
	default:
		r.errorf(at, "a pipeline file has SET, CREATE TABLE, CREATE VIEW, CREATE MATERIALIZED VIEW and INSERT INTO",
			"this kind of statement is not supported")
	}
}

// renamedRelation returns the table or the view if a statement renames it or one of its columns, and otherwise nil.
func renamedRelation(n *ast.Node) *ast.RangeVar {
	if s := n.GetRenameStmt(); isRelation(s.GetRenameType()) || s.GetRenameType() == ast.ObjectType_OBJECT_COLUMN {
		return s.Relation
	}
	if s := n.GetAlterObjectSchemaStmt(); isRelation(s.GetObjectType()) {
		return s.Relation
	}
	return nil
}

func changesRows(n *ast.Node) bool {
	return n.GetUpdateStmt() != nil || n.GetDeleteStmt() != nil || n.GetMergeStmt() != nil || n.GetTruncateStmt() != nil
}

func isRelation(t ast.ObjectType) bool {
	return t == ast.ObjectType_OBJECT_TABLE || t == ast.ObjectType_OBJECT_VIEW || t == ast.ObjectType_OBJECT_MATVIEW
}

// skippedKind returns the kind under which a statement is counted. It is empty if the statement cannot be skipped.
func skippedKind(n *ast.Node) string {
	switch s := n.Node.(type) {
	case *ast.Node_AlterOwnerStmt:
		return skippedOwners
	case *ast.Node_GrantStmt, *ast.Node_GrantRoleStmt, *ast.Node_AlterDefaultPrivilegesStmt, *ast.Node_CreateRoleStmt,
		*ast.Node_AlterRoleStmt, *ast.Node_AlterRoleSetStmt, *ast.Node_DropRoleStmt, *ast.Node_CreatePolicyStmt,
		*ast.Node_AlterPolicyStmt, *ast.Node_SecLabelStmt:
		return "grants, roles and policies"
	case *ast.Node_CreateSeqStmt, *ast.Node_AlterSeqStmt:
		return skippedSequences
	case *ast.Node_CommentStmt:
		return "comments"
	case *ast.Node_CreateFunctionStmt, *ast.Node_AlterFunctionStmt, *ast.Node_DoStmt, *ast.Node_RuleStmt,
		*ast.Node_CreateTrigStmt, *ast.Node_CreateEventTrigStmt, *ast.Node_AlterEventTrigStmt:
		return skippedFunctions
	case *ast.Node_AlterDomainStmt: // which the first pass has applied, if it matters
		return skippedConstraints
	case *ast.Node_ConstraintsSetStmt:
		return skippedSettings
	case *ast.Node_RefreshMatViewStmt:
		return "refreshes"
	case *ast.Node_CopyStmt:
		return kindIf(s.CopyStmt.IsFrom && s.CopyStmt.Filename == "", skippedData)
	case *ast.Node_TransactionStmt:
		return kindIf(!isRollback(s.TransactionStmt), skippedTransactions)
	case *ast.Node_LockStmt:
		return skippedTransactions
	case *ast.Node_SelectStmt:
		return dumpCalls[dumpCall(n)]
	case *ast.Node_AlterTableStmt: // it changes no column and no key, or the first pass would have taken it
		return skippedAlteration(s.AlterTableStmt)
	case *ast.Node_CreateExtensionStmt, *ast.Node_AlterExtensionStmt, *ast.Node_AlterExtensionContentsStmt:
		return skippedSchemas
	case *ast.Node_DropStmt, *ast.Node_DropdbStmt:
		return "drops"
	case *ast.Node_RenameStmt:
		return kindIf(!affectsNames(s.RenameStmt.RenameType), skippedOther)
	case *ast.Node_AlterObjectSchemaStmt:
		return kindIf(!affectsNames(s.AlterObjectSchemaStmt.ObjectType), skippedOther)
	case *ast.Node_DefineStmt, *ast.Node_CompositeTypeStmt, *ast.Node_CreateRangeStmt, *ast.Node_AlterTypeStmt,
		*ast.Node_CreateCastStmt, *ast.Node_CreateConversionStmt, *ast.Node_CreateTransformStmt,
		*ast.Node_AlterCollationStmt, *ast.Node_CreateOpClassStmt, *ast.Node_CreateOpFamilyStmt,
		*ast.Node_AlterOpFamilyStmt, *ast.Node_AlterOperatorStmt, *ast.Node_CreateAmStmt, *ast.Node_CreatePlangStmt,
		*ast.Node_CreateStatsStmt, *ast.Node_AlterStatsStmt, *ast.Node_AlterTsdictionaryStmt,
		*ast.Node_AlterTsconfigurationStmt, *ast.Node_CreateFdwStmt, *ast.Node_AlterFdwStmt,
		*ast.Node_CreateForeignServerStmt, *ast.Node_AlterForeignServerStmt, *ast.Node_CreateUserMappingStmt,
		*ast.Node_CreateForeignTableStmt, *ast.Node_CreatePublicationStmt, *ast.Node_AlterPublicationStmt,
		*ast.Node_CreateSubscriptionStmt, *ast.Node_AlterSubscriptionStmt, *ast.Node_CreatedbStmt,
		*ast.Node_AlterDatabaseStmt, *ast.Node_AlterDatabaseSetStmt, *ast.Node_CreateTableSpaceStmt,
		*ast.Node_AlterObjectDependsStmt, *ast.Node_VacuumStmt, *ast.Node_ClusterStmt, *ast.Node_ReindexStmt:
		return skippedOther
	}
	return ""
}

func kindIf(skipped bool, kind string) string {
	if skipped {
		return kind
	}
	return ""
}

func isRollback(s *ast.TransactionStmt) bool {
	return s.Kind == ast.TransactionStmtKind_TRANS_STMT_ROLLBACK || s.Kind == ast.TransactionStmtKind_TRANS_STMT_ROLLBACK_TO
}

// affectsNames reports whether renaming an object would change what the names in later statements refer to.
func affectsNames(t ast.ObjectType) bool {
	return t == ast.ObjectType_OBJECT_SCHEMA || t == ast.ObjectType_OBJECT_TYPE || t == ast.ObjectType_OBJECT_DOMAIN
}

// skippedAlteration returns the kind of an ALTER TABLE that changes no column and no key.
func skippedAlteration(s *ast.AlterTableStmt) string {
	switch s.Cmds[0].GetAlterTableCmd().GetSubtype() {
	case ast.AlterTableType_AT_ChangeOwner:
		return skippedOwners
	case ast.AlterTableType_AT_AddConstraint, ast.AlterTableType_AT_DropConstraint, ast.AlterTableType_AT_ColumnDefault,
		ast.AlterTableType_AT_ValidateConstraint, ast.AlterTableType_AT_AlterConstraint:
		return skippedConstraints
	case ast.AlterTableType_AT_AddIdentity:
		return skippedSequences
	case ast.AlterTableType_AT_AttachPartition:
		return skippedPartitions
	default:
		return skippedOther
	}
}

// dumpCalls has the functions that pg_dump calls in statements of their own, with the kinds of those statements.
var dumpCalls = map[string]string{
	"set_config": skippedSettings, "setval": skippedSequences,
	"lo_create": skippedData, "lo_open": skippedData, "lowrite": skippedData, "lo_close": skippedData,
}

// dumpCall returns the name of a function if a statement consists of a call to it.
func dumpCall(n *ast.Node) string {
	s := n.GetSelectStmt()
	if len(s.GetTargetList()) != 1 || len(s.FromClause) > 0 {
		return ""
	}
	name := parse.Names(s.TargetList[0].GetResTarget().GetVal().GetFuncCall().GetFuncname())
	return strings.TrimPrefix(strings.Join(name, "."), "pg_catalog.")
}

// sessionSettings are the parameters of PostgreSQL that dumps and migrations set for their own session.
var sessionSettings = []string{
	"check_function_bodies", "client_encoding", "client_min_messages", "default_table_access_method",
	"default_tablespace", "default_toast_compression", "default_transaction_read_only", "default_with_oids",
	"escape_string_warning", "idle_in_transaction_session_timeout", "lock_timeout", "maintenance_work_mem", "role",
	"row_security", "session_authorization", "session_replication_role", "standard_conforming_strings",
	"statement_timeout", "synchronous_commit", "transaction_timeout", "work_mem", "xmloption",
}

// isSessionSetting reports whether a statement sets something that only concerns a session of PostgreSQL.
func isSessionSetting(n *ast.Node) bool {
	s := n.GetVariableSetStmt()
	if s.GetName() == "standard_conforming_strings" && len(s.Args) > 0 { // off would change the meaning of the file's texts
		return slices.Contains([]string{"on", "true"}, s.Args[0].GetAConst().GetSval().GetSval())
	}
	return slices.Contains(sessionSettings, s.GetName()) || dumpCall(n) == "set_config"
}

// isForDatabase reports whether a statement shows that its file was written for PostgreSQL, as a dump or a migration.
func isForDatabase(n *ast.Node) bool {
	return isSessionSetting(n) || n.GetAlterTableStmt() != nil || n.GetTransactionStmt() != nil ||
		n.GetCreateExtensionStmt() != nil || n.GetCreateSeqStmt() != nil
}

// isData reports whether an INSERT holds the rows of a dump or a migration.
// In any other file, it writes constant rows to a sink.
func (r *reader) isData(s *ast.InsertStmt) bool {
	return r.isDump && (s.SelectStmt == nil || len(s.SelectStmt.GetSelectStmt().GetValuesLists()) > 0)
}

// storageParameters are the options that PostgreSQL has for tables and views, besides those of autovacuum and TOAST.
var storageParameters = []string{
	"check_option", "fillfactor", "log_autovacuum_min_duration", "oids", "parallel_workers", "security_barrier",
	"security_invoker", "toast_tuple_target", "user_catalog_table", "vacuum_index_cleanup",
	"vacuum_max_eager_freeze_failure_rate", "vacuum_truncate",
}

// isStorageParameter reports whether an item of WITH (...) is one of PostgreSQL's.
func isStorageParameter(n *ast.Node) bool {
	def := n.GetDefElem()
	switch def.Defnamespace {
	case "":
		return strings.HasPrefix(def.Defname, "autovacuum_") || slices.Contains(storageParameters, def.Defname)
	default:
		return def.Defnamespace == "toast"
	}
}
