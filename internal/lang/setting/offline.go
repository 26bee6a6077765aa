package setting

import (
	"errors"
	"slices"

	"github.com/tridentd/tridentd/internal/lang/diag"
)

// A command that only reads a pipeline's store needs its file, but not the addresses and secrets of its servers. No
// result depends on those, so stand-ins can take their place.

// Offline and WithoutSinks return these for a missing variable. No real one can have such a value.
const (
	mayStandIn      = "\x00"
	mayStandInSinks = "\x00sinks"
)

// Offline returns an environment for Reader.Env under which the variables in addresses and secrets may be missing. The
// pipeline must then not connect to anything.
func Offline(env func(name string) (string, bool)) func(name string) (string, bool) {
	return marking(env, mayStandIn)
}

// WithoutSinks is like Offline, but only for the settings of sinks. The pipeline must then not connect to those.
func WithoutSinks(env func(name string) (string, bool)) func(name string) (string, bool) {
	return marking(env, mayStandInSinks)
}

// LacksSinkVariable reports whether text has a missing variable, and env is from Offline or WithoutSinks.
func LacksSinkVariable(text string, env func(name string) (string, bool)) bool {
	_, _, err := expandEnv(text, env)
	unset, ok := errors.AsType[*unsetError](err)
	return ok && unset.isTolerated(true)
}

func marking(env func(name string) (string, bool), mark string) func(name string) (string, bool) {
	return func(name string) (string, bool) {
		if v, ok := env(name); ok {
			return v, true
		}
		return mark, false
	}
}

// unsetError is the error for a variable that is missing and has no default.
type unsetError struct {
	name string
	mark string // what the environment has returned for it
}

func (e *unsetError) isTolerated(inSink bool) bool {
	return e.mark == mayStandIn || inSink && e.mark == mayStandInSinks
}

func (e *unsetError) Error() string { return "environment variable " + e.name + " is not set" }

// standIn returns the value for a setting of an object that cannot be expanded. ok is false if the setting needs its
// real value.
func standIn(object, key string, inSink bool, cause error) (_ string, ok bool) {
	const host = "unset.invalid" // which never resolves
	switch unset, isUnset := errors.AsType[*unsetError](cause); {
	case !isUnset || !unset.isTolerated(inSink):
		return "", false
	case key == "url" && (object == "postgres" || object == "redis"):
		return object + "://" + host, true
	case key == "url", key == "token_url", key == "catalog":
		return "https://" + host, true
	case key == "client_id", object == "sasl" && key == "scope",
		object == "iceberg" && slices.Contains([]string{"warehouse", "storage", "scope", "signing_region"}, key):
		return "unset", true
	case object == "sasl" && key == "extensions":
		return "unset=unset", true
	case key == "brokers", key == "servers":
		return host + ":1", true
	}
	return "unset", key == "user" || key == "username" || diag.IsSecretKey(key)
}
