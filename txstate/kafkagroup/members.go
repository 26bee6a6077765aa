package kafkagroup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
)

// membersText is the cause for a group with members.
const membersText = "the group has members, whose offsets aren't overwritten"

// checkNoMembers fails if the group has members. The brokers refuse a plain offset commit to such a group from a client
// that is not a member, but they accept a transactional one. A member that joins between this check and the commit goes
// unnoticed.
func checkNoMembers(ctx context.Context, client *kgo.Client, group string) error {
	members, err := membersOf(ctx, client, group)
	if err == nil && len(members) > 0 {
		more := ""
		if len(members) > 1 {
			more = fmt.Sprintf(" and %d more", len(members)-1)
		}
		err = phrase.NewError(batch.Transient, batch.CodeGroupMembers, "mirror", fmt.Errorf("consumer group %s: %s (%s%s)", group, membersText, members[0], more),
			remedy.GroupMembers)
	}
	return err
}

// membersOf lists the client ids of a group's members, sorted. DescribeGroups finds only groups with the classic
// protocol, so a group with the newer consumer protocol needs a second request.
func membersOf(ctx context.Context, client *kgo.Client, group string) ([]string, error) {
	req := kmsg.NewPtrDescribeGroupsRequest()
	req.Groups = []string{group}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	var members []string
	empty := false
	for _, g := range resp.Groups {
		err := kerr.ErrorForCode(g.ErrorCode)
		if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return nil, err
		}
		empty = err == nil && g.State == "Empty"
		for _, m := range g.Members {
			members = append(members, m.ClientID)
		}
	}
	if len(members) == 0 && !empty {
		if members, err = assignedMembersOf(ctx, client, group); err != nil {
			return nil, err
		}
	}
	slices.Sort(members)
	return members, nil
}

// assignedMembersOf is membersOf for the consumer protocol, in which the brokers assign the partitions. It returns no
// members if the brokers do not support that protocol.
func assignedMembersOf(ctx context.Context, client *kgo.Client, group string) ([]string, error) {
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == int16(kmsg.ConsumerGroupDescribe) }) {
		return nil, nil
	}
	req := kmsg.NewPtrConsumerGroupDescribeRequest()
	req.Groups = []string{group}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	var members []string
	for _, g := range resp.Groups {
		if err := kerr.ErrorForCode(g.ErrorCode); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return nil, err
		}
		for _, m := range g.Members {
			members = append(members, m.ClientID)
		}
	}
	return members, nil
}
