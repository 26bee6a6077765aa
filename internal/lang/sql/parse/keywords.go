package parse

import (
	"strings"
	"sync"

	"github.com/sqlc-dev/oliphant/ast"
	"github.com/sqlc-dev/oliphant/parser"
	"google.golang.org/protobuf/proto"
)

// Keywords returns the kind of each keyword of the grammar, by its spelling in lower case.
var Keywords = sync.OnceValue(func() map[string]ast.KeywordKind {
	all := map[string]ast.KeywordKind{}
	for _, name := range ast.Token_name { // order: it fills a map
		word := strings.TrimSuffix(strings.ToLower(name), "_p")
		var result ast.ScanResult
		encoded, err := parser.ScanToProtobuf(word)
		if err != nil || proto.Unmarshal(encoded, &result) != nil || len(result.Tokens) != 1 {
			continue
		}
		if kind := result.Tokens[0].KeywordKind; kind != ast.KeywordKind_NO_KEYWORD {
			all[word] = kind
		}
	}
	return all
})
