package starter

import (
	"encoding/json"
	"slices"
	"strings"
)

// maxGuessedKey is the number of columns up to which a key is guessed.
const maxGuessedKey = 3

// findKey returns the table's primary key. Only the keys of Kafka's records name it. Without them it is a guess that all
// events of the sample agree with.
func findKey(events []Event, fields []*Field, keys RecordKeys, table string) Changes {
	var columns []string
	for _, f := range fields {
		columns = append(columns, f.Name)
	}
	// A transform may add a field that is no column, such as __dbz__physicalTableIdentifier.
	named := slices.DeleteFunc(slices.Clone(keys.Fields), func(name string) bool { return !slices.Contains(columns, name) })
	switch {
	case events[0].document:
		return Changes{Key: []string{"_id"}, KeyNote: "The key is that of every document in MongoDB."}
	case len(named) > 0:
		return Changes{Key: named, KeyNote: "The key is that of the topic's records."}
	}

	// With whole old rows a table needs no key, so a weak guess would only add a risk.
	oldRows := slices.ContainsFunc(events, func(e Event) bool { return e.Op == "u" && e.Before != nil })
	needsKey := slices.ContainsFunc(events, func(e Event) bool { return e.Op == "u" && e.Before == nil || e.flattened })
	var candidates [][]string
	if !keys.Absent || needsKey {
		if !oldRows {
			candidates = append(candidates, loggedByDeletes(events, columns))
		}
		candidates = append(candidates, namedLikeKeys(columns, table)...)
	}
	if needsKey || !keys.Absent && !oldRows {
		for n := 1; n <= min(maxGuessedKey, len(columns)); n++ {
			candidates = append(candidates, columns[:n])
		}
	}
	for _, key := range candidates {
		if len(key) > 0 && identifies(events, key) {
			return Changes{Key: key, KeyNote: "Check the key (" + strings.Join(key, ", ") + "): the events do not name it, so it " +
				"is a guess that fits the sample. It must be the table's primary key in the database."}
		}
	}
	if needsKey {
		return Changes{Events: true, KeyNote: "The table's key is unknown, and its updates have no old rows, so the events are " +
			"read as a stream. To follow the table, declare its key."}
	}
	return Changes{KeyNote: "No key is known. If the table has a primary key, declare it. Without one, the events need whole " +
		"old rows and a single partition."}
}

// loggedByDeletes returns the columns that have a value in the old rows of deletes, unless all columns have one. By
// default PostgreSQL logs only the key there, and Debezium sends null or a filler for the other columns.
func loggedByDeletes(events []Event, columns []string) []string {
	fillers := []string{"", "null", "0", "0.0", "false", `""`, `"AA=="`, `"00000000-0000-0000-0000-000000000000"`}
	logged := slices.DeleteFunc(slices.Clone(columns), func(name string) bool {
		return !slices.ContainsFunc(events, func(e Event) bool {
			v := string(e.Before[name])
			return e.Op == "d" && !slices.Contains(fillers, v) && !strings.HasPrefix(v, `"1970-01-01T00`)
		})
	})
	// Debezium sends a column's default in place of null. So if several columns have values, the key is more likely the
	// first column alone.
	if len(logged) == len(columns) || len(logged) > 1 && strings.EqualFold(logged[0], "id") {
		return nil
	}
	return logged
}

// namedLikeKeys returns the columns that are named like the key of a table: for orders, id, order_id or orderId.
func namedLikeKeys(columns []string, table string) (keys [][]string) {
	plain := func(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }
	table = plain(table)
	for _, stem := range []string{"", table, strings.TrimSuffix(table, "s"), strings.TrimSuffix(table, "es")} {
		if i := slices.IndexFunc(columns, func(name string) bool { return plain(name) == stem+"id" }); i >= 0 {
			keys = append(keys, columns[i:i+1])
		}
	}
	return keys
}

// identifies reports whether the events agree with a key: it is never null, and no new row has the key of another one.
func identifies(events []Event, key []string) bool {
	keyOf := func(row map[string]json.RawMessage) (text string, ok bool) {
		for _, name := range key {
			v := string(row[name])
			if v == "" || v == "null" {
				return "", false
			}
			text += v + ","
		}
		return text, true
	}
	rows := map[string]bool{}
	previous := ""
	for _, e := range events {
		isNewSnapshot := e.Op == "r" && previous != "r"
		if e.Op == "t" || isNewSnapshot {
			clear(rows)
		}
		previous = e.Op
		old, hasOld := keyOf(e.Before)
		if e.Op == "d" && !hasOld {
			return false
		}
		delete(rows, old)
		if e.After == nil {
			continue
		}
		k, ok := keyOf(e.After)
		if !ok || rows[k] && e.Op != "u" {
			return false
		}
		rows[k] = true
	}
	return true
}
