// One member of a group, for groups.py, which describes the arguments and the output.
import java.io.IOException;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

public class Member implements ConsumerRebalanceListener {
    private final String name;

    private Member(String name) {
        this.name = name;
    }

    // One write for each line, because all members share the file.
    private void say(String words) {
        System.out.print(name + " " + words + "\n");
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        partitions.forEach(one -> say("takes " + one.partition()));
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        partitions.forEach(one -> say("gives " + one.partition()));
    }

    @Override
    public void onPartitionsLost(Collection<TopicPartition> partitions) {
        partitions.forEach(one -> say("loses " + one.partition()));
    }

    public static void main(String[] args) {
        Member member = new Member(args[0]);
        Map<String, Object> settings = new HashMap<>(Map.of(
            "bootstrap.servers", String.join(",", Arrays.copyOfRange(args, 2, args.length)),
            "client.id", member.name, "group.id", "g", "auto.offset.reset", "earliest", "auto.commit.interval.ms", 500,
            "group.protocol", args[1].equals("consumer") ? "consumer" : "classic"));
        if (!args[1].equals("consumer")) settings.put("heartbeat.interval.ms", 1000);
        if (args[1].equals("cooperative")) {
            settings.put("partition.assignment.strategy", CooperativeStickyAssignor.class.getName());
        }
        Thread input = new Thread(() -> {
            try {
                System.in.readAllBytes();
            } catch (IOException error) {
                error.printStackTrace();
            }
        });
        input.setDaemon(true);
        input.start();
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of("s"), member);
            while (input.isAlive()) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    member.say("reads " + record.partition() + " " + record.offset());
                }
            }
        }
    }
}
