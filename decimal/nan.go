package decimal

import "math/big"

// nan is held as 1e1000, the least power of ten that is out of range. It therefore sorts after all numbers. Its
// coefficient is wide, so the fast paths for small numbers need no test for it.
var nan = Decimal{wide: big.NewInt(1), exp: MaxDigits}

// NaN returns the value NaN of SQL's type numeric. As in PostgreSQL, it equals itself, is greater than every number, and
// is the result of any arithmetic on it. Parse does not read it, and no operation on numbers returns it.
func NaN() Decimal { return nan }

// IsNaN reports whether d is NaN. Only a pipeline in SQL produces that value. Its Coefficient, Exponent and Rat have no
// meaning.
func (d Decimal) IsNaN() bool { return d.wide == nan.wide }
