package setting

import (
	"errors"

	"github.com/tridentd/tridentd/internal/lang/diag"
)

// A command that only reads a pipeline's store needs its file, but not the addresses and secrets of its servers. No
// result depends on those, so stand-ins can take their place.

// mayStandIn is what Offline returns for a missing variable. No real one can have this value.
const mayStandIn = "\x00"

// Offline returns an environment for Reader.Env under which the variables in addresses and secrets may be missing. The
// pipeline must then not connect to anything.
func Offline(env func(name string) (string, bool)) func(name string) (string, bool) {
	return func(name string) (string, bool) {
		if v, ok := env(name); ok {
			return v, true
		}
		return mayStandIn, false
	}
}

// unsetError is the error for a variable that is missing and has no default.
type unsetError struct {
	name    string
	offline bool
}

func (e *unsetError) Error() string { return "environment variable " + e.name + " is not set" }

// standIn returns the value for a setting of an object that cannot be expanded. ok is false if the setting needs its
// real value.
func standIn(object, key string, cause error) (_ string, ok bool) {
	const host = "unset.invalid" // which never resolves
	switch unset, isUnset := errors.AsType[*unsetError](cause); {
	case !isUnset || !unset.offline:
		return "", false
	case key == "url" && (object == "postgres" || object == "redis"):
		return object + "://" + host, true
	case key == "url":
		return "https://" + host, true
	case key == "brokers", key == "servers":
		return host + ":1", true
	}
	return "unset", key == "user" || key == "username" || diag.IsSecretKey(key)
}
