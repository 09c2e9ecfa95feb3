// Package crashlab models one order on its way from a business transaction to its effect,
// while the producer and the consumer die at chosen points. The producer stores the order and
// publishes a message about it. The effect is what the consumer does for that message, such as
// billing the order, and should happen exactly once.
//
// A [Combination] says how the producer and the consumer are built (its design) and when they die. A [State] is
// one moment in the run of a combination. [State.Next] returns the following state, so a run is a simple loop:
//
//	for s := crashlab.Start(crashlab.Example); !s.AtRest(); {
//		s = s.Next()
//		fmt.Println(s.Actor, s.Event, s.Effects)
//	}
//
// [Run] runs this loop and returns the steps and the outcome. [All] lists the 2,304 combinations in which
// the broker adds up to three duplicate ("extra") deliveries.
//
// The model has a sequence of steps but no time: it has no leases, timeouts or network
// failures. The producer and the consumer each crash at most once. The broker delivers at least once. This package
// does not start or kill processes. Package proof does, to check the model, and returns its results as a [Report].
package crashlab
