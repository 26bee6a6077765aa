package shape

// UnusedMethods is the Shape.Methods of a type that has a marshaler and an unmarshaler, but is stored without them.
const UnusedMethods = "unused"

// JSONMarshaler is the Format of an Opaque within JSON.
const JSONMarshaler = "json.Marshaler"

// OneWay says whether a marshaler without an unmarshaler writes a type that has parts. Stores have these texts.
type OneWay string

// The values of OneWay.
const (
	// NotOneWay: the type has no such marshaler.
	NotOneWay OneWay = "no"
	// ReadByFields: it has one, and the parts are read as they would be without it.
	ReadByFields OneWay = "fields"
	// ReadByMethods: it has one, whose text may be meant for unmarshalers that the parts would otherwise skip.
	ReadByMethods OneWay = "methods"
)

// GainsOneWay reports whether a type now has a marshaler with which its stored values may be read differently.
func GainsOneWay(was, is *Shape) bool {
	wasReadByFields := was.OneWay == NotOneWay || was.OneWay == ReadByFields
	return wasReadByFields && is.OneWay == ReadByMethods
}

// losesOneWay reports whether a type has lost a marshaler without which its stored values may be read differently.
func losesOneWay(was, is *Shape) bool { return GainsOneWay(is, was) }

// GainsMarshaler reports whether a part of a JSON column is now written by a method that has not written its stored
// values.
func GainsMarshaler(was, is *Shape) bool {
	return is.Kind == Opaque && (was.Kind != Opaque || was.Methods != "" && was.Methods != is.Methods)
}

// predatesMethods reports whether was may be what an earlier release has recorded for the type of is.
func predatesMethods(was, is *Shape) bool {
	return was.Kind == Opaque && was.Methods == "" && is.Methods == UnusedMethods
}

// Hashed returns the shape as the hash of a plan covers it. That must stay the same for an unchanged program, so it has
// no Methods and no OneWay, and every type with both methods is opaque.
func (s *Shape) Hashed() *Shape {
	c := s.clone()
	c.forgetMethods()
	return c
}

func (s *Shape) forgetMethods() {
	if s == nil {
		return
	}
	if s.Methods != "" {
		*s = Shape{Kind: Opaque, Format: JSONMarshaler}
	}
	s.OneWay = ""
	s.Key.forgetMethods()
	s.Elem.forgetMethods()
	for i := range s.Fields {
		s.Fields[i].forgetMethods()
	}
}
