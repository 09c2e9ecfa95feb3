// Package crashlab models one order on its way from a business transaction to its effect,
// while the producer and the consumer die at chosen points. The producer stores the order and
// publishes a message about it. The effect is what the consumer does for that message, such as
// billing the order, and should happen exactly once.
//
// A [Combination] says how both sides are built (its design) and when they die. A [State] is one moment
// of its run; [State.Next] is the next one, so a run is a loop over values:
//
//	for s := crashlab.Start(crashlab.Example); !s.AtRest(); {
//		s = s.Next()
//		fmt.Println(s.Actor, s.Event, s.Effects)
//	}
//
// [Run] runs this loop and returns the steps and the outcome. [All] lists the 2,304 combinations with
// up to three extra deliveries.
//
// The model has a sequence of steps but no time: it has no leases, timeouts or network
// failures, and at most one crash on each side. The broker delivers at least once. This package
// starts and kills no processes. Package proof does that, and returns its results as a [Report].
package crashlab
