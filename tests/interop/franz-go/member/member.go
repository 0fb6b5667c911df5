// One member of a group, for groups.py, which describes the arguments and the output.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	name, protocol, brokers := os.Args[1], os.Args[2], os.Args[3:]
	say := func(what string, partitions map[string][]int32) {
		for _, partition := range partitions["s"] {
			fmt.Println(name, what, partition)
		}
	}
	options := []kgo.Opt{
		kgo.SeedBrokers(brokers...), kgo.ClientID(name), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("s"),
		kgo.BlockRebalanceOnPoll(), kgo.AutoCommitInterval(500 * time.Millisecond), kgo.HeartbeatInterval(time.Second),
		// A member without partitions looks for a new coordinator only after it has refreshed its metadata.
		kgo.MetadataMaxAge(5 * time.Second),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, got map[string][]int32) { say("takes", got) }),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, gone map[string][]int32) { say("loses", gone) }),
		kgo.OnPartitionsRevoked(func(ctx context.Context, client *kgo.Client, gone map[string][]int32) {
			if err := client.CommitUncommittedOffsets(ctx); err != nil {
				log.Print(err)
			}
			say("gives", gone)
		}),
	}
	if protocol == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	} else if protocol == "eager" {
		options = append(options, kgo.Balancers(kgo.RangeBalancer()))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) { log.Print(err) })
		fetches.EachRecord(func(record *kgo.Record) { fmt.Println(name, "reads", record.Partition, record.Offset) })
		client.AllowRebalance()
	}
	client.Close()
}
