package planted

import "github.com/msgpath/msgpath/message/pb"

// Format lets generated code allocate payloads.
func Format(m *pb.WakuMessage) string { return m.String() }
