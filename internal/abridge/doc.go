// Package abridge shortens the lists in messages, which are as long as the input.
package abridge
