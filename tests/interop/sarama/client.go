// sarama reads across the gaps that compaction and DELETE leave in batches of about 1 MB.
package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
)

const topic = "sarama_gaps"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func sql(statement string) [][]any {
	response := must(http.Post(os.Args[1]+"/v1/sql", "text/plain", strings.NewReader(statement)))
	defer response.Body.Close()
	var answer struct{ Rows [][]any }
	if err := json.NewDecoder(response.Body).Decode(&answer); err != nil || response.StatusCode != 200 {
		panic(fmt.Sprint(statement, ": ", response.Status, err))
	}
	return answer.Rows
}

func send(producer sarama.SyncProducer, from, to int) {
	var messages []*sarama.ProducerMessage
	for key := from; key < to; key++ {
		value := sarama.StringEncoder(strings.Repeat("x", 180))
		messages = append(messages, &sarama.ProducerMessage{Topic: topic, Key: sarama.StringEncoder(fmt.Sprint(key)), Value: value})
	}
	must(0, producer.SendMessages(messages))
}

// readWhatIsLeft waits until the topic has count records, reads them, and then reads one that it sends.
func readWhatIsLeft(client sarama.Client, producer sarama.SyncProducer, count int) {
	for sql("SELECT count(*) FROM " + topic)[0][0] != float64(count) {
		time.Sleep(200 * time.Millisecond)
	}
	partition := must(must(sarama.NewConsumerFromClient(client)).ConsumePartition(topic, 0, sarama.OffsetOldest))
	defer partition.Close()
	var sum int64
	for read := 0; read <= count; read++ {
		if read == count {
			send(producer, 100_000+count, 100_001+count)
		}
		sum += (<-partition.Messages()).Offset
	}
	if stored := sql("SELECT sum(_offset) FROM " + topic)[0][0]; stored != float64(sum) {
		panic(fmt.Sprint("the offsets add up to ", sum, ", not to ", stored))
	}
}

func main() {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Producer.Flush.Messages = 4000
	config.Producer.Flush.Frequency = 500 * time.Millisecond
	config.Net.MaxOpenRequests = 1
	client := must(sarama.NewClient([]string{os.Args[2]}, config))
	producer := must(sarama.NewSyncProducerFromClient(client))
	sql("CREATE STREAM " + topic + " (key TEXT FROM KEY) PARTITIONS 1 ON ERROR KEEP " +
		"WITH ('cleanup.policy' = 'compact', 'min.cleanable.dirty.ratio' = '1')")
	send(producer, 0, 20_000)
	send(producer, 3000, 15_000)
	sql("ALTER STREAM " + topic + " COMPACT")
	readWhatIsLeft(client, producer, 20_000)
	sql("DELETE FROM " + topic + " WHERE _offset BETWEEN 19900 AND 24999 OR _offset >= 31000")
	readWhatIsLeft(client, producer, 13_900)
	fmt.Println("all records read across the gaps of compaction and DELETE")
}
