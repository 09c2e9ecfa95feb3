package main

import (
	"context"
	"errors"
	"strings"
)

type subscribeCommand struct {
	connectFlags
	printFlags

	ContentTopic []string `short:"c" sep:"none" placeholder:"TOPIC" help:"Content topic; repeatable. Required if the node does not relay. Default: all."`
	Topic        []string `sep:"none" placeholder:"TOPIC" help:"Pubsub topic; repeatable. Default: the content topics' shards in Waku mode, otherwise all that the node relays."`
}

var errMissedMessages = errors.New("the output is incomplete: relaynode query finds missed messages that were stored")

func (s subscribeCommand) run(ctx context.Context, con console) error {
	c, err := s.client()
	if err != nil {
		return err
	}
	defer c.Close()
	var printed uint
	var gapErr error
	for e, err := range c.Subscribe(ctx, s.Topic, s.ContentTopic) {
		switch {
		case err != nil && gapErr != nil && ctx.Err() != nil:
			return gapErr
		case err != nil:
			return err
		case e.Subscribed != nil:
			con.logf("subscribed to %s", strings.Join(e.Subscribed.PubsubTopics, ", "))
			if e.Subscribed.Peers == 0 {
				con.logf("the node has no peer there yet, so nothing can arrive")
			}
		case e.Gap != nil && e.Gap.Missed == 0:
			gapErr = errMissedMessages
			con.logf("messages may be missing: %s", e.Gap.Reason)
		case e.Gap != nil:
			gapErr = errMissedMessages
			con.logf("missed up to %d messages: %s", e.Gap.Missed, e.Gap.Reason)
		case e.Message != nil:
			if err := s.print(con.stdout, e.Entry); err != nil {
				return err
			}
			printed++
			if printed == s.Count {
				return gapErr
			}
		}
	}
	return gapErr
}
