package rest

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/msgpath/msgpath/filter"
	"github.com/msgpath/msgpath/waku/lightpush"
	"github.com/msgpath/msgpath/waku/store"
)

// nwaku's words for the health of a node or a protocol.
const (
	healthInitializing = "INITIALIZING"
	healthReady        = "READY"
	healthNotReady     = "NOT_READY"
	healthNotMounted   = "NOT_MOUNTED"
	healthShuttingDown = "SHUTTING_DOWN"
)

type healthAnswer struct {
	Node       string           `json:"nodeHealth"`
	Connection string           `json:"connectionStatus"`
	Protocols  []protocolHealth `json:"protocolsHealth"`
}

// protocolHealth maps a protocol's name to its health. If the protocol is not ready, the key "desc" has the reason.
type protocolHealth map[string]string

// healthOf returns the health of a protocol. mounted is nwaku's word for a protocol that the node runs. problem says
// why the protocol is not ready, and is "" if it is ready.
func healthOf(name string, mounted bool, problem string) protocolHealth {
	switch {
	case !mounted:
		return protocolHealth{name: healthNotMounted}
	case problem != "":
		return protocolHealth{name: healthNotReady, "desc": problem}
	}
	return protocolHealth{name: healthReady}
}

func (s *Server) health(w http.ResponseWriter, _ *http.Request) error {
	h := healthAnswer{Connection: "Disconnected", Protocols: []protocolHealth{}}
	switch s.checkRunning() {
	case errStarting:
		h.Node = healthInitializing
	case errStopping:
		h.Node = healthShuttingDown
	default:
		var problem string
		h.Node = healthReady
		if err := s.node.Readiness(); err != nil {
			h.Node = healthNotReady
			problem = err.Error()
		}
		h.Connection = s.connectionStatus()
		h.Protocols = s.protocolsHealth(problem)
	}
	writeJSON(w, http.StatusOK, h)
	return nil
}

// connectionStatus returns "Disconnected" if the node has no peer, "Connected" if it can send and receive on all its
// topics, and "PartiallyConnected" otherwise.
func (s *Server) connectionStatus() string {
	if len(s.node.Host().Network().Peers()) == 0 {
		return "Disconnected"
	}
	if s.noRelay {
		if s.clientProblem(filter.SubscribeProtocol) != "" ||
			s.clientProblem(lightpush.Protocol) != "" && s.clientProblem(lightpush.LegacyProtocol) != "" {
			return "PartiallyConnected"
		}
		return "Connected"
	}
	for _, topic := range s.node.Relay().Topics() {
		if len(s.node.Relay().Peers(topic)) == 0 {
			return "PartiallyConnected"
		}
	}
	return "Connected"
}

// clientProblem returns why the client of protocol p is not ready, or "" if it is ready.
func (s *Server) clientProblem(p protocol.ID) string {
	if len(s.connectedServers(p, "")) == 0 {
		return noServerError(p).Error()
	}
	return ""
}

func (s *Server) protocolsHealth(archiveProblem string) []protocolHealth {
	var relayProblem string
	if !s.noRelay && s.countSourcePeers(s.node.Relay().Topics()) == 0 {
		relayProblem = "no peer is subscribed to the node's topics"
	}
	hasClients := s.node.Waku() != nil
	return []protocolHealth{
		healthOf("Relay", !s.noRelay, relayProblem),
		healthOf("Rln Relay", false, ""),
		healthOf("Store", s.node.Archive() != nil, archiveProblem),
		healthOf("Filter", s.node.Filter() != nil, ""),
		healthOf("Lightpush", s.servesProtocol(lightpush.Protocol), relayProblem),
		healthOf("Legacy Lightpush", s.servesProtocol(lightpush.LegacyProtocol), relayProblem),
		healthOf("Peer Exchange", false, ""),
		healthOf("Rendezvous", false, ""),
		healthOf("Mix", false, ""),
		healthOf("Store Client", hasClients, s.clientProblem(store.Protocol)),
		healthOf("Filter Client", hasClients, s.clientProblem(filter.SubscribeProtocol)),
		healthOf("Lightpush Client", hasClients, s.clientProblem(lightpush.Protocol)),
		healthOf("Legacy Lightpush Client", hasClients, s.clientProblem(lightpush.LegacyProtocol)),
	}
}

func (s *Server) servesProtocol(p protocol.ID) bool {
	return slices.Contains(s.node.Host().Mux().Protocols(), p)
}

func (s *Server) info(w http.ResponseWriter, _ *http.Request) error {
	answer := struct {
		Addresses []string `json:"listenAddresses"`
		ENR       string   `json:"enrUri,omitempty"`
	}{Addresses: []string{}, ENR: s.node.ENR()}
	self := s.node.AddrInfo()
	for _, a := range self.Addrs {
		answer.Addresses = append(answer.Addresses, fmt.Sprintf("%v/p2p/%v", a, self.ID))
	}
	writeJSON(w, http.StatusOK, answer)
	return nil
}

func (s *Server) version(w http.ResponseWriter, _ *http.Request) error {
	writeText(w, http.StatusOK, cmp.Or(s.options.Version, "unknown"))
	return nil
}
