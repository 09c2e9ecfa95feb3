package audit

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/cmd/msgpath/internal/uncounted"
)

// readsNoPayload matches the library functions that read at most a header of their arguments, by their names in the
// form of shortName. Any other function is taken to read all that it gets, so a missing name only costs a declaration.
var readsNoPayload = anyOf(
	// These return the same bytes, keep them, or let go of them. probe.Reader sees what is later read from a reader.
	`slices\.(Clip|Grow|Chunk)`,
	`(bytes|strings)\.(NewReader|NewBuffer|Reader\.Reset)`,
	`(sync|atomic)\..*`, `pool\.(BufferPool\.)?Put`, `context\.WithValue`, `runtime\.KeepAlive`,
	`protoreflect\.Message\.SetUnknown`, `proto\.Reset`,
	`(unix|syscall)\.(Mmap|Munmap|Madvise)`,

	// These read or write the numbers at the front.
	`protowire\.Consume(Tag|Varint|Fixed\d+|Bytes|Field|FieldValue)`, `varint\.FromUvarint`,
	`binary\.(Put)?(Uvarint|Varint)`, `binary\.\w+\.(Put)?Uint\d+`,

	// These need only lengths.
	`proto\.(MarshalOptions\.)?Size`, `sort\.Slice(Stable)?`,
)

// comparesTwo matches the library functions that read no more of two arguments than the shorter one has.
var comparesTwo = anyOf(`(bytes|strings|slices)\.(Equal|EqualFold|Compare|(Has|Trim|Cut)(Prefix|Suffix))`)

// trimsEnds matches the library functions that read only what they cut off their first argument.
var trimsEnds = anyOf(`(bytes|strings)\.Trim(Left|Right|Space)?`)

func anyOf(patterns ...string) *regexp.Regexp {
	return regexp.MustCompile(`^(` + strings.Join(patterns, "|") + `)$`)
}

// shortName returns a name such as "bytes.Equal" or "sync.Pool.Put".
func shortName(f *types.Func) string {
	if receiver := f.Signature().Recv(); receiver != nil {
		t := receiver.Type()
		if pointer, isPointer := t.(*types.Pointer); isPointer {
			t = pointer.Elem()
		}
		if named, isNamed := types.Unalias(t).(*types.Named); isNamed {
			return f.Pkg().Name() + "." + named.Obj().Name() + "." + f.Name()
		}
	}
	return f.Pkg().Name() + "." + f.Name()
}

func isLibrary(f *types.Func) bool {
	return f.Pkg() != nil && !strings.HasPrefix(f.Pkg().Path()+"/", module)
}

// probeByCounter has the probe for each function of package counters that counts bytes.
var probeByCounter = map[string]string{
	"Hash": "Counter", "IDHash": "Counter", "Encode": "Counter", "Copy": "Counter",
	"IDHashShared": "Refund", "Decode": "DecodeCounter",
}

// visitSelector probes a counter, and a library's function that is used as a value.
func (r rewriter) visitSelector(x *ast.SelectorExpr, parent ast.Node) {
	f, isFunc := r.info.Uses[x.Sel].(*types.Func)
	if !isFunc || f.Pkg() == nil {
		return
	}
	if probe := probeByCounter[f.Name()]; probe != "" && f.Pkg().Path() == uncounted.CountersPath {
		// counters.Hash(set, site, n)  =>  probe.Counter(counters.Hash)(set, site, n)
		r.wrap(x, probe)
		return
	}
	call, _ := parent.(*ast.CallExpr)
	isCalled := call != nil && ast.Unparen(call.Fun) == x
	isGeneric := f.Signature().TypeParams().Len() > 0 // a probe would hide the types from which Go infers its instance
	takesBytes := slices.ContainsFunc(slices.Collect(f.Signature().Params().Variables()), func(v *types.Var) bool {
		return uncounted.IsBytes(v.Type())
	})
	if isLibrary(f) && !isCalled && !isGeneric && takesBytes && !readsNoPayload.MatchString(shortName(f)) {
		// sum := crc32.ChecksumIEEE  =>  sum := probe.Func(crc32.ChecksumIEEE)
		r.wrap(x, "Func")
	}
}

