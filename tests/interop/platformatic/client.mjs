import assert from "node:assert/strict";
import { Admin, Consumer, Producer, stringDeserializers, stringSerializers } from "@platformatic/kafka";

const common = { clientId: "test", bootstrapBrokers: [process.argv[2]] }, topic = "platformatic";
const admin = new Admin(common);
await admin.createTopics({ topics: [topic], partitions: 3, replicas: 1 });
const values = ["a", "b", "c", "d", "e", "f"];
const producer = new Producer({ ...common, serializers: stringSerializers });
await producer.send({ messages: values.map((value) => ({ topic, key: value, value })) });
const consumer = new Consumer({ ...common, groupId: topic, deserializers: stringDeserializers });
const read = [];
for await (const message of await consumer.consume({ topics: [topic], mode: "earliest", maxWaitTime: 200 }))
  if (read.push(message.value) === values.length) break;
assert.deepEqual(read.sort(), values);
await Promise.all([admin.close(), producer.close(), consumer.close(true)]);
console.log("a group has read all partitions");
