package rest

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/msgpath/msgpath/filter"
)

type filterAnswer struct {
	RequestID  string `json:"requestId"`
	StatusDesc string `json:"statusDesc"`
}

// unknownRequest is the id in the answer to a body that does not parse.
const unknownRequest = "unknown"

// answerFilter answers in JSON, also an error.
func answerFilter(w http.ResponseWriter, id string, err error) error {
	if err = noServiceAs(http.StatusServiceUnavailable, err); err != nil {
		writeJSON(w, StatusOf(err), filterAnswer{id, err.Error()})
	} else {
		writeJSON(w, http.StatusOK, filterAnswer{id, "OK"})
	}
	return nil
}

func (s *Server) subscribeFilter(w http.ResponseWriter, r *http.Request) error {
	return s.changeFilter(w, r, func(ctx context.Context, wanted criteria) error { return s.filters.subscribe(ctx, polling, wanted) })
}

func (s *Server) unsubscribeFilter(w http.ResponseWriter, r *http.Request) error {
	return s.changeFilter(w, r, s.filters.unsubscribe)
}

func (s *Server) changeFilter(w http.ResponseWriter, r *http.Request, change func(context.Context, criteria) error) error {
	body, err := s.readBody(w, r)
	if err != nil {
		return answerFilter(w, unknownRequest, err)
	}
	var id, topic string
	var content, pubsub []string
	err = readObject(body, map[string]field{
		"requestId":      into(&id, "a string"),
		"contentFilters": into(&content, "a list of strings"),
		"pubsubTopic":    optional(into(&topic, "a string")),
	}, "requestId", "contentFilters")
	if err != nil {
		return answerFilter(w, unknownRequest, badRequest(err))
	}
	if topic != "" {
		pubsub = []string{topic}
	}
	wanted, err := s.criteriaFor(pubsub, content)
	if err != nil {
		return answerFilter(w, id, badRequest(err))
	}
	return answerFilter(w, id, change(r.Context(), wanted))
}

func (s *Server) unsubscribeFilterAll(w http.ResponseWriter, r *http.Request) error {
	body, err := s.readBody(w, r)
	var id string
	if err == nil {
		err = badRequest(readObject(body, map[string]field{"requestId": into(&id, "a string")}, "requestId"))
	}
	if err != nil {
		return answerFilter(w, unknownRequest, err)
	}
	return answerFilter(w, id, s.filters.unsubscribeAll(r.Context()))
}

func (s *Server) pingFilter(w http.ResponseWriter, r *http.Request) error {
	return answerFilter(w, r.PathValue("requestId"), s.filters.ping(r.Context()))
}

func (s *Server) pollFilter(w http.ResponseWriter, r *http.Request) error {
	return s.poll(w, s.pushed, selector{content: r.PathValue("contentTopic")}, proofNever, http.StatusBadRequest)
}

// criteria are content topics by pubsub topic.
type criteria map[string][]string

// criteriaFor pairs each content topic with each pubsub topic, or with its shard if there is none.
func (s *Server) criteriaFor(pubsub, content []string) (criteria, error) {
	switch {
	case len(content) == 0:
		return nil, errors.New("no content topic")
	case len(content) > filter.MaxContentTopics:
		return nil, fmt.Errorf("the request exceeds maximum content topics: %d", filter.MaxContentTopics)
	}
	if len(pubsub) == 0 {
		pubsub = []string{""}
	}
	wanted := make(criteria)
	for _, c := range content {
		if err := checkContentTopic(c); err != nil {
			return nil, err
		}
		for _, named := range pubsub {
			topic, err := s.topicFor(named, c)
			if err != nil {
				return nil, err
			}
			wanted[topic] = append(wanted[topic], c)
		}
	}
	return wanted, nil
}
