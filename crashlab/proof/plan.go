package proof

import (
	"github.com/msgpath/msgpath/crashlab"
	"github.com/msgpath/msgpath/crashlab/actor"
)

// order is the plan for one order: which processes run, where they are killed, and the result that the model predicts.
type order struct {
	actor.Job
	processes []process // the consumer is the last
	want      crashlab.Result
}

// process is the plan for one role. If it has a crash point, it is killed there and then started again without one.
type process struct {
	role       string
	crashPoint string // "" for a process that ends by itself
}

// Crash points of the consumers, keyed by Combination.ConsumerCrash.
var (
	noDedupCrashPoints = map[string]string{crashlab.BeforeEffect: "consumer.received", crashlab.AfterEffect: "consumer.handled", crashlab.AfterCommit: "consumer.committed"}
	inboxCrashPoints   = map[string]string{crashlab.BeforeEffect: "delivery.claimed", crashlab.AfterEffect: "delivery.handled", crashlab.AfterCommit: "delivery.completed"}
)

// planOrder returns the order that tests combination c.
func planOrder(c crashlab.Combination) order {
	o := order{Job: actor.Job{Combination: c}, want: crashlab.Run(c)}
	if c.Producer == crashlab.Outbox {
		producer := map[string]string{crashlab.BeforeCommit: "producer.stored"}
		dispatcher := map[string]string{crashlab.AfterCommit: "delivery.claimed", crashlab.AfterPublish: "delivery.published"}
		o.processes = []process{{actor.Producer, producer[c.ProducerCrash]}, {actor.Dispatcher, dispatcher[c.ProducerCrash]}}
	} else {
		producer := map[string]string{crashlab.BeforeCommit: "producer.stored", crashlab.AfterCommit: "producer.committed", crashlab.AfterPublish: "producer.published"}
		o.processes = []process{{actor.Producer, producer[c.ProducerCrash]}}
	}
	consumer := process{role: actor.Consumer}
	if o.want.Publications > 0 { // without a message the consumer reaches no crash point
		consumer.crashPoint = noDedupCrashPoints[c.ConsumerCrash]
		if c.Consumer == crashlab.Inbox {
			consumer.crashPoint = inboxCrashPoints[c.ConsumerCrash]
		}
	}
	o.processes = append(o.processes, consumer)
	return o
}

// planOrders returns all orders that Prove runs. The argument is Options.Nodes.
func planOrders(nodes bool) (all []order) {
	if !nodes {
		all = planEarlyAckOrders()
	}
	for _, c := range crashlab.All() {
		o := planOrder(c)
		switch {
		case nodes && c.Consumer == crashlab.Inbox && c.Extra == 0:
			if last := &o.processes[len(o.processes)-1]; last.crashPoint == "delivery.claimed" {
				last.crashPoint = "archive.committed" // the node has the message, and its inbox does not
				if c.Producer == crashlab.Outbox && c.ProducerCrash == crashlab.NoCrash {
					o := planOrder(c)
					o.Sync = true // store sync recovers the message, which the node had not archived yet
					o.processes[len(o.processes)-1].crashPoint = "relay.accepted"
					all = append(all, o)
				}
			}
			all = append(all, o)
		case !nodes && (c.Consumer == crashlab.Inbox || c.Consumer == crashlab.NoDedup):
			all = append(all, o)
		}
	}
	return all
}

// planEarlyAckOrders returns orders whose consumer acknowledges each delivery as soon as the inbox has accepted it.
// The model has no such consumer, so the expected deliveries are computed here. A crash before the effect gives
// two orders: the consumer dies after the acknowledgement, or before it, at "delivery.accepted".
func planEarlyAckOrders() (all []order) {
	for _, c := range crashlab.All() {
		if c.Producer != crashlab.Outbox || c.Consumer != crashlab.Inbox || c.Effect != crashlab.Database || c.Extra > 1 {
			continue
		}
		crashPoints := []string{inboxCrashPoints[c.ConsumerCrash]}
		if c.ConsumerCrash == crashlab.BeforeEffect {
			crashPoints = append(crashPoints, "delivery.accepted")
		}
		for _, crashPoint := range crashPoints {
			o := planOrder(c)
			o.Early = true
			o.processes[len(o.processes)-1].crashPoint = crashPoint
			o.want.Deliveries = o.want.Publications + c.Extra
			if crashPoint == "delivery.accepted" {
				o.want.Deliveries++
			}
			all = append(all, o)
		}
	}
	return all
}
