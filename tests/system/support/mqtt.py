"""A real Mosquitto, and publishers for it."""
import json
import os
import subprocess

from support.harness import PATIENCE
from support.manual import block_with
from support.neighbours import program
from support.targets import Program


class Mosquitto(Program):
    """It has a large queue and keeps its sessions through stop() and start(). `lines` replace those settings.

    The user in `url` has the rights that the manual gives to a source. Anonymous clients and `device` may publish.
    """

    def __init__(self, *lines):
        self.program = program("mosquitto", "mosquitto")
        super().__init__()
        self.address = f"127.0.0.1:{self.port}"
        self.url = "mqtt://weir@" + self.address
        self.login = []  # options of mosquitto_pub
        usual = ["allow_anonymous true", "persistence true", "max_queued_messages 1000000", "sys_interval 1",
                 "user root", f"log_dest file {self.folder}/log", f"acl_file {self.folder}/acl"]
        with open(os.path.join(self.folder, "acl"), "w") as file:
            file.write("topic readwrite #\ntopic read $SYS/#\nuser device\ntopic write #\n"
                       + block_with("sources.md", "topic read").replace("sensors/#", "#"))
        said = {line.split()[0]: line for line in [*usual, *lines]}
        with open(os.path.join(self.folder, "mosquitto.conf"), "w") as file:
            file.write("\n".join([f"listener {self.port} 127.0.0.1", *said.values(), ""]))
        self.start()

    def command(self):
        return [self.program, "-c", "mosquitto.conf"]

    def stop(self):
        self.process.terminate()
        self.process.wait(PATIENCE)

    def log(self):
        with open(os.path.join(self.folder, "log")) as file:
            return file.read()

    def publish(self, topic, payload, *words, qos=1):
        """`payload` is bytes, or a list of lines with one message each."""
        how = "-l" if isinstance(payload, list) else "-s" if payload else "-n"
        subprocess.run([program("mosquitto_pub", "mosquitto-clients"), "-h", "127.0.0.1", "-p", str(self.port),
                        "-t", topic, "-q", str(qos), how, *self.login, *words], check=True, timeout=PATIENCE,
                       input="".join(line + "\n" for line in payload).encode() if how == "-l" else payload)

    def publish_numbers(self, topic, numbers):
        self.publish(topic, [json.dumps({"n": n}) for n in numbers])
