package instrument

import (
	"go/ast"
	"regexp"
	"strings"

	kinds "github.com/msgpath/msgpath/internal/judge/event"
)

// A form says how to interpret an expression: as bytes, as their number, or as an offset.
type form int

const (
	formDefault form = iota // there is no expression
	formBytes               // EXPR is the bytes
	formNumber              // #EXPR is the number of bytes
	formOffset              // +EXPR is an offset that the call advances by the number of bytes
	formNone                // "none": the function is no event, and events of its kind inside it do not count separately
)

// An expression says which bytes a function processes. It is the part after the colon in an event such as
// encode=*.(*).MarshalTo:dAtA[:$0]. The comment at the top of events.txt defines the syntax.
type expression struct {
	form           form
	code           string // Go code, with the placeholders that begin with $
	inputParameter string // the parameter that $in and $stream stand for, if not the first

	usesInput        bool // code has $in or $stream, which stand for the first parameter as it was passed
	usesStream       bool // code has $stream, which needs a first parameter that is not a []byte
	usesResults      bool // code has $0 or $1, which stand for the results
	usesMeter        bool // code has $metered, the goroutine's count of streamed bytes
	sizeMayBeUnknown bool // the offset is [unreadBytesCode], which cannot measure most streams

	// Methods with the same name have different signatures in different libraries. These fields say which one code needs.
	needsAppendSignature bool // the first parameter and the first result have type []byte
	needsGogoSignature   bool // the []byte parameter is named dAtA, as in code that gogo and vtprotobuf generate
}

func parseExpression(text string) expression {
	x := expression{form: formBytes, code: text}
	switch {
	case text == "":
		return expression{}
	case text == "none":
		return expression{form: formNone}
	case strings.HasPrefix(text, "#"):
		x.form, x.code = formNumber, text[1:]
	case strings.HasPrefix(text, "+"):
		x.form, x.code = formOffset, text[1:]
	}
	x.usesStream = strings.Contains(text, "$stream")
	x.usesInput = x.usesStream || strings.Contains(text, "$in")
	x.usesResults = resultPlaceholder.MatchString(text)
	x.usesMeter = strings.Contains(text, "$metered")
	x.sizeMayBeUnknown = text == "+"+unreadBytesCode || text == "+-"+unreadBytesCode
	x.needsAppendSignature = strings.Contains(text, "($in, $0)")
	x.needsGogoSignature = strings.Contains(text, "dAtA")
	return x
}

// unreadBytesCode is the code for the number of unread bytes in a bytes.Reader, a bytes.Buffer or a byte slice.
const unreadBytesCode = "len(msgpathUnread($stream))"

func (x expression) withInput(parameter string) expression {
	x.inputParameter = parameter
	return x
}

var resultPlaceholder = regexp.MustCompile(`\$\d`)

// inputCopyVar is the injected variable that saves the input parameter, because the function may reassign it.
const inputCopyVar = "msgpathIn"

// expanded returns the code with its placeholders replaced, except $0 and $1, which [source.nameResults] fills in.
func (x expression) expanded() string {
	return strings.NewReplacer("$in", inputCopyVar, "$stream", inputCopyVar, "$metered", "msgpath_Metered()").
		Replace(x.code)
}

// isSizeOnly reports whether x gives only the number of bytes, and not their content.
func (x expression) isSizeOnly() bool { return x.form == formNumber || x.form == formOffset }

// fits reports whether f has the parameters and results that the placeholders stand for.
func (x expression) fits(f *ast.FuncDecl) bool {
	input := firstParameter(f)
	inputIsBytes := input == bytesParameter(f)
	switch {
	case x.inputParameter != "": // x was built from the signature of f
		return true
	case x.usesInput && input == "":
		return false
	case x.usesStream && inputIsBytes:
		return false
	case x.needsAppendSignature:
		return inputIsBytes && returnsBytes(f)
	}
	return true
}

// bytesOf returns the expression for the bytes that f processes. That is e.bytes if it fits the signature of f, and
// otherwise the default that events.txt describes. It returns false if f lacks the parameter that the default needs.
func (e event) bytesOf(f *ast.FuncDecl) (expression, bool) {
	switch {
	case e.bytes.form != formDefault && e.bytes.fits(f):
		return e.bytes, true
	case e.kind == kinds.Encode && returnsBytes(f):
		return parseExpression("$0"), true
	}
	input := inputBytes(f)
	if input == "" && e.isFromUser && e.pkg != "*" && e.isCodec() {
		stream := streamBytes(e.kind, f)
		return stream, stream.form != formDefault
	}
	return expression{form: formBytes, code: input}, input != ""
}
