// Package planted stands for code of a node that lets other code allocate payloads.
package planted

import "encoding/base64"

// Encode lets a library allocate a payload.
func Encode(payload []byte) []byte { return base64.StdEncoding.AppendEncode(nil, payload) }
