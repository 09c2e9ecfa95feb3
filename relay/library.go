package relay

import (
	"path"
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
)

// What this package assumes of go-libp2p-pubsub beyond its documentation. library_test.go tests each point or
// names its tests, and fails when go.mod has another version than testedLibrary. To upgrade, read the library's
// changes against this list.
//
// A program may be built with a later version. The node then runs without these optimisations, and logs that:
//
//  1. Stand-ins (standins.go). The RPC inspector is the first to look at a message's data, and may replace it.
//     A copy of a delivered message has no effect that the relay's scores use.
//  2. No work in vain (peerio.Hide, forward.go). Once a subscription's filter has seen a message, gossipsub has no
//     use for its data, and gives the subscription and the tracer that very message. The filter may publish the
//     message through the router, and gossipsub does not if it is then Local.
//
// These hold with every version that we know, and there is no other way to do their work:
//
//  3. Sending. Apart from a stream's first RPC, which has the subscriptions, gossipsub writes only what it has
//     reported by SendRPC. It reports by DropRPC what it has not queued. The links send from these reports
//     all that forward has not given them.
//  4. Streams. gossipsub opens them by the host's NewStream, takes the end of a Read for the peer's death, and
//     forgets a peer's subscriptions when either stream ends.
//  5. Outcomes. Each copy of RecvRPC reaches the validator, DuplicateMessage or RejectMessage. One that does not
//     is counted as DropLeft when its topic is left; many would slow the peers' streams.
//  6. Backoffs (backoff.go). gossipsub heeds a PRUNE that the inspector adds to an RPC. Otherwise Waku's peers
//     penalise a restart. It does not see a GRAFT that the inspector removes. It waits two heartbeats beyond a
//     backoff before it grafts, so a backoff may be rounded down.
//  7. Meshes (mesh.go). A tracer may call the router's OnClosedOutboundStream, to take a peer out of them.
//  8. Order (topic.route). Each accepted message passes the subscription's filter once, in the turn of the event
//     loop in which it is then sent. Otherwise Publish would count it as under way for ever.
//  9. Trees (forest.go). gossipsub checks a message's seqno after RecvRPC, and never after validation. Trees
//     also publish from the filter with every version.
//
// This package also assumes these habits of peers. nwakupeer_test.go has a peer with those of nwaku v0.38.1.
//
//   - Any peer that replaces its stream or restarts may take this node out of its meshes, without a PRUNE. With four
//     other peers in a mesh it grafts nobody, so a GRAFT that is left out or dropped is never made up for.
//   - nwaku resets a stream that has been idle for 5 to 10 minutes. When it replaces its own, it begins a backoff
//     of a minute, again without a PRUNE (lategrafts.go).
//   - nwaku penalises each GRAFT during a backoff, and keeps a peer with a negative score outside its meshes.
//   - nwaku grafts once, at its first heartbeat after a backoff (backoffs.remind).
//   - nwaku requests about ten announced messages a second, so gossip is no substitute for a place in the mesh.
const (
	libraryPath   = "github.com/libp2p/go-libp2p-pubsub"
	testedLibrary = "v0.20.0"
)

// builtLibrary returns the version of go-libp2p-pubsub in this program.
var builtLibrary = sync.OnceValue(func() string {
	var modules []*debug.Module
	if info, ok := debug.ReadBuildInfo(); ok {
		modules = info.Deps
	}
	f := runtime.FuncForPC(reflect.ValueOf(pubsub.DefaultMsgIdFn).Pointer())
	file, _ := f.FileLine(f.Entry())
	return libraryVersion(modules, file)
})

// libraryVersion finds the version among a program's modules. A test binary lists none, and then the path of
// one of the library's files may tell.
func libraryVersion(modules []*debug.Module, file string) string {
	for _, m := range modules {
		switch {
		case m.Path != libraryPath:
		case m.Replace == nil:
			return m.Version
		case m.Replace.Path == libraryPath:
			return m.Replace.Version
		default:
			return "replaced by " + m.Replace.Path
		}
	}
	if _, version, ok := strings.Cut(path.Dir(file), libraryPath+"@"); ok {
		return version
	}
	return "unknown"
}
