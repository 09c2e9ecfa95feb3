// Package identity tells messages apart even if their hashes collide. [message.WakuSHA256] concatenates
// pubsub topic, payload, content topic and meta without their lengths, so messages with the same hash differ only in
// where these fields end. An [ID] therefore adds the first three lengths. The length of meta follows from them.
package identity
