"""Changes a setting of a topic through the Kafka port."""
from support import kafka_port as kafka
from support.kafka_port import pack

TOPIC, SET, REMOVE, DYNAMIC = 2, 0, 1, 1


def alter_config(wire, topic, name, value):
    change = pack("SbS", name, REMOVE if value is None else SET, value)
    body = pack("Ab", [pack("bSA", TOPIC, topic, [change])], False)
    return wire.ask(kafka.ALTER_CONFIGS, 0, body, "i[hSbS]")[1][0][0]
