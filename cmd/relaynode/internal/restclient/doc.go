// Package restclient is the client of the API that package rest serves, with the lines that
// relaynode publish reads and that subscribe and query print.
package restclient
