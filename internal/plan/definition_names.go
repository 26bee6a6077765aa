package plan

import "strings"

// This file has the stored names that both the SQL compiler and package plandiff depend on.

// QueryStep returns the step of a Path that stands for a whole query in SQL.
func QueryStep(q QueryPlan) string { return "query " + q.Query }

const typeSettingPrefix = "type of column "

// TypeSetting returns the name of the source's Setting that has the SQL type of a column.
func TypeSetting(column string) string { return typeSettingPrefix + column }

// TypedColumn is the inverse of TypeSetting. ok is false for the name of any other setting.
func TypedColumn(setting string) (column string, ok bool) {
	return strings.CutPrefix(setting, typeSettingPrefix)
}
