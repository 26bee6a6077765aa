package sinkport

// SQLTable is embedded in a built-in target or external store that writes to a table in SQL. Like Port, it adds nothing
// to the API.
type SQLTable struct{ url, name string }

// NewSQLTable returns a table. url is empty unless the database is PostgreSQL, and name is empty for the default table.
func NewSQLTable(url, name string) SQLTable { return SQLTable{url, name} }

func (t SQLTable) sqlLocation() (url, name string) { return t.url, t.name }

// SQLTableOf returns the arguments from which a target's SQLTable was made. ok is false if it has none.
func SQLTableOf(target any) (url, name string, ok bool) {
	if t, found := target.(interface{ sqlLocation() (url, name string) }); found {
		url, name = t.sqlLocation()
		return url, name, true
	}
	return "", "", false
}
