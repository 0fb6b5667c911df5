// KafkaJS reads across the gaps that compaction and DELETE leave in batches of about 1 MB.
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import kafkajs from "kafkajs";

const [url, address] = process.argv.slice(2);
const kafka = new kafkajs.Kafka({ brokers: [address], logLevel: kafkajs.logLevel.ERROR });
const producer = kafka.producer();
const range = (from, to) => Array.from({ length: to - from }, (_, n) => from + n);

async function sql(statement) {
  const answer = await fetch(`${url}/v1/sql`, { method: "POST", body: statement });
  assert.equal(answer.status, 200, statement);
  return (await answer.json()).rows;
}

async function send(keys) {
  for (let first = 0; first < keys.length; first += 5000) {
    const messages = keys.slice(first, first + 5000).map((key) => ({ key: String(key), value: "x".repeat(180) }));
    await producer.send({ topic: "js_gaps", messages });
  }
}

// `whenCaughtUp` runs once the consumer has the offsets that are there now. It must send one more record.
async function readsWhatIsLeft(groupId, count, whenCaughtUp) {
  while ((await sql("SELECT count(*) FROM js_gaps"))[0][0] !== count) await setTimeout(200);
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 200 });
  const read = [];
  await consumer.connect();
  await consumer.subscribe({ topic: "js_gaps", fromBeginning: true });
  await consumer.run({ eachBatch: async ({ batch }) => void read.push(...batch.messages.map(({ offset }) => Number(offset))) });
  while (read.length < count) await setTimeout(100);
  await whenCaughtUp();
  while (read.length <= count) await setTimeout(100);
  await consumer.disconnect();
  const [[left, sum]] = await sql("SELECT count(*), sum(_offset) FROM js_gaps");
  assert.deepEqual([read.length, read.reduce((a, b) => a + b)], [left, sum]);
}

await sql("CREATE STREAM js_gaps (key TEXT FROM KEY) PARTITIONS 1 ON ERROR KEEP WITH ('cleanup.policy' = 'compact', 'min.cleanable.dirty.ratio' = '1')");
await producer.connect();
await send(range(0, 20_000));
await send(range(4000, 16_000));
await sql("ALTER STREAM js_gaps COMPACT");
await readsWhatIsLeft("js_compacted", 20_000, () => send([20_000]));
await sql("DELETE FROM js_gaps WHERE _offset BETWEEN 19900 AND 24999 OR _offset >= 31000");
await readsWhatIsLeft("js_deleted", 13_900, () => send([20_001]));
await producer.disconnect();
