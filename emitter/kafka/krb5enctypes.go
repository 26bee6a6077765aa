package kafka

import (
	"cmp"
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
)

// defaultEnctypes is MIT's default list, without Camellia, which the library lacks.
var defaultEnctypes = slices.Concat(aesEnctypes, []int32{etypeID.DES3_CBC_SHA1_KD, etypeID.RC4_HMAC})

var aesEnctypes = []int32{
	etypeID.AES256_CTS_HMAC_SHA1_96, etypeID.AES128_CTS_HMAC_SHA1_96,
	etypeID.AES256_CTS_HMAC_SHA384_192, etypeID.AES128_CTS_HMAC_SHA256_128,
}

// enctypesNamed returns the supported encryption types that a name or a family stands for in MIT Kerberos.
func enctypesNamed(name string) []int32 {
	switch name {
	case "default":
		return defaultEnctypes
	case "aes":
		return aesEnctypes
	case "des3", "des3-cbc-sha1", "des3-hmac-sha1":
		return []int32{etypeID.DES3_CBC_SHA1_KD}
	case "rc4":
		return []int32{etypeID.RC4_HMAC}
	}
	if id := etypeID.EtypeSupported(name); id != 0 {
		return []int32{id}
	}
	return nil
}

// enctypesOf returns the encryption types that a setting of [libdefaults] lists. A name with a minus sign removes types.
func enctypesOf(settings []krb5Setting, setting string) (ids []int32, _ error) {
	if libDefault(settings, setting) == "" {
		setting = "permitted_enctypes"
	}
	list := cmp.Or(libDefault(settings, setting), "DEFAULT")
	for word := range strings.FieldsSeq(strings.ReplaceAll(strings.ToLower(list), ",", " ")) {
		for _, id := range enctypesNamed(strings.TrimLeft(word, "+-")) {
			switch i := slices.Index(ids, id); {
			case word[0] == '-' && i >= 0:
				ids = slices.Delete(ids, i, i+1)
			case word[0] != '-' && i < 0:
				ids = append(ids, id)
			}
		}
	}
	if len(ids) == 0 {
		return nil, configError("sasl.krb5_conf", "add aes to it", "%s = %s has no supported encryption type", setting, list)
	}
	return ids, nil
}

// preferEnctypes moves the types of a keytab's keys to the front, as kinit does. A KDC answers with the first type for
// which it has a key, and the keytab may have only some of those.
func preferEnctypes(offered, inKeytab []int32) (sorted []int32) {
	var others []int32
	for _, id := range offered {
		if slices.Contains(inKeytab, id) {
			sorted = append(sorted, id)
		} else {
			others = append(others, id)
		}
	}
	return append(sorted, others...)
}
