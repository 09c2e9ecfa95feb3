package proof

import (
	"github.com/msgpath/msgpath/crashlab"
	"github.com/msgpath/msgpath/crashlab/internal/actor"
)

// orderPlan is one test case, in which a producer and a consumer process one order. It says which processes run, where
// they are killed, and what result the model predicts.
type orderPlan struct {
	actor.Job
	processes []processPlan // the consumer is the last
	want      crashlab.Result
}

// processPlan is the plan for one role. If it has a crash point, the process is killed there, and is then restarted
// and runs to its end.
type processPlan struct {
	role       string
	crashPoint string // "" for a process that ends by itself
}

// Names of the points in the code at which each kind of consumer is killed, keyed by Combination.ConsumerCrash.
var (
	noDedupCrashPoints = map[string]string{crashlab.BeforeEffect: "consumer.received", crashlab.AfterEffect: "consumer.handled", crashlab.AfterCommit: "consumer.committed"}
	inboxCrashPoints   = map[string]string{crashlab.BeforeEffect: "delivery.claimed", crashlab.AfterEffect: "delivery.handled", crashlab.AfterCommit: "delivery.completed"}
)

// planOrder returns the plan that tests combination c.
func planOrder(c crashlab.Combination) orderPlan {
	o := orderPlan{Job: actor.Job{Combination: c}, want: crashlab.Run(c)}
	if c.Producer == crashlab.Outbox {
		producerPoints := map[string]string{crashlab.BeforeCommit: "producer.stored"}
		dispatcherPoints := map[string]string{
			crashlab.AfterCommit: "delivery.claimed", crashlab.AfterPublish: "delivery.published",
		}
		o.processes = []processPlan{
			{actor.Producer, producerPoints[c.ProducerCrash]},
			{actor.Dispatcher, dispatcherPoints[c.ProducerCrash]},
		}
	} else {
		producerPoints := map[string]string{crashlab.BeforeCommit: "producer.stored", crashlab.AfterCommit: "producer.committed", crashlab.AfterPublish: "producer.published"}
		o.processes = []processPlan{{actor.Producer, producerPoints[c.ProducerCrash]}}
	}
	consumer := processPlan{role: actor.Consumer}
	if o.want.Publications > 0 { // without a message the consumer reaches no crash point
		consumer.crashPoint = noDedupCrashPoints[c.ConsumerCrash]
		if c.Consumer == crashlab.Inbox {
			consumer.crashPoint = inboxCrashPoints[c.ConsumerCrash]
		}
	}
	o.processes = append(o.processes, consumer)
	return o
}

// planOrders returns the plans of all orders that Prove runs. useNodes is Options.Nodes.
func planOrders(useNodes bool) (all []orderPlan) {
	if !useNodes {
		all = planEarlyAckOrders()
	}
	for _, c := range crashlab.All() {
		o := planOrder(c)
		switch {
		case useNodes && c.Consumer == crashlab.Inbox && c.Extra == 0:
			if consumer := &o.processes[len(o.processes)-1]; consumer.crashPoint == "delivery.claimed" {
				consumer.crashPoint = "archive.committed" // the node has archived the message, but it is not in the inbox yet
				if c.Producer == crashlab.Outbox && c.ProducerCrash == crashlab.NoCrash {
					// Add an order whose node dies before it archives the message. Store sync must recover it.
					o := planOrder(c)
					o.Sync = true
					o.processes[len(o.processes)-1].crashPoint = "relay.accepted"
					all = append(all, o)
				}
			}
			all = append(all, o)
		case !useNodes && (c.Consumer == crashlab.Inbox || c.Consumer == crashlab.NoDedup):
			all = append(all, o)
		}
	}
	return all
}

// planEarlyAckOrders returns orders whose consumer acknowledges each delivery as soon as the inbox has stored it.
// The model has no such consumer, so the expected number of deliveries is computed here. A combination with a crash
// before the effect gives two orders. In one the consumer dies after the acknowledgement. In the other it dies
// before the acknowledgement, at "delivery.accepted", and so gets one more delivery.
func planEarlyAckOrders() (all []orderPlan) {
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
