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
	formNumber              // #EXPR is their number
	formOffset              // +EXPR is an offset that the call advances by their number
	formNone                // the function is no event, and only hides the events inside of it
)

// An expression is what follows the colon of an event. The head of events.txt defines the language.
type expression struct {
	form  form
	code  string // Go code, with the placeholders that begin with $
	input string // the parameter that $in and $stream stand for, if not the first

	usesInput    bool // $in or $stream, which is the first parameter as it was passed
	usesStream   bool // $stream, which does not fit a first parameter of type []byte
	usesResults  bool // $0 or $1
	usesMeter    bool // $metered
	mayBeUnsized bool // it is an offset by [unreadBytes], which most streams do not reveal

	// Libraries give methods of one name different signatures. These tell which one is meant.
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
	x.mayBeUnsized = text == "+"+unreadBytes || text == "+-"+unreadBytes
	x.wantsAppender = strings.Contains(text, "($in, $0)")
	x.wantsGogo = strings.Contains(text, "dAtA")
	return x
}

// unreadBytes is the number of bytes that a reader or a buffer holds.
const unreadBytes = "len(msgpathUnread($stream))"

func (x expression) withInput(parameter string) expression {
	x.input = parameter
	return x
}

var resultPlaceholder = regexp.MustCompile(`\$\d`)

// inputCopy is the variable that keeps the first parameter, to which the function may assign.
const inputCopy = "msgpathIn"

// expanded returns the code with no placeholders but those of results, which [source.nameResults] fills in.
func (x expression) expanded() string {
	return strings.NewReplacer("$in", inputCopy, "$stream", inputCopy, "$metered", "msgpath_Metered()").Replace(x.code)
}

// isMeasured reports whether only the number of the bytes is known.
func (x expression) isMeasured() bool { return x.form == formNumber || x.form == formOffset }

// fits reports whether f has the parameters and results that the placeholders stand for.
func (x expression) fits(f *ast.FuncDecl) bool {
	input := firstParameter(f)
	isBytes := input == bytesIn(f)
	switch {
	case x.input != "": // it was made for f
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

// bytesOf returns the expression for the event's bytes in f. Where the event has none that fits,
// that is the default. It returns false if f has no bytes for the default either.
func (e event) bytesOf(f *ast.FuncDecl) (expression, bool) {
	switch {
	case e.bytes.form != formDefault && e.bytes.fits(f):
		return e.bytes, true
	case e.kind == kinds.Encode && returnsBytes(f):
		return parseExpression("$0"), true
	}
	input := inputOf(f)
	if input == "" && e.user && e.pkg != "*" && e.isCodec() {
		stream := streamBytes(e.kind, f)
		return stream, stream.form != formDefault
	}
	return expression{form: formBytes, code: input}, input != ""
}
