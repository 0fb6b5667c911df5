import java.io.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.processor.internals.DefaultKafkaClientSupplier;

/**
 * Kafka Streams counts records with exactly_once_v2. The first instance is paused after it has sent a transaction's
 * offsets, and commits only when a second one has taken over. That one must restore the committed counts as well.
 */
public class Paused {
    static final int RECORDS = 20;

    public static void main(String[] words) throws Exception {
        String address = words[0];
        if (words.length > 1) {
            counter(address, "first", new PausingClients()).start();
            return;
        }
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "isolation.level", "read_committed");
        try (var admin = Admin.create(settings);
             var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new LongDeserializer())) {
            admin.createTopics(List.of(new NewTopic("counted", 1, (short) 1), new NewTopic("counts", 1, (short) 1))).all().get();
            for (int n = 0; n < RECORDS / 2; n++) producer.send(new ProducerRecord<>("counted", "key", "x")).get();
            Process first = new ProcessBuilder("java", "-cp", System.getProperty("java.class.path"), "Paused", address, "first")
                .redirectError(ProcessBuilder.Redirect.INHERIT).start();
            Runtime.getRuntime().addShutdownHook(new Thread(first::destroyForcibly));
            if (!"pausing".equals(first.inputReader().readLine())) throw new AssertionError("the first instance has ended");

            try (KafkaStreams second = counter(address, "second", new DefaultKafkaClientSupplier())) {
                second.start();
                while (!hasTakenOver(admin)) Thread.sleep(200);
                // The pause goes on for long enough that the second instance could restore too little.
                Thread.sleep(8000);
                signal("-CONT", first.pid());
                if (first.waitFor() != 0) throw new AssertionError("the first instance could not commit");
                for (int n = 0; n < RECORDS / 2; n++) producer.send(new ProducerRecord<>("counted", "key", "x")).get();

                consumer.assign(List.of(new TopicPartition("counts", 0)));
                consumer.seekToBeginning(consumer.assignment());
                for (long next = 1; next <= RECORDS;)
                    for (var record : consumer.poll(Duration.ofSeconds(1)))
                        if (record.value() != next++) throw new AssertionError("count " + (next - 1) + " is " + record.value());
            }
        }
        System.out.println("the counts go from 1 to " + RECORDS + " across a pause in a transaction");
    }

    static boolean hasTakenOver(Admin admin) throws Exception {
        var members = admin.describeConsumerGroups(List.of("paused")).all().get().get("paused").members();
        return members.stream().anyMatch(member -> member.clientId().startsWith("second") && !member.assignment().topicPartitions().isEmpty());
    }

    static KafkaStreams counter(String address, String name, KafkaClientSupplier clients) {
        var plan = new StreamsBuilder();
        plan.stream("counted", Consumed.with(Serdes.String(), Serdes.String())).groupByKey().count().toStream()
            .to("counts", Produced.with(Serdes.String(), Serdes.Long()));
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "application.id", "paused", "client.id", name,
            "state.dir", "state-" + name, "processing.guarantee", "exactly_once_v2", "statestore.cache.max.bytes", 0,
            "session.timeout.ms", 6000, "heartbeat.interval.ms", 1000, "transaction.timeout.ms", 240_000);
        return new KafkaStreams(plan.build(), new StreamsConfig(settings), clients);
    }

    static void signal(String name, long process) {
        try {
            new ProcessBuilder("bash", "-c", "kill " + name + " " + process).start().waitFor();
        } catch (IOException | InterruptedException failure) {
            throw new IllegalStateException(failure);
        }
    }

    /** Its producer stops the whole process before its first commit, and ends it afterwards. */
    static class PausingClients extends DefaultKafkaClientSupplier {
        @Override
        public Producer<byte[], byte[]> getProducer(Map<String, Object> settings) {
            return new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer()) {
                @Override
                public void commitTransaction() {
                    flush();
                    System.out.println("pausing");
                    signal("-STOP", ProcessHandle.current().pid());
                    super.commitTransaction();
                    Runtime.getRuntime().halt(0);
                }
            };
        }
    }
}
