package sharing

import (
	"go/types"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/ssa"
)

// This file handles the calls that the search cannot follow into the callee's code: calls of interface methods,
// function values, assembly and most of the standard library. It guesses their effects from Go's conventions.

// followedStdPackages are the standard packages whose code is analyzed. Others are assumed to follow conventions.
var followedStdPackages = strings.Fields(`bufio bytes container/list encoding/base64 encoding/binary encoding/hex
	internal/stringslite io maps slices strings`)

// By convention, the name of a function says what it does with its first byte slice argument: it fills the slice,
// appends to it, or borrows it. To borrow means to use the bytes only until the function returns.
var (
	fillingNames   = regexp.MustCompile(`^(Read|Recv)`)
	appendingNames = regexp.MustCompile(`Append|^(Sum|Seal|Open)$`)
	borrowingNames = regexp.MustCompile(`^(Write|WriteAt|WriteTo|Read|ReadAt|ReadFrom|Scan|GobDecode|Unmarshal(JSON|Text|Binary))$`)
)

const functionValue = "a function value"

// A callee holds what is known about a called function without analyzing its body.
type callee struct {
	name      string // such as Put, or functionValue
	fullName  string // such as (*sync.Pool).Put, or the type of a function value
	isUnknown bool   // the function may keep its arguments, and its results may be shared with any other code
}

func (p *program) calleeOf(c *ssa.CallCommon) callee {
	if static := c.StaticCallee(); static != nil {
		return callee{name: declaredName(static), fullName: static.String(), isUnknown: p.droppedBodies[static.Pos()] != nil}
	}
	if c.IsInvoke() {
		return callee{name: c.Method.Name(), isUnknown: true}
	}
	return callee{name: functionValue, fullName: c.Value.Type().String(), isUnknown: true}
}

// isAppend reports whether the function f, with signature s, appends to its argument. Its name must match
// appendingNames, and its first result must be bytes. The second test excludes a journal's Append(entry []byte) error.
func (f callee) isAppend(s *types.Signature) bool {
	return appendingNames.MatchString(f.name) && s.Results().Len() > 0 && isBytes(s.Results().At(0).Type())
}

// readCallByConvention adds the assumed effects and results of a call that cannot be followed.
func (g *graph) readCallByConvention(at ssa.CallInstruction) {
	args := at.Common().Args
	f := g.program.calleeOf(at.Common())
	if action, ok := lenderCalls[f.fullName]; ok {
		g.readLenderCall(at, action)
		return
	}
	var buffer []*place
	if i := slices.IndexFunc(args, func(v ssa.Value) bool { return isBytes(v.Type()) }); i >= 0 {
		buffer = g.pointsTo(args[i])
	}
	switch {
	case f.fullName == "(*sync.Pool).Put":
		g.mark(released, g.pointsTo(args[1]), at)
	case f.fullName == "(*sync.Map).Store", f.fullName == "(*sync/atomic.Value).Store":
		g.store(elements(g.pointsTo(args[0])), g.pointsTo(args[len(args)-1]), anyPointer, at)
	case f.fullName == "bufio.SplitFunc": // it returns a part of its argument, and does not keep the argument
	case fillingNames.MatchString(f.name):
		g.mark(written, buffer, at)
		g.mark(refilled, buffer, at)
	case f.isAppend(at.Common().Signature()):
		g.mark(written, buffer, at)
	case borrowingNames.MatchString(f.name):
		g.mark(copied, buffer, at)
	case f.isUnknown && g.program.tracedCopies[at.Pos()]: // the traces show that the call copies
		g.mark(copied, buffer, at)
		f.isUnknown = false
	case f.isUnknown:
		g.addToSink(rootKey{kind: argument, name: f.name}, slices.Concat(g.pointsToEach(args)...), at)
	default:
		for _, v := range args {
			if mayRunLater(v.Type()) {
				g.addToSink(rootKey{kind: argument, name: f.name}, g.pointsTo(v), at)
			}
		}
	}
	if call := at.Value(); call != nil {
		for i := range call.Call.Signature().Results().Len() {
			if s := (slot{call, i}); canLeadToBytes(s.typ()) {
				g.addSlotTargets(s, g.resultByConvention(call, f, s.typ(), buffer)...)
			}
		}
	}
}

// mayRunLater reports whether an argument of type t is a function that the standard library may keep and run after the
// call, which keeps its captured variables too. A function with both parameters and results is assumed to run only
// during the call. So the first literal below may run later, and the second may not:
//
//	time.AfterFunc(delay, func() { send(p) })
//	sort.Slice(keys, func(i, j int) bool { return less(p, i, j) })
func mayRunLater(t types.Type) bool {
	f, ok := t.Underlying().(*types.Signature)
	return ok && (f.Params().Len() == 0 || f.Results().Len() == 0)
}

// resultByConvention returns the places that a result of type t refers to. buffer holds the places of the call's
// first argument that is bytes.
func (g *graph) resultByConvention(call *ssa.Call, f callee, t types.Type, buffer []*place) []*place {
	isAppend := f.isAppend(call.Call.Signature())
	switch {
	case f.fullName == "(*sync.Pool).Get":
		return []*place{g.memoryFrom(pooled, "a sync.Pool", call)}
	case isBytes(t) && f.fullName == "bufio.SplitFunc", isBytes(t) && isAppend && len(buffer) > 0:
		return buffer
	case f.isUnknown && !isAppend, f.fullName == "syscall.Mmap":
		return []*place{g.memoryFrom(foreign, resultOf(f.name), call)}
	case isBytes(t) || isString(t):
		return []*place{g.newBytes(call)}
	}
	// A new object keeps the readers and writers that it is given, as an http.Request keeps its body.
	object := g.memoryFrom(allocated, "", call)
	for _, v := range call.Call.Args {
		if types.IsInterface(v.Type()) {
			g.store([]*place{object.child("inner")}, g.pointsTo(v), v.Type(), call)
		}
	}
	return []*place{object}
}
