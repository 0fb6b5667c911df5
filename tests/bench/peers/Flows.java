// The flows "hop" and "join" of ../flows.py in Kafka Streams, over the events that it has written to the current folder.
// Prints one JSON object: events a second until a reader has the whole committed result.
// usage: Flows BROKER hop|join STATE_DIR
import com.fasterxml.jackson.databind.JsonNode;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.LongDeserializer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.TimeWindows;

public class Flows {
    static final Duration GRACE = Duration.ofHours(1);  // as long as a run's events last: none is late

    static KStream<String, JsonNode> events(StreamsBuilder builder, String topic) {
        return builder.stream(topic, Consumed.with(Serdes.String(), Serdes.<JsonNode>serdeFrom((t, v) -> null, (t, v) -> Kafka.parsed(v)))
            .withTimestampExtractor((record, before) -> ((JsonNode) record.value()).get("ts").asLong()));
    }

    // Each result has a key of its own and a count, which later results of that key replace.
    static KStream<String, Long> hop(StreamsBuilder builder) {
        return events(builder, "hop-orders")
            .map((key, order) -> KeyValue.pair(order.get("kind").asText(), order.get("cents").asLong()))
            .groupByKey(Grouped.with(Serdes.String(), Serdes.Long()))
            .windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMinutes(10), GRACE).advanceBy(Duration.ofMinutes(1)))
            .aggregate(() -> new byte[16], (key, cents, sums) -> {
                ByteBuffer old = ByteBuffer.wrap(sums);
                return ByteBuffer.allocate(16).putLong(old.getLong() + 1).putLong(old.getLong() + cents).array();
            }, Materialized.with(Serdes.String(), Serdes.ByteArray()))
            .toStream().map((key, sums) -> KeyValue.pair(key.key() + "@" + key.window().start(), ByteBuffer.wrap(sums).getLong()));
    }

    // Both topics are keyed by the order's id, so nothing is repartitioned.
    static KStream<String, Long> join(StreamsBuilder builder) {
        return events(builder, "join-orders").mapValues(order -> order.get("id").asLong())
            .join(events(builder, "join-payments").mapValues(payment -> payment.get("cents").asLong()), (id, cents) -> 1L,
                JoinWindows.ofTimeDifferenceAndGrace(Duration.ofSeconds(10), GRACE).before(Duration.ZERO),
                StreamJoined.with(Serdes.String(), Serdes.Long(), Serdes.Long()));
    }

    public static void main(String[] words) throws Exception {
        Kafka.broker = words[0];
        String flow = words[1];
        List<String> names = flow.equals("join") ? List.of("orders", "payments") : List.of("orders");
        List<List<String>> lines = new ArrayList<>();
        for (String name : names) lines.add(Files.readAllLines(Path.of(name + ".ndjson")));
        int orders = lines.get(0).size();
        Kafka.topics(flow + "-orders", flow + "-payments", flow + "-result");
        StreamsBuilder builder = new StreamsBuilder();
        (flow.equals("join") ? join(builder) : hop(builder)).to(flow + "-result", Produced.with(Serdes.String(), Serdes.Long()));
        KafkaStreams streams = new KafkaStreams(builder.build(), Kafka.properties("application.id", flow, "processing.guarantee", "exactly_once_v2",
            "commit.interval.ms", "100", "num.stream.threads", "2", "state.dir", words[2], "replication.factor", "1", "auto.offset.reset", "earliest"));
        KafkaConsumer<String, Long> reader = new KafkaConsumer<>(Kafka.properties("group.id", flow + "-reader", "isolation.level", "read_committed",
            "auto.offset.reset", "earliest"), new StringDeserializer(), new LongDeserializer());
        reader.subscribe(List.of(flow + "-result"));
        streams.start();
        while (streams.state() != KafkaStreams.State.RUNNING) Thread.sleep(20);
        reader.poll(Duration.ofSeconds(1));

        long begin = System.nanoTime();
        new Thread(() -> {
            try (KafkaProducer<byte[], byte[]> sender = Kafka.producer("5", "33554432")) {
                for (int n = 0; n < orders; n++)
                    for (int s = 0; s < names.size(); s++)
                        sender.send(new ProducerRecord<>(flow + "-" + names.get(s), Integer.toString(n).getBytes(StandardCharsets.UTF_8),
                            lines.get(s).get(n).getBytes(StandardCharsets.UTF_8)));
            }
        }).start();
        long wanted = flow.equals("join") ? orders : 10L * orders;
        Map<String, Long> rows = new HashMap<>();
        long sum = 0;
        while (sum < wanted) {  // the caller limits the time
            for (ConsumerRecord<String, Long> row : reader.poll(Duration.ofMillis(20))) {
                Long old = rows.put(row.key(), row.value());
                sum += row.value() - (old == null ? 0 : old);
            }
        }
        if (sum != wanted) throw new IllegalStateException("the result counts " + sum + " instead of " + wanted);
        System.out.printf("{\"events_per_s\": %.0f}%n", orders * names.size() / ((System.nanoTime() - begin) / 1e9));
        System.out.flush();
        Runtime.getRuntime().halt(0);  // its state goes with the folder
    }
}
