package instrument

import (
	"go/ast"
	"regexp"
	"strings"

	kinds "github.com/msgpath/msgpath/internal/evidence/event"
)

// A form is the way in which an expression gives the bytes of an event.
type form int

const (
	formDefault form = iota // there is no expression
	formBytes               // EXPR is the bytes
	formNumber              // #EXPR is the number of bytes
	formOffset              // +EXPR is an offset that the call advances by the number of bytes
	formNone                // the function is not an event, and only hides the events inside of it
)

// An expression is what follows the colon of an event. The comment at the top of events.txt defines the language.
type expression struct {
	form           form
	code           string // Go code, with the placeholders that begin with $
	inputParameter string // the parameter that $in and $stream stand for, if not the first

	usesInput    bool // $in or $stream, which is the first parameter as it was passed
	usesStream   bool // $stream, which does not fit a first parameter of type []byte
	usesResults  bool // $0 or $1
	usesMeter    bool // $metered
	mayBeUnsized bool // the offset is [unreadBytesCode], which is unknown for most streams

	// Libraries give methods of one name different signatures. These fields say which signature the expression needs.
	wantsAppender bool // the first parameter and the first result have type []byte
	wantsGogo     bool // the bytes are named dAtA, as gogo and vtprotobuf generate it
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
	x.mayBeUnsized = text == "+"+unreadBytesCode || text == "+-"+unreadBytesCode
	x.wantsAppender = strings.Contains(text, "($in, $0)")
	x.wantsGogo = strings.Contains(text, "dAtA")
	return x
}

// unreadBytesCode is the expression for the number of bytes that a reader or a buffer holds.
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
	isBytes := input == bytesParameter(f)
	switch {
	case x.inputParameter != "": // x was built from the signature of f
		return true
	case x.usesInput && input == "":
		return false
	case x.usesStream && isBytes:
		return false
	case x.wantsAppender:
		return isBytes && returnsBytes(f)
	}
	return true
}

// bytesOf returns the expression for the event's bytes in f. If the event has no expression that fits f, it
// returns the default that events.txt describes. It returns false if f has no bytes for the default either.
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
