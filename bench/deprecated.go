package bench

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/verdict"
)

// ModulePath is the path of this module.
//
// Deprecated: Use runtime/debug.ReadBuildInfo.
const ModulePath = "github.com/msgpath/msgpath"

// MaxFilterPeers is the maximum number of light clients in a run.
//
// Deprecated: Use [MaxLightPeers].
const MaxFilterPeers = MaxLightPeers

// RawOptions are the options of NewRaw.
//
// Deprecated: Use [NodeOptions].
type RawOptions = NodeOptions

// PathArm returns the variant that runs this project's node on a path.
//
// Deprecated: Use Options.Scenarios and Options.Paths, or an [Arm] with [NewMicro] or [NewMacro].
func PathArm(scenario string, path relay.Path) Arm {
	return Arm{Series: verdict.Series{Scenario: scenario, Path: path.String()}, Target: func(o NodeOptions) Target {
		o.Path = path
		if scenario == Micro {
			return NewMicro(o)
		}
		return NewMacro(o)
	}}
}

// RunArms runs the given variants in place of the scenarios and paths of o.
//
// Deprecated: Use [Run] with Options.Arms.
func RunArms(ctx context.Context, o Options, arms []Arm) (verdict.Record, error) {
	if len(arms) == 0 {
		return verdict.Record{}, errors.New("bench: run arms: there are none")
	}
	o.Arms, o.LightPeers = arms, 0
	return Run(ctx, o)
}

// PayloadIndex returns the number of a generated message, and false if the payload is too
// short to hold one.
//
// Deprecated: Use [Numbers], which also identifies recorded messages.
func PayloadIndex(payload []byte) (index uint64, ok bool) {
	_, err := binary.Decode(payload, binary.BigEndian, &index)
	return index, err == nil
}
