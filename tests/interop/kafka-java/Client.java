import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

/** The Java client creates a topic, produces idempotently, and consumes as a group that then resumes. */
public class Client {
    public static void main(String[] words) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", words[0], "group.id", "java", "auto.offset.reset", "earliest");
        try (var admin = Admin.create(settings);
             var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            admin.createTopics(List.of(new NewTopic("java", 3, (short) 3))).all().get();
            for (int turn = 0; turn < 2; turn++) {
                Set<String> missing = new HashSet<>();
                for (int n = 0; n < 100; n++) missing.add(turn + "-" + n);
                for (String value : missing) producer.send(new ProducerRecord<>("java", value, value));
                try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
                    consumer.subscribe(List.of("java"));
                    while (!missing.isEmpty())
                        for (var read : consumer.poll(Duration.ofSeconds(1)))
                            if (!missing.remove(read.value())) throw new AssertionError("unexpected: " + read.value());
                    consumer.commitSync();
                }
            }
            admin.deleteConsumerGroups(List.of("java")).all().get();
        }
        System.out.println("200 records produced and consumed once");
    }
}