func (r rewriter) visitFunctionCall(call *ast.CallExpr, callee *types.Func, parent ast.Node) {
	receiver := r.receiverOf(call)
	isThroughInterface := receiver != nil && types.IsInterface(callee.Signature().Recv().Type()) // also if embedded
	switch {
	case isThroughInterface && isMethodOf(writerType, callee):
		// w.Write(b)  =>  probe.Writer(w).Write(b)
		// Only the value in w can tell a hash or a buffer from a connection.
		r.wrap(receiver, "Writer")
	case receiver != nil && isMethodOf(readerType, callee) && (isThroughInterface || isLibrary(callee)):
		// r.Read(b)  =>  probe.Reader(r).Read(b)
		// b is only room, and often more than Read fills.
		opening := "Reader("
		if !types.Implements(r.info.TypeOf(receiver), readerType) {
			opening += "&"
		}
		r.wrapAll(receiver, receiver, opening)
	case !isLibrary(callee): // it has its own probes
	case callee.Name() == "ReadByte" || callee.Name() == "ReadRune":
		// r.ReadByte()  =>  probe.Byte(r.ReadByte)()
		r.wrap(call.Fun, "Byte")
	case readsNoPayload.MatchString(shortName(callee)):
		// binary.Uvarint(b)  =>  binary.Uvarint(probe.Header(b))
		for _, arg := range call.Args {
			if r.holdsBytes(arg) {
				r.wrap(arg, "Header")
			}
		}
	case comparesTwo.MatchString(shortName(callee)):
		// bytes.HasPrefix(b, prefix)  =>  bytes.HasPrefix(probe.Shorter(b, prefix))
		if len(call.Args) == 2 && r.holdsBytes(call.Args[0]) && r.holdsBytes(call.Args[1]) {
			r.wrapAll(call.Args[0], call.Args[1], "Shorter(")
		}
	case trimsEnds.MatchString(shortName(callee)):
		// bytes.TrimSpace(b)  =>  probe.Trim(bytes.TrimSpace)(b)
		r.wrap(call.Fun, "Trim")
	default:
		r.visitLibraryCall(call, callee, parent)
	}
}

// receiverOf returns x for the call x.Method(), and otherwise nil.
func (r rewriter) receiverOf(call *ast.CallExpr) ast.Expr {
	method, _ := ast.Unparen(call.Fun).(*ast.SelectorExpr)
	if selection := r.info.Selections[method]; selection != nil && selection.Kind() == types.MethodVal {
		return method.X
	}
	return nil
}

// isMethodOf reports whether f has the name and the signature of the only method of t.
func isMethodOf(t *types.Interface, f *types.Func) bool {
	return f.Name() == t.Method(0).Name() && types.Identical(f.Type(), t.Method(0).Type())
}

// visitLibraryCall probes a call that is taken to read all that it gets.
func (r rewriter) visitLibraryCall(call *ast.CallExpr, callee *types.Func, parent ast.Node) {
	var inputs []ast.Expr
	if receiver := r.receiverOf(call); receiver != nil && r.holdsBytes(receiver) && !hasPointerReceiver(callee) {
		inputs = append(inputs, receiver)
	}
	for i, arg := range call.Args {
		t := r.variableType(arg)
		if _, isTuple := t.(*types.Tuple); t == nil || isTuple {
			continue
		}
		parameter := r.parameterFor(call, callee, i)
		switch {
		case types.Identical(parameter.declared.Underlying(), readerType):
			// json.NewDecoder(r)  =>  json.NewDecoder(probe.Reader(r))
			r.wrap(arg, "Reader")
		case types.Identical(parameter.declared.Underlying(), writerType):
			r.wrap(arg, "Writer")
		case parameter.name == "dst", i == 0 && strings.Contains(callee.Name(), "Append"): // a destination
		case parameter.isGeneric:
			// A generic function, such as slices.Delete, cannot read inside its elements or inside a value of any type.
			if r.holdsBytes(arg) && !acceptsAnyType(parameter.declared) {
				r.wrap(arg, "Bytes")
			}
		case mayHoldPayload(t):
			inputs = append(inputs, arg)
		}
	}

	// json.Marshal(v)  =>  probe.Result(json.Marshal(v))
	// A function that cannot fail, such as a getter, usually returns bytes that it already has.
	getsPayload := slices.ContainsFunc(inputs, func(x ast.Expr) bool { return isBytesOrMessage(r.info.TypeOf(x)) })
	if !getsPayload && returnsBytesAndError(r.info.TypeOf(call)) && !runsLater(parent) {
		r.wrap(call, "Result")
		return
	}
	// crc32.ChecksumIEEE(b)  =>  crc32.ChecksumIEEE(probe.Input(b))
	for _, input := range inputs {
		r.wrap(input, "Input")
	}
}

