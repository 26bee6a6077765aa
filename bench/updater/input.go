//go:build unix

package main

import (
	"math/rand/v2"
	"strconv"
)

const partitions = 4

// event is a decoded record.
type event struct {
	User      string
	Cents, Ms int64
}

// account is the value of a user.
type account struct{ Events, Cents, LastMs int64 }

func (a account) plus(e event) account {
	return account{Events: a.Events + 1, Cents: a.Cents + e.Cents, LastMs: max(a.LastMs, e.Ms)}
}

// input describes JSON records of random users, one for each millisecond. They go to the partitions in turn.
type input struct{ records, keys, batch int64 }

// fields returns the content of record i.
func (in input) fields(i int64) (user, cents, ms int64) {
	random := int64(rand.NewPCG(uint64(i), 1).Uint64() >> 1)
	return random % in.keys, i % 1000, 1_700_000_000_000 + i
}

func (in input) appendRecord(dst []byte, i int64) []byte {
	user, cents, ms := in.fields(i)
	dst = strconv.AppendInt(append(dst, `{"user":"user-`...), user, 10)
	dst = strconv.AppendInt(append(dst, `","cents":`...), cents, 10)
	dst = strconv.AppendInt(append(dst, `,"ms":`...), ms, 10)
	return append(dst, '}')
}

// accounts returns what every job must have stored at the end.
func (in input) accounts() map[string]account {
	all := map[string]account{}
	for i := range in.records {
		user, cents, ms := in.fields(i)
		key := "user-" + strconv.FormatInt(user, 10)
		all[key] = all[key].plus(event{Cents: cents, Ms: ms})
	}
	return all
}
