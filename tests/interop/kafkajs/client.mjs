// KafkaJS creates a topic, produces, and consumes as a group.
import assert from "node:assert/strict";
import kafkajs from "kafkajs";

const kafka = new kafkajs.Kafka({ brokers: [process.argv[2]], logLevel: kafkajs.logLevel.ERROR });
const [admin, producer, consumer] = [kafka.admin(), kafka.producer({ idempotent: true }), kafka.consumer({ groupId: "js" })];
await Promise.all([admin, producer, consumer].map((client) => client.connect()));
await admin.createTopics({ topics: [{ topic: "js", numPartitions: 3 }] });
const sent = Array.from({ length: 100 }, (_, n) => String(n));
await producer.send({ topic: "js", compression: kafkajs.CompressionTypes.GZIP, messages: sent.map((value) => ({ key: value, value })) });

const read = [];
await consumer.subscribe({ topic: "js", fromBeginning: true });
await new Promise((resolve) => {
  void consumer.run({ eachMessage: async ({ message }) => read.push(String(message.value)) === sent.length && resolve() });
});
await consumer.disconnect();
assert.deepEqual(read.sort(), sent.sort());
const [{ partitions }] = await admin.fetchOffsets({ groupId: "js", topics: ["js"] });
assert.equal(partitions.reduce((sum, { offset }) => sum + Number(offset), 0), sent.length);
await Promise.all([admin.disconnect(), producer.disconnect()]);
console.log(`${read.length} records produced, consumed and committed`);
