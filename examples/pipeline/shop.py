"""The shop: sends clicks over HTTP and orders as Avro over Kafka's protocol, every tenth one twice.

usage: shop.py SCHEMA.avsc [--checkout-fails] < CUSTOMERS.csv

It appends what it has sent to orders.csv and clicks.csv. Those are the books that the pipeline must agree with.
"""
# mypy: disable-error-code=import
import csv
import json
import os
import random
import sys
import time
import urllib.request
import uuid
from pathlib import Path

from confluent_kafka import Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

NODES = os.environ["WEIR_SERVER"].split(",")
ORDERS = 500


def post(stream: str, events: list[dict[str, object]]) -> None:
    """Tries one node after the other. The stream's DEDUP KEY makes it safe to send again."""
    for node in NODES * 20:
        try:
            urllib.request.urlopen(f"{node}/v1/streams/{stream}/events", json.dumps(events).encode(), 10).close()
            return
        except OSError:
            time.sleep(0.05)
    sys.exit("error: no node accepts clicks")


def main() -> None:
    customers = [(int(number), country) for number, country in csv.reader(sys.stdin)]
    schema = Path(sys.argv[1]).read_text()
    registry = SchemaRegistryClient({"url": ",".join(f"{node}/registry" for node in NODES)})
    avro = AvroSerializer(registry, schema)
    producer = Producer({"bootstrap.servers": os.environ["BROKERS"], "enable.idempotence": True, "log_level": 2})

    with open("orders.csv", "a") as orders_book, open("clicks.csv", "a") as clicks_book:
        for number in range(ORDERS):
            customer, country = random.choice(customers)
            visit = {"customer_id": customer, "ts": int(time.time() * 1000)}
            fails = "--checkout-fails" in sys.argv and number % 20 == 0
            statuses = {"/": 200, "/cart": 200, "/checkout": 503 if fails else 200}
            clicks = [{"id": str(uuid.uuid4()), "page": page, "status": statuses[page], **visit} for page in statuses]
            coupon = "WELCOME" if "coupon" in schema and number % 5 == 0 else None
            order = {"id": str(uuid.uuid4()), "cents": random.randrange(500, 20_000), "coupon": coupon, **visit}
            for _ in range(2 if number % 10 == 0 else 1):
                post("clicks", clicks)
                producer.produce("orders", avro(order, SerializationContext("orders", MessageField.VALUE)))
            print(country, 1, order["cents"], sep=",", file=orders_book)
            print(country, len(clicks), int(fails), sep=",", file=clicks_book)
            time.sleep(0.01)
    if producer.flush(60) > 0:
        sys.exit("error: no node accepts orders")


if __name__ == "__main__":
    main()
