/** Writes `oldFormats.json`: logs of Kafka 2.8 in all message formats and codecs, and what its Java consumer reads. */

import { execFileSync } from "node:child_process"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { delimiter, join } from "node:path"
import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { fetchOnce } from "@chronik-effect/client/consume/Fetch.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import { distribution, kafkaJars } from "../../../../test/kafka/Jars.ts"
import { freeNodePorts, LIGHT_JVM, launchKafka } from "../../../../test/kafka/Launcher.ts"
import { atLeader } from "../../../../test/support/OnePartition.ts"
import { makeProducer } from "../../../../test/support/Producer.ts"

const STAGES = [
  ["0.9.0", "CreateTime"],
  ["2.8", "CreateTime"],
  ["0.10.2", "CreateTime"],
  ["0.10.2", "LogAppendTime"]
] as const

const [version, nodes] = ["2.8.2" as const, await freeNodePorts(1)]
const bootstrap = `127.0.0.1:${nodes[0]!.client}`
const directory = mkdtempSync(join(tmpdir(), "chronik-formats-"))
const settings = { "log.cleaner.backoff.ms": "200", "log.cleaner.min.cleanable.ratio": "0", "log.retention.ms": "-1" }
const kafka = await launchKafka({ directory, nodes, version, settings, jvm: LIGHT_JVM })
const classPath = (await kafkaJars(distribution(version))).join(delimiter)

function consume(topic: string, count: number): ReadonlyArray<string> {
  const printed = ["timestamp", "offset", "key"].flatMap((name) => ["--property", `print.${name}=true`])
  const from = `--bootstrap-server ${bootstrap} --topic ${topic} --partition 0 --offset 0 --max-messages ${count}`
  const args = ["-cp", classPath, "kafka.tools.ConsoleConsumer", ...from.split(" "), ...printed]
  return execFileSync("java", args, { encoding: "utf8", stdio: "pipe" }).slice(0, -1).split("\n")
}

/** With `isCompacted`, compaction removes the first, the middle and the last record of each batch. */
const record = Effect.fnUntraced(function* (client: KafkaClient, topic: string, isCompacted: boolean) {
  const set = (configs: Record<string, string>) => {
    const changes = Object.entries(configs).map(([name, value]) => ({ _tag: "Set" as const, name, value }))
    return Effect.andThen(alterConfigs(client, { kind: "topic", name: topic }, changes), Effect.sleep(3_000))
  }
  yield* createTopic(client, { name: topic, partitions: 1 })
  const producer = yield* makeProducer(client)
  const bytesOf = (text: string | null) => (text === null ? null : Buffer.from(text))
  let count = 0
  for (const [format, type] of STAGES) {
    yield* set({ "message.format.version": format, "message.timestamp.type": type })
    for (const codec of [Codec.NONE, Codec.GZIP, Codec.SNAPPY, Codec.LZ4]) {
      const [first, second] = [`k${count++}`, `k${count++}`]
      const keys = isCompacted ? ["old", first, "old", second, "old"] : [null, first]
      const values = isCompacted ? ["", first, "", "", ""] : [second, null]
      const records = keys.map((key, i) => ({
        key: bytesOf(key),
        value: bytesOf(values[i]!),
        timestamp: Date.now() - i
      }))
      yield* (yield* makeProducer(client, { codec })).send(topic, 0, records)
    }
  }
  if (isCompacted) {
    yield* producer.send(topic, 0, [{ key: bytesOf("old"), value: bytesOf("last") }])
    yield* set({ "segment.ms": "1" })
    // This record starts a second segment, which the fetch does not reach.
    yield* producer.send(topic, 0, [{ key: bytesOf("next") }])
    yield* set({ "cleanup.policy": "compact" })
    count++
  }
  const from = { topic, topicId: "", partition: 0, offset: 0, maxBytes: 1e6, minBytes: 1, maxWaitMs: 0 }
  const { records } = yield* atLeader(client, topic, 0, (connection) => fetchOnce(connection, from))
  return { topic, fetched: Buffer.from(records).toString("base64"), consumed: consume(topic, count) }
})

const logs = await makeKafkaClient({ bootstrap }).pipe(
  Effect.flatMap((client) => Effect.all([record(client, "whole", false), record(client, "compacted", true)])),
  Effect.scoped,
  Effect.runPromise
)
writeFileSync(join(import.meta.dirname, "oldFormats.json"), `${JSON.stringify(logs, null, 2)}\n`)
await kafka.stop()
rmSync(directory, { recursive: true })
