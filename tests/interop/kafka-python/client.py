"""kafka-python creates a topic, produces, and consumes as a group that then resumes."""
import sys

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer

address = sys.argv[1]
KafkaAdminClient(bootstrap_servers=address).create_topics({"py": {"num_partitions": 3, "replication_factor": 1}})
producer = KafkaProducer(bootstrap_servers=address, compression_type="gzip")
for turn in range(2):
    sent = [f"{turn}-{n}".encode() for n in range(100)]
    for value in sent:
        producer.send("py", value, key=value)
    producer.flush()
    consumer = KafkaConsumer("py", bootstrap_servers=address, group_id="py", auto_offset_reset="earliest",
                             consumer_timeout_ms=60_000)
    assert sorted(next(consumer).value for _ in sent) == sorted(sent)
    consumer.commit()
    consumer.close()
