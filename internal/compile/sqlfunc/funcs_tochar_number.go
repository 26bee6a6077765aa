package sqlfunc

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

func init() {
	defineNumberToChar("int4", intDigits)
	defineNumberToChar("int8", intDigits)
	defineNumberToChar("numeric", numericDigits)
	defineNumberToChar("float4", floatDigits(6))
	defineNumberToChar("float8", floatDigits(15))
}

// defineNumberToChar defines to_char for a type. digits writes a value with so many digits after the point.
func defineNumberToChar[N any](typeName string, digits func(n N, scale int) (string, error)) {
	define("to_char("+typeName+",text) text!", compiled(compileNumberFormat, func(compile func(string) (*numberFormat, error)) kernel {
		return fn2(func(n N, text string) (string, error) {
			format, err := compile(text)
			if err != nil {
				return "", err
			}
			number, err := digits(n, format.scale)
			return format.write(number), err
		})
	})).check = checks(1, compileNumberFormat)
}

func intDigits(n int64, scale int) (string, error) { return numericDigits(decimal.FromInt(n), scale) }

func numericDigits(d decimal.Decimal, scale int) (string, error) {
	if d.IsNaN() {
		return wordDigits(d.String(), scale), nil
	}
	d, err := round(d, int64(scale))
	return pgtext.Scaled(d, scale).String(), err
}

// floatDigits leaves out the digits after the point that are beyond the precision of a float.
func floatDigits(precision int) func(float64, int) (string, error) {
	return func(f float64, scale int) (string, error) {
		if math.IsNaN(f) || math.IsInf(f, 0) {
			word := string(pgtext.AppendFloat(nil, f, 64))
			return wordDigits(word, min(scale, precision-len(strings.TrimPrefix(word, "-")))), nil
		}
		whole := len(strconv.FormatFloat(math.Abs(f), 'f', 0, 64))
		return strconv.FormatFloat(f, 'f', max(min(scale, precision-whole), 0), 64), nil
	}
}

// wordDigits gives a word such as NaN digits after the point. They show only if the word does not fit its format.
func wordDigits(word string, scale int) string {
	return word + "." + strings.Repeat("0", max(scale, 0))
}

// numberFormat is a format of to_char for a number.
type numberFormat struct {
	// items has a keyword or a literal text for each part. D and G are the point and the comma, as in the locale C.
	items       []numberItem
	whole       int    // the number of digits before the point
	scale       int    // and after it
	point       bool   // it has one
	firstZero   int    // the first digit before the point that is written even if it is a leading zero
	keptZeros   int    // how many digits after the point are written even if they are trailing zeros
	unpadded    bool   // FM: no blanks, and no trailing zeros
	sign        string // the keyword for the sign, if there is one
	signFollows bool   // it comes after all digits
}

type numberItem struct{ keyword, literal string }

var (
	numberKeywords = map[string]string{
		"9": "9", "0": "0", ".": ".", "D": ".", ",": ",", "G": ",", "L": "L", "FM": "FM", "S": "S", "MI": "MI", "SG": "SG", "PR": "PR",
	}
	signKeywords = []string{"S", "MI", "SG", "PR"}
)

// numberKeywordAt returns the keyword that a text begins with, in upper or lower case, and its length.
func numberKeywordAt(text string) (keyword string, length int) {
	for length = min(2, len(text)); length > 0; length-- {
		spelling := text[:length]
		upper := flipCase(spelling, 'a')
		keyword = numberKeywords[upper]
		if keyword != "" && (spelling == upper || spelling == lower(spelling)) {
			break
		}
		keyword = ""
	}
	return keyword, length
}

func compileNumberFormat(text string) (*numberFormat, error) {
	if len(text) > decimal.MaxDigits || strings.Contains(text, `\`) {
		return nil, pgerror.Errorf(pgerror.FeatureNotSupported,
			"a format can have at most %d characters, and no backslash", decimal.MaxDigits)
	}
	f := &numberFormat{firstZero: math.MaxInt}
	for text != "" {
		var literal string
		keyword, length := numberKeywordAt(text)
		switch {
		case keyword != "":
			text = text[length:]
		case text[0] == '"':
			literal, text, _ = strings.Cut(text[1:], `"`)
		case isLetter(text[0]):
			return nil, pgerror.Errorf(pgerror.FeatureNotSupported,
				`the pattern at %.12q is not supported; put literal letters in double quotes, as in "kg"`, text)
		default:
			literal, text = text[:1], text[1:]
		}
		if err := f.add(numberItem{keyword, literal}); err != nil {
			return nil, err
		}
	}
	if f.whole == 0 || f.point && f.scale == 0 {
		return nil, pgerror.New(pgerror.FeatureNotSupported,
			"the format needs a 9 or a 0, on each side of its point if it has one")
	}
	return f, nil
}

