package rowchange

import (
	"encoding/json"
	"fmt"
)

// opField is the member of a JSON object that names its operation.
const opField = "_op"

// DecodeJSON reads a change as tests write it: a JSON object with the given columns. It sets the row, unless its member
// _op is "delete" or "truncate".
func (c *Change) DecodeJSON(record []byte, columns []string) error {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(record, &members); err != nil {
		return err
	}
	cells := make([]Cell, len(columns))
	for i, name := range columns {
		cells[i].Text = textOf(members[name])
	}
	switch op := string(textOf(members[opField])); op {
	case "":
		*c = Change{Op: Set, New: cells}
	case "delete":
		*c = Change{Op: Delete, Old: cells}
	case "truncate":
		*c = Change{Op: Truncate}
	default:
		return fmt.Errorf("%s is %q; it can be delete or truncate", opField, op)
	}
	return nil
}

// textOf returns the content of a string, nil for null, and any other value as it is written.
func textOf(v json.RawMessage) []byte {
	var text *string
	switch err := json.Unmarshal(v, &text); {
	case err != nil:
		return v
	case text == nil:
		return nil
	default:
		return append([]byte{}, *text...)
	}
}

// AppendJSON appends the change for people to read, as an object with the operation and the texts of the rows.
func (c *Change) AppendJSON(dst []byte, columns []string) []byte {
	row := func(cells []Cell) map[string]*string {
		texts := map[string]*string{}
		for i, cell := range cells {
			if cell.Text != nil {
				texts[columns[i]] = new(string(cell.Text))
			} else if !cell.Unchanged {
				texts[columns[i]] = nil
			}
		}
		return texts
	}
	names := map[Op]string{
		Set: "set", Replace: "replace", Delete: "delete", Truncate: "truncate", Load: "load",
		Remove: "remove", Suspend: "suspend", Resume: "resume",
	}
	doc, _ := json.Marshal(struct { //nolint:errchkjson // it has only strings
		Op  string             `json:"op"`
		Old map[string]*string `json:"old,omitempty"`
		New map[string]*string `json:"new,omitempty"`
	}{names[c.Op], row(c.Old), row(c.New)})
	return append(dst, doc...)
}
