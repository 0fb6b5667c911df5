import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.serialization.*;

/** A producer goes on after its transaction has timed out, and one that hangs does not hide later records. */
public class Transactions {
    static String address;
    static Admin admin;

    public static void main(String[] words) throws Exception {
        address = words[0];
        try (var created = Admin.create(Map.of("bootstrap.servers", address))) {
            admin = created;
            goesOnAfterTimeout("sends-again", "sends-again");
            goesOnAfterTimeout("sends-elsewhere", "sends-again");
            goesOnAfterTimeout("only-aborts", null);
            newGroupStartsBesideOpenTransaction();
        }
        System.out.println("transactions hold");
    }

    static KafkaProducer<String, String> producer(Map<String, Object> more) {
        Map<String, Object> settings = new HashMap<>(more);
        settings.put("bootstrap.servers", address);
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    static KafkaConsumer<String, String> consumer(String topic, String start) {
        var consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", address, "group.id", topic, "auto.offset.reset", start),
                                           new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        return consumer;
    }

    static List<String> read(KafkaConsumer<String, String> consumer, int count) {
        List<String> values = new ArrayList<>();
        while (values.size() < count) consumer.poll(Duration.ofSeconds(1)).forEach(record -> values.add(record.value()));
        return values;
    }

    /** The topic's name is also the transactional id. `lateTopic` gets a record after the timeout. */
    static void goesOnAfterTimeout(String topic, String lateTopic) throws Exception {
        admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1))).all().get();
        try (var producer = producer(Map.of("transactional.id", topic, "transaction.timeout.ms", 4000))) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(topic, "timed out")).get();
            while (admin.describeTransactions(List.of(topic)).description(topic).get().state() != TransactionState.COMPLETE_ABORT)
                Thread.sleep(200);
            if (lateTopic != null) {
                try {
                    producer.send(new ProducerRecord<>(lateTopic, "too late"));
                    producer.commitTransaction();
                    throw new AssertionError("it was committed");
                } catch (ProducerFencedException | OutOfOrderSequenceException fatal) {
                    throw fatal;
                } catch (KafkaException abortable) {
                    System.err.println(topic + ": " + abortable);
                }
            }
            producer.abortTransaction();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(topic, "committed"));
            producer.commitTransaction();
        }
        try (var consumer = consumer(topic, "earliest")) {
            List<String> values = read(consumer, 1);
            if (!values.equals(List.of("committed"))) throw new AssertionError(values);
        }
    }

    static void newGroupStartsBesideOpenTransaction() throws Exception {
        var partition = new TopicPartition("beside", 0);
        admin.createTopics(List.of(new NewTopic("beside", 1, (short) 1))).all().get();
        try (var hanging = producer(Map.of("transactional.id", "hanging", "transaction.timeout.ms", 600_000));
             var other = producer(Map.of());
             var copier = new KafkaConsumer<>(Map.of("bootstrap.servers", address, "group.id", "copier"),
                                              new StringDeserializer(), new StringDeserializer())) {
            hanging.initTransactions();
            hanging.beginTransaction();
            hanging.send(new ProducerRecord<>("beside", "open")).get();
            hanging.sendOffsetsToTransaction(Map.of(partition, new OffsetAndMetadata(0)), copier.groupMetadata());
            long end = admin.listOffsets(Map.of(partition, OffsetSpec.latest())).partitionResult(partition).get().offset();
            if (end != 0) throw new AssertionError("the end is " + end);
            try (var consumer = consumer("beside", "latest")) {
                while (consumer.assignment().isEmpty()) consumer.poll(Duration.ofMillis(100));
                consumer.position(partition);
                List<String> sent = new ArrayList<>();
                for (int n = 0; n < 24; n++) sent.add("later " + n);
                for (String value : sent) other.send(new ProducerRecord<>("beside", value));
                List<String> values = read(consumer, sent.size());
                if (!values.equals(sent)) throw new AssertionError(values);
            }
            hanging.abortTransaction();
        }
    }
}