// A parameter is what a function declares for one argument.
type parameter struct {
	name      string
	declared  types.Type
	isGeneric bool // declared depends on a type parameter
}

// parameterFor returns the parameter of callee that takes call.Args[i].
func (r rewriter) parameterFor(call *ast.CallExpr, callee *types.Func, i int) parameter {
	instance := r.info.TypeOf(call.Fun).(*types.Signature)
	declared := callee.Origin().Signature().Params()
	numReceivers := instance.Params().Len() - declared.Len() // 1 in the call T.Method(receiver)
	if i < numReceivers {
		return parameter{declared: instance.Params().At(i).Type()}
	}
	last := instance.Params().Len() - 1
	i = min(i, last)
	v := declared.At(i - numReceivers)
	p := parameter{name: v.Name(), declared: v.Type(), isGeneric: !types.Identical(v.Type(), instance.Params().At(i).Type())}
	if instance.Variadic() && i == last && !call.Ellipsis.IsValid() {
		p.declared = p.declared.(*types.Slice).Elem()
	}
	return p
}

func hasPointerReceiver(method *types.Func) bool {
	_, isPointer := method.Signature().Recv().Type().(*types.Pointer)
	return isPointer
}

// acceptsAnyType reports whether t is any, or a type parameter with that constraint.
func acceptsAnyType(t types.Type) bool {
	constraint, isInterface := t.Underlying().(*types.Interface)
	return isInterface && constraint.Empty()
}

// mayHoldPayload reports whether probe.Input can find a payload in a value of type t.
func mayHoldPayload(t types.Type) bool {
	if isBytesOrMessage(t) || uncounted.IsString(t) || isTypeParameter(t) || acceptsAnyType(t) {
		return true
	}
	if slice, isSlice := t.Underlying().(*types.Slice); isSlice {
		element := slice.Elem()
		return isBytesOrMessage(element) || uncounted.IsString(element) || isTypeParameter(element) || acceptsAnyType(element)
	}
	protoReflect, _, _ := types.LookupFieldOrMethod(t, false, nil, "ProtoReflect")
	return types.IsInterface(t) && protoReflect != nil
}

func isBytesOrMessage(t types.Type) bool {
	return uncounted.IsBytes(t) || types.Implements(t, messageType)
}

func returnsBytesAndError(result types.Type) bool {
	tuple, isTuple := result.(*types.Tuple)
	if !isTuple || tuple.Len() != 2 {
		return false
	}
	first := tuple.At(0).Type()
	return (uncounted.IsBytes(first) || uncounted.IsString(first)) && types.Identical(tuple.At(1).Type(), errorType)
}

var (
	errorType   = types.Universe.Lookup("error").Type()
	readerType  = mustParseInterface("interface{ Read([]byte) (int, error) }")
	writerType  = mustParseInterface("interface{ Write([]byte) (int, error) }")
	messageType = mustParseInterface("interface{ GetPayload() []byte }")
)

func mustParseInterface(source string) *types.Interface {
	tv, err := types.Eval(token.NewFileSet(), nil, token.NoPos, source)
	if err != nil {
		panic(err)
	}
	return tv.Type.(*types.Interface)
}
