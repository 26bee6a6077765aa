package names

import (
	"errors"
	"fmt"
)

// maxTopic is the length of the longest topic name that Kafka accepts.
const maxTopic = 249

// TopicChars lists the characters of Kafka topic names.
const TopicChars = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

// CheckTopic returns an error if Kafka does not accept name as the name of a topic.
func CheckTopic(name string) error {
	switch {
	case name == "":
		return errors.New("a topic name is empty")
	case name == "." || name == "..":
		return fmt.Errorf("%q is not a valid topic name", name)
	case len(name) > maxTopic:
		return fmt.Errorf("the topic name %.40q... is longer than %d characters", name, maxTopic)
	}
	for _, c := range name {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '.' && c != '_' && c != '-' {
			return fmt.Errorf("%q is not a valid topic name: it contains %q", name, c)
		}
	}
	return nil
}

// TopicRule is the remedy for a name that CheckTopic refuses.
const TopicRule = "use only the characters a-z, A-Z, 0-9, '.', '_' and '-'"
