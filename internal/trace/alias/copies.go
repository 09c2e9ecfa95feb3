package alias

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/change"
	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/verdict"
)

// A removedCopy is a copy that the change removes, with what the runs have shown of it so far.
type removedCopy struct {
	change.Copy
	number int // by which package fence knows it, from 1
	line   verdict.CodeLine

	breaksBuild bool             // the code does not compile with it
	isReached   bool             // its place has run
	isLent      bool             // it has been put back
	isUsed      bool             // its bytes have been accessed or returned
	later       *laterUse        // after its call
	write       verdict.CodeLine // that changes its bytes in place, if any
	brokenTest  string           // that fails if it is put back
}

// A laterUse shows that the bytes of a removed copy outlive a call.
type laterUse struct {
	call     string
	at       verdict.CodeLine
	isReturn bool
}

func newRemovedCopy(c change.Copy, number int, root string) *removedCopy {
	file, pkg := c.Function.File, c.Function.Package.ImportPath
	symbol := path.Dir(pkg) + "/" + strings.ReplaceAll(path.Base(pkg), ".", "%2e") + "." + c.Function.Name // as the linker writes it
	return &removedCopy{Copy: c, number: number, line: verdict.CodeLine{
		At:       fmt.Sprint(nameOf(file.Name, pkg, root), ":", c.Line),
		Function: functionName(frame{function: symbol}),
		Text:     strings.TrimSpace(strings.Split(string(file.Text), "\n")[c.Line-1]),
	}}
}

func (c *removedCopy) isLocated() bool { return len(c.Values) > 0 }

// copyOf returns the removed copy that an event is about, or nil.
func (x *examination) copyOf(e event) *removedCopy {
	if e.copy < 1 || e.copy > len(x.copies) {
		return nil
	}
	return x.copies[e.copy-1]
}

// noteCopies records what a run shows about the removed copies, apart from uses of invalid bytes.
func (x *examination) noteCopies(b *build, r run) {
	for _, e := range r.events {
		c := x.copyOf(e)
		if c == nil {
			continue
		}
		switch e.kind {
		case reached:
			c.isReached = true
		case lent:
			c.isLent = true
		case contained:
			c.isUsed = true
		case modified:
			c.write = cmp.Or(c.write, b.placeOf(e.used))
		case elsewhere, outlived:
			c.isUsed = true
			isAwaited := e.kind == elsewhere && slices.ContainsFunc(e.used, isPipeRead)
			if !isAwaited && (c.later == nil || c.later.isReturn && !e.isReturn) { // an access says more than a return
				c.later = &laterUse{call: c.callIn(b.ownFrames(e.made)), at: b.placeOf(e.used), isReturn: e.isReturn}
			}
		}
	}
}

// isPipeRead reports whether a frame reads the slice of a writer that is blocked until it is done.
func isPipeRead(f frame) bool {
	return f.function == "io.(*pipe).read" || f.function == "net.(*pipe).read"
}

var functionLiteral = regexp.MustCompile(`\.func\d+[.\d]*$`)

// callIn names the innermost call of a stack in which the copy was put back.
func (c *removedCopy) callIn(made stack) string {
	if len(made) > 0 && functionLiteral.MatchString(made[0].function) {
		return "a function literal in " + c.Function.Name
	}
	return c.Function.Name
}

// statesOfCopies gives each removed copy its one state.
func (x *examination) statesOfCopies() (copies []verdict.AliasCopy) {
	certain, _ := evidence.NewUses(x.before, x.after)
	for _, c := range x.copies {
		state := verdict.AliasCopy{ID: "review " + strings.ReplaceAll(c.line.Function, "%2e", "."), Line: c.line}
		hasOwnUse := slices.ContainsFunc(x.uses, func(u use) bool { return u.copy == c })
		// Bytes that are invalid from the start get no copy, and their own loan reports them.
		isBlamed := slices.ContainsFunc(certain, func(u verdict.AliasUse) bool { return u.ID == useID(c.line) })
		switch {
		case hasOwnUse || c.isReached && !c.isLent && isBlamed:
			state.State = verdict.CopyInvalid
		case c.brokenTest != "":
			state.State, state.Reason = verdict.CopyShared, c.brokenTest
		case c.later != nil:
			state.State, state.Call, state.Used = verdict.CopyOutlives, c.later.call, c.later.at
		case c.write.At != "":
			state.State, state.Used = verdict.CopyWritten, c.write
		case c.IsUnshared:
			state.State = verdict.CopyUnshared
		case c.isUsed && c.Reason == "":
			state.State = verdict.CopyContained
		default:
			state.State, state.Reason = verdict.CopyUnwatched, cmp.Or(c.Reason, x.after.Unchecked, c.whyUnused())
		}
		copies = append(copies, state)
	}
	return copies
}

func (c *removedCopy) whyUnused() string {
	switch {
	case c.isLent:
		return "no test used them"
	case c.isReached:
		return "in the tests they were empty, too large, or in memory that cannot be watched"
	case c.breaksBuild:
		return "the code does not compile with the copy put back"
	}
	return "no test ran it"
}
