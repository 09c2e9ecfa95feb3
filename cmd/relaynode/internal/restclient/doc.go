// Package restclient is the client of relaynode's REST API, which package rest serves. It also parses the input of
// relaynode publish, and formats the output of relaynode subscribe and query.
package restclient
