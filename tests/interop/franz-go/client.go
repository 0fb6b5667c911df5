// franz-go produces to a new topic, and consumes as a group that then resumes.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	next := 0
	for end := 100; end <= 200; end += 100 {
		client, err := kgo.NewClient(kgo.SeedBrokers(os.Args[1]), kgo.AllowAutoTopicCreation(),
			kgo.DefaultProduceTopic("go"), kgo.ConsumeTopics("go"), kgo.ConsumerGroup("go"))
		must(err)
		var records []*kgo.Record
		for n := next; n < end; n++ {
			records = append(records, kgo.StringRecord(fmt.Sprint(n)))
		}
		must(client.ProduceSync(ctx, records...).FirstErr())
		for next < end {
			fetches := client.PollFetches(ctx)
			must(fetches.Err())
			for _, record := range fetches.Records() {
				if string(record.Value) != fmt.Sprint(next) {
					log.Fatalf("read %s, expected %d", record.Value, next)
				}
				next++
			}
		}
		must(client.CommitUncommittedOffsets(ctx))
		client.Close()
	}
	fmt.Println(next, "records produced and consumed in order")
}
