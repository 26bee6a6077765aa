package sqlfunc

import "strings"

// This file spells operators for messages. No digest and no plan text depends on it.

// precedences has how tightly the operators bind. Others, such as ||, have otherPrecedence.
var precedences = map[string]int{
	"or": 1, "and": 2, "=": 3, "!=": 3, "<": 3, "<=": 3, ">": 3, ">=": 3, "+": 5, "-": 5, "*": 6, "/": 6, "%": 6, "^": 7,
}

const (
	otherPrecedence   = 4
	operandPrecedence = 8
)

// infix joins the texts of two operands, with the parentheses that they need.
func infix(left, op, right string) string {
	p := precedenceOf(op)
	if loosest(left) < p {
		left = "(" + left + ")"
	}
	if loosest(right) <= p {
		right = "(" + right + ")"
	}
	return left + " " + op + " " + right
}

// precedenceOf returns operandPrecedence for a word that is not an operator.
func precedenceOf(word string) int {
	if p, ok := precedences[word]; ok {
		return p
	}
	if word != "" && strings.Trim(word, "+-*/<>=~!@#%^&|?") == "" {
		return otherPrecedence
	}
	return operandPrecedence
}

// loosest returns the least precedence of the operators of a text that are outside parentheses and quotes. It goes by
// the text, because a conversion or a folded constant has that of the operator below it.
func loosest(text string) int {
	least := operandPrecedence
	depth := 0
	start := 0
	var quote rune
	for i, r := range text {
		switch {
		case r == quote:
			quote = 0
		case quote != 0:
		case r == '\'' || r == '"':
			quote = r
		case r == '(':
			depth++
		case r == ')':
			depth--
		case r == ' ' && depth == 0:
			least, start = min(least, precedenceOf(text[start:i])), i+1
		}
	}
	return least
}
