package sqlexpr

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// feature is a family of types and functions that is not supported. Its values can only be carried as text.
type feature struct {
	name, hint       string
	types, functions []string
}

var (
	xmlFeature = feature{
		name:  "XML",
		hint:  "store the values in columns of their own or as jsonb, or search the text: substring(x::text FROM 'pattern')",
		types: []string{"xml"},
		functions: strings.Fields("xpath xpath_exists xmlexists xmlagg xmlcomment xml_is_well_formed " +
			"xml_is_well_formed_document xml_is_well_formed_content"),
	}
	ltreeFeature = feature{
		name: "ltree",
		hint: "use the path's text: a <@ b is starts_with(a::text || '.', b::text || '.'), " +
			"and string_to_array(a::text, '.') has its labels",
		types:     []string{"ltree", "lquery", "ltxtquery"},
		functions: strings.Fields("nlevel subpath subltree lca ltree2text text2ltree"),
	}
)

func (b *Binder) refuse(f feature, what string, at int) sqlfunc.Value {
	return b.Errorf(pgerror.FeatureNotSupported, at, f.hint, "%s needs %s, which is not supported", what, f.name)
}

// refusesFeature is for a function, an operator or a type that has not been found. If it belongs to a feature, or one of
// its arguments does, refusesFeature reports that and returns true.
func (b *Binder) refusesFeature(name string, at int, args ...sqlfunc.Value) bool {
	name = withoutSchema(name)
	for _, f := range []feature{xmlFeature, ltreeFeature} {
		hasType := func(v sqlfunc.Value) bool { return slices.Contains(f.types, v.Type.BaseName()) }
		switch {
		case slices.Contains(f.types, name):
			b.refuse(f, "this cast", at)
		case slices.Contains(f.functions, name), slices.ContainsFunc(args, hasType):
			b.refuse(f, "this use of "+name, at)
		default:
			continue
		}
		return true
	}
	return false
}
