package sqldiff

import (
	"fmt"
	"slices"
	"strings"
)

// kind is a family of types that can be compared with each other.
type kind int

const (
	kInt kind = iota
	kNumber
	kText
	kBool
	kTime
	kList
	kFloat // multiples of a quarter, whose sums are exact
	kDate
	kInterval
	kJSON
	kUUID
	kBytes
	kEnum
	kChar
	kClock
	kOdd     // numbers that may be NaN
	kEndless // timestamps that may be infinite
)

// kindInfo has expressions for a kind, in which %s is the operand. Package sqlexpr tests all functions; these only make
// the types pass through the operators.
type kindInfo struct {
	fromInt, toInt string
	changes        []string
	ordered        bool // it has min and max
}

var ofKind = [...]kindInfo{
	kInt:    {"%s", "%s", []string{"(%s %% 3)", "(%s / 2)", "abs(%s)", "(%s + 1)"}, true},
	kNumber: {"(%s * 0.5)", "(%s)::integer", []string{"(%s * 2)", "round(%s)"}, true},
	kText:   {"repeat('a', (%s %% 3)::integer)", "length(%s)", []string{"upper(%s)", "left(%s, 1)", "(%s || 'b')"}, true},
	kBool:   {"(%s %% 2 = 0)", "(%s)::integer", []string{"(NOT %s)"}, false},
	kTime: {
		"(timestamptz '2025-06-01Z' + %s %% 9 * interval '20 seconds')", "(extract(second FROM %s)::integer / 20)",
		[]string{"(%s + interval '20 seconds')", "date_trunc('minute', %s)"},
		true,
	},
	kList:     {"ARRAY[(%s)::integer, 1]", "cardinality(%s)", []string{"(%s || 2)", "(%s)[2:]"}, true},
	kFloat:    {"((%s)::float8 / 4)", "(%s * 4)::integer", []string{"(%s * 2)", "floor(%s)"}, true},
	kDate:     {"(date '2024-02-27' + (%s %% 9)::integer)", "(%s - date '2024-02-27')", []string{"(%s + 1)"}, true},
	kInterval: {"(%s %% 9 * interval '1 hour')", "extract(hour FROM %s)::integer", []string{"(%s * 2)", "(- %s)"}, true},
	kJSON:     {"jsonb_build_object('k', %s)", "(%s ->> 'k')::integer", []string{`(%s || '{"z": [true]}')`}, false},
	kUUID:     {"md5((%s)::text)::uuid", "(ascii((%s)::text) %% 5)", []string{"(%s)::text::uuid"}, false},
	kBytes:    {"convert_to((%s)::text, 'UTF8')", "length(%s)", []string{`(%s || '\x00'::bytea)`}, false},
	kEnum:     {"(enum_range(NULL::mood))[(abs(%s) %% 3)::integer + 1]", "length((%s)::text)", []string{"least(%s, 'ok')"}, true},
	kChar:     {"repeat('a', (%s %% 3)::integer)::char(3)", "length(%s)", []string{"(%s)::char(3)", "upper(%s)::char(3)"}, true},
	kClock:    {"(time '23:00' + %s %% 9 * interval '1 hour')", "extract(hour FROM %s)::integer", []string{"(%s + interval '1 hour')"}, true},
	kOdd: {
		"(ARRAY[0, 1, 1.5, 'NaN']::numeric(6,1)[])[(abs(%s) %% 4)::integer + 1]", "coalesce(nullif(%s, 'NaN'), 3)::integer",
		[]string{"(%s * 2)", "(- %s)"},
		true,
	},
	kEndless: {
		"(ARRAY['infinity', '2025-06-01Z', '-infinity']::timestamptz[])[(abs(%s) %% 3)::integer + 1]", "isfinite(%s)::integer",
		[]string{"(%s + interval '1 hour')", "date_trunc('day', %s)"},
		true,
	},
}

func (g *generator) kind() kind {
	if g.chance(4) {
		return kind(g.IntN(len(ofKind)))
	}
	return oneOf(g, kInt, kInt, kInt, kInt, kNumber, kText, kText, kBool, kTime)
}

// operand returns one of the columns, converted if none has the kind, or else a constant.
func (g *generator) operand(k kind, columns []column) string {
	fitting := slices.DeleteFunc(slices.Clone(columns), func(c column) bool { return c.kind != k })
	switch {
	case len(columns) == 0 || g.chance(40):
		return fmt.Sprintf(ofKind[k].fromInt, oneOf(g, "(0 + 0)", "(0 + 1)", "(1 + 1)", "(1 + 2)")) // a plain number would be an ordinal
	case len(fitting) > 0:
		return oneOf(g, fitting...).ref
	}
	c := oneOf(g, columns...)
	return fmt.Sprintf(ofKind[k].fromInt, fmt.Sprintf(ofKind[c.kind].toInt, c.ref))
}