func (f *numberFormat) add(item numberItem) error {
	k := item.keyword
	isDigit, isSign := k == "9" || k == "0", slices.Contains(signKeywords, k)
	switch {
	case (k == "." || k == ",") && f.point:
		return pgerror.New(pgerror.SyntaxError, "the format has a point or a comma after its point")
	case isSign && f.sign != "", (isDigit || k == ".") && f.signFollows, k == "PR" && f.whole == 0, k == "S" && f.point && f.scale == 0:
		return pgerror.New(pgerror.SyntaxError,
			"a format can have one sign, before or after all digits; PR goes after them")
	case isSign:
		f.sign, f.signFollows = k, f.whole > 0
	case k == "FM":
		f.unpadded = true
	case k == ".":
		f.point = true
	case isDigit && f.point:
		f.scale++
		if k == "0" {
			f.keptZeros = f.scale
		}
	case isDigit:
		if k == "0" {
			f.firstZero = min(f.firstZero, f.whole)
		}
		f.whole++
	}
	f.items = append(f.items, item)
	return nil
}

// cells returns the character for each digit and the point of the format, with a blank for a zero that is left out. It
// returns fewer if the number is a word such as NaN, or a float without enough digits.
func (f *numberFormat) cells(number string) string {
	whole, fraction, point := strings.Cut(number, ".")
	switch {
	case len(whole) > f.whole:
		whole = strings.Repeat("#", f.whole)
		fraction = strings.Repeat("#", len(fraction))
		point = f.point
	case whole != "" && isLetter(whole[0]):
		point = false
	}
	if f.unpadded {
		kept := min(max(len(strings.TrimRight(fraction, "0")), f.keptZeros), len(fraction))
		fraction = fraction[:kept] + strings.Repeat(" ", len(fraction)-kept)
	}
	hasFraction := strings.TrimSpace(fraction) != ""
	if whole == "0" && hasFraction && f.firstZero >= f.whole {
		whole = ""
	}
	padding := f.whole - len(whole)
	blanks := min(padding, f.firstZero)
	cells := strings.Repeat(" ", blanks) + strings.Repeat("0", padding-blanks) + whole
	if point {
		cells += "." + fraction
	}
	return cells
}

// signs returns what stands right before the first digit, right after the last one, and at the place of MI or SG.
func (f *numberFormat) signs(negative bool) (before, after, inPlace string) {
	minus, sign := f.blank(), "+"
	if negative {
		minus, sign = "-", "-"
	}
	switch {
	case f.sign == "MI":
		return "", "", minus
	case f.sign == "SG":
		return "", "", sign
	case f.sign == "S" && f.signFollows:
		return "", sign, ""
	case f.sign == "S":
		return sign, "", ""
	case f.sign == "PR" && negative:
		return "<", ">", ""
	case f.sign == "PR":
		return f.blank(), f.blank(), ""
	}
	return minus, "", ""
}

func (f *numberFormat) blank() string {
	if f.unpadded {
		return ""
	}
	return " "
}

// write formats a number that has been rounded.
func (f *numberFormat) write(number string) string {
	number, negative := strings.CutPrefix(number, "-")
	cells := f.cells(number)
	first, last := len(cells)-len(strings.TrimLeft(cells, " ")), len(strings.TrimRight(cells, " "))-1
	before, after, inPlace := f.signs(negative)
	hasPoint := len(cells) > f.whole
	if f.point && !hasPoint {
		after = "" // the last digit is never reached
	}
	var out strings.Builder
	at := 0
	for _, item := range f.items {
		switch item.keyword {
		case "9", "0", ".":
			if at == len(cells) && f.unpadded && hasPoint && item.keyword == "9" {
				continue
			}
			if at == len(cells) { // as in PostgreSQL, the result ends with the digits
				return out.String()
			}
			if at == first {
				out.WriteString(before)
			}
			if cells[at] != ' ' || !f.unpadded {
				out.WriteByte(cells[at])
			}
			if at == last {
				out.WriteString(after)
			}
			at++
		case ",":
			if at > first {
				out.WriteByte(',')
			} else {
				out.WriteString(f.blank())
			}
		case "MI", "SG":
			out.WriteString(inPlace)
		case "L": // the locale C has no currency
			out.WriteByte(' ')
		default:
			out.WriteString(item.literal)
		}
	}
	return out.String()
}
