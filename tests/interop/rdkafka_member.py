"""One member of a group, for groups.py, which describes the arguments and the output."""
import importlib
import select
import sys
from collections.abc import Callable
from typing import Any


def main(name: str, protocol: str, *brokers: str) -> None:
    def say(words: str) -> None:
        print(f"{name} {words}\n", end="", flush=True)

    def saying(what: str) -> Callable[[Any, Any], None]:
        def on_change(_: Any, partitions: Any) -> None:
            for one in partitions:
                say(f"{what} {one.partition}")
        return on_change

    settings: dict[str, Any] = {"bootstrap.servers": ",".join(brokers), "client.id": name, "group.id": "g",
                                "auto.offset.reset": "earliest", "auto.commit.interval.ms": 500}
    if protocol == "consumer":
        settings["group.protocol"] = "consumer"
    else:
        settings["heartbeat.interval.ms"] = 1000
        settings["partition.assignment.strategy"] = "range" if protocol == "eager" else "cooperative-sticky"
    consumer = importlib.import_module("confluent_kafka").Consumer(settings)
    consumer.subscribe(["s"], on_assign=saying("takes"), on_revoke=saying("gives"), on_lost=saying("loses"))
    while not select.select([sys.stdin], [], [], 0)[0]:
        message = consumer.poll(0.2)
        if message is not None and message.error():
            print(name, message.error(), file=sys.stderr)
        elif message is not None:
            say(f"reads {message.partition()} {message.offset()}")
    consumer.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
