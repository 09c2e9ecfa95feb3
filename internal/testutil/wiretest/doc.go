// Package wiretest builds and parses the frames of Waku's request protocols, field by field. It
// shares no code with the encoders and decoders under test.
package wiretest
