package shape

// UnusedMethods is the Shape.Methods of a type that has a marshaler and an unmarshaler, but is stored without them.
const UnusedMethods = "unused"

// JSONMarshaler is the Format of an Opaque within JSON.
const JSONMarshaler = "json.Marshaler"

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
// no Methods, and every type with both methods is opaque.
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
	s.Key.forgetMethods()
	s.Elem.forgetMethods()
	for i := range s.Fields {
		s.Fields[i].forgetMethods()
	}
}
