package roworder

// A target of the Go API can embed one of these types to declare which order it needs, without an exported method.
type (
	// Keyed marks a target that may have keys, although its records show none.
	Keyed struct{}
	// Keyless marks a target that has no keys.
	Keyless struct{}
)

func (Keyed) need() Need   { return KeyOrder }
func (Keyless) need() Need { return PartitionOrder }

// NeedOf returns the order that a target has declared.
func NeedOf(target any) (_ Need, declared bool) {
	if t, ok := target.(interface{ need() Need }); ok {
		return t.need(), true
	}
	return AnyOrder, false
}