// expr returns an expression over the columns. size bounds its operators, and depth its subqueries.
func (g *generator) expr(k kind, size, depth int, columns []column) string {
	if size <= 0 {
		return g.operand(k, columns)
	}
	sub := func(k kind) string { return g.expr(k, size-1, depth, columns) }
	switch n := g.IntN(13); {
	case n < 4 && depth > 0 && g.budget > 0:
		return g.subquery(k, depth-1, columns)
	case n == 4:
		return "CASE WHEN " + sub(kBool) + " THEN " + sub(k) + oneOf(g, "", " ELSE "+g.operand(k, columns)) + " END"
	case n == 5:
		return oneOf(g, "coalesce(", "nullif(", "greatest(") + sub(k) + ", " + sub(k) + ")"
	case n == 6:
		return g.guarded(k, depth, columns)
	case k == kBool:
		return g.condition(size, depth, columns)
	case k == kText && n == 7: // it shows the scale, which only the columns of tables are sure to keep
		stored := slices.DeleteFunc(slices.Clone(columns), func(c column) bool { return !c.stored })
		return "(" + g.expr(kNumber, size, 0, stored) + ")::text"
	case (k == kInt || k == kNumber) && n%2 == 0:
		return "(" + sub(k) + oneOf(g, " + ", " - ") + sub(oneOf(g, k, kInt)) + ")"
	}
	return fmt.Sprintf(oneOf(g, ofKind[k].changes...), sub(k))
}

// guarded returns an expression that would divide by zero without its CASE.
func (g *generator) guarded(k kind, depth int, columns []column) string {
	i := slices.IndexFunc(columns, func(c column) bool { return c.kind == kInt && c.stored })
	if i < 0 {
		return g.operand(k, columns)
	}
	x := columns[i].ref
	quotient := []column{{ref: "(4 / " + x + ")", kind: kInt}}
	result := g.operand(k, quotient)
	if depth > 0 && g.budget > 0 {
		result = g.subquery(k, depth-1, quotient)
	}
	return fmt.Sprintf(oneOf(g, "CASE WHEN %s <> 0 THEN %s END", "CASE %s WHEN 0 THEN NULL ELSE %s END"), x, result)
}

// condition returns one that is true for many rows.
func (g *generator) condition(size, depth int, columns []column) string {
	if g.moving && g.chance(2) {
		return g.clockCondition(columns)
	}
	sub := func(k kind) string { return g.expr(k, size-1, depth, columns) }
	switch of := g.kind(); g.IntN(10) {
	case 0:
		return "(" + sub(of) + oneOf(g, " IS NULL", " IS NOT NULL", " IS NOT NULL") + ")"
	case 1:
		return "(" + sub(kBool) + oneOf(g, " IS NOT TRUE", " IS NOT FALSE", " = false") + ")"
	case 2:
		common := g.condition(1, 0, columns)
		return "(" + common + " AND " + g.link(columns, nil) + " OR " + g.condition(1, 0, columns) + " AND " + oneOf(g, common, sub(kBool)) + ")"
	case 3:
		return "(" + sub(kBool) + oneOf(g, " AND ", " OR ", " OR ") + sub(kBool) + ")"
	case 4:
		return "(" + sub(kInt) + oneOf(g, " IN (0, 1, 3)", " NOT IN (2, 4)", " BETWEEN 1 AND 3", " = ANY ('{1,2,NULL}')") + ")"
	case 5:
		return "(" + sub(kText) + oneOf(g, " LIKE 'a%'", " NOT ILIKE '%b'", " ~ '^a?$'") + ")"
	default:
		return "(" + sub(of) + oneOf(g, " <= ", " <> ", " <> ", " >= ", " IS DISTINCT FROM ") + g.operand(of, oneOf(g, columns, nil)) + ")"
	}
}

