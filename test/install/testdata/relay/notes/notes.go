package notes

import "encoding/json"

type Note struct{ Body string }

// Handle decodes a message.
func Handle(data []byte) (*Note, error) {
	note := new(Note)
	if err := json.Unmarshal(data, note); err != nil {
		return nil, err
	}
	return note, nil
}
