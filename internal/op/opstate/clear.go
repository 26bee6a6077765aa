package opstate

import "github.com/tridentd/tridentd/internal/base/index"

// ClearTails deletes what all maps of the selected key have in the index. The caller drops the value with their heads.
func ClearTails(x *index.Index) {
	rows := x.Part(0)
	for row := range rows.Scan(nil, nil) {
		rows.Delete(row)
	}
}