// aggregate returns a call of an aggregate function. tail is inserted after it, and has its FILTER and OVER, if any.
func (g *generator) aggregate(k kind, own []column, tail string) string {
	arg := func(k kind) string { return g.expr(k, g.IntN(3)/2, 0, own) }
	plain, distinct := !strings.Contains(tail, " OVER "), ""
	if plain && g.chance(5) {
		distinct = "DISTINCT "
	}
	listed := func(function, x, more string) string {
		return function + "(" + distinct + x + more + " ORDER BY " + g.orderOf([]string{x}) + ")" + tail
	}
	switch n := g.IntN(6); {
	case k == kInt && n < 2:
		return "sum(" + distinct + arg(kInt) + ")" + tail + "::bigint"
	case k == kInt && n < 5:
		return oneOf(g, "count(*)", "count("+distinct+arg(g.kind())+")") + tail
	case k == kNumber && n < 3: // a constant scale avoids the documented differences in later quotients
		function := oneOf(g, "avg("+distinct, "avg(", "sum("+distinct, "var_pop(", "stddev(")
		return function + arg(oneOf(g, kInt, kNumber)) + ")" + tail + "::numeric(20,4)"
	case (k == kNumber || k == kFloat || k == kInterval || k == kOdd) && n < 4:
		return "sum(" + distinct + arg(k) + ")" + tail
	case k == kBool:
		return oneOf(g, "bool_and(", "bool_or(") + arg(kBool) + ")" + tail
	case k == kText && n < 2 && plain:
		return listed("string_agg", arg(kText), ", ','")
	case k == kList && n < 4 && plain:
		return listed("array_agg", "("+arg(kInt)+")::integer", "")
	case k == kJSON && n < 3 && plain:
		return "jsonb_build_object('all', " + listed("jsonb_agg", arg(oneOf(g, kInt, kText)), "") + ")"
	case plain && (n == 5 && k != kList || !ofKind[k].ordered):
		return oneOf(g, "mode()", "percentile_disc(0.5)") + " WITHIN GROUP (ORDER BY " + arg(k) + ")" + tail
	case !ofKind[k].ordered:
		return fmt.Sprintf(ofKind[k].fromInt, g.aggregate(kInt, own, tail))
	}
	return oneOf(g, "min(", "max(") + arg(k) + ")" + tail
}

// filter returns the FILTER of an aggregate, or mostly nothing.
func (g *generator) filter(own []column) string {
	if !g.chance(5) {
		return ""
	}
	return " FILTER (WHERE " + g.condition(1, 0, own) + ")"
}

func (g *generator) subquery(k kind, depth int, columns []column) string {
	outer := columns
	if g.chance(5) {
		outer = nil
	}
	if k != kBool || g.chance(6) {
		switch name := g.alias(); g.IntN(7) {
		case 0:
			return "(SELECT c1 FROM (" + g.query(depth, outer, []kind{k}).text + ") " + name + " ORDER BY " + g.orderOf([]string{"1"}) + " LIMIT 1)"
		case 1:
			own := tables[0].as(name)
			g.budget--
			return "(SELECT " + g.expr(k, 1, 0, slices.Concat(own, own, outer)) + " FROM a " + name + " WHERE " + name + ".id" +
				oneOf(g, "", " + 0") + " = " + g.operand(kInt, columns) + ")"
		case 2: // the outer row never selects a zero
			g.budget--
			return fmt.Sprintf(ofKind[k].fromInt, fmt.Sprintf("(SELECT sum(4 / %s.x)::bigint FROM b %[1]s WHERE %[1]s.x = nullif(%s, 0))",
				name, g.operand(kInt, columns)))
		case 3:
			if k != kList { // an array has one dimension
				return "(ARRAY(SELECT c1 FROM (" + g.query(depth, outer, []kind{k}).text + ") " + name + " ORDER BY " + g.orderOf([]string{"1"}) + "))[2]"
			}
		}
		rows, own := g.rows(depth, outer)
		return "(SELECT " + g.aggregate(k, own, "") + rows + ")"
	}
	of := oneOf(g, kInt, kInt, g.kind())
	g.budget--
	switch g.IntN(6) {
	case 0, 1:
		return "(" + oneOf(g, "", "NOT ") + "EXISTS (" + g.query(depth, outer, g.kinds()).text + "))"
	case 2:
		return "((" + g.operand(kInt, columns) + ", " + g.operand(of, columns) + ")" + oneOf(g, " IN (", " NOT IN (", " <> ANY (") +
			g.query(depth, outer, []kind{kInt, of}).text + "))"
	}
	return "(" + g.operand(of, columns) + oneOf(g, " IN (", " IN (", " NOT IN (", " <= ANY (", " >= ALL (", " = ALL (") +
		g.query(depth, outer, []kind{of}).text + "))"
}
