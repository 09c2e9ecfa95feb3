// Package identity tells messages apart also if their hashes collide. [message.WakuSHA256] joins
// pubsub topic, payload, content topic and meta without their lengths, so messages with one
// hash differ only in where these fields end. The length of meta follows from the others.
package identity
