/**
 * Builds the topic that every tested client must read: one partition that was compacted, restored and compacted again.
 *
 * Its log has runs of empty batches, batches that have lost their last records, the markers of a restore, and an aborted
 * transaction. Only the values of aborted records start with "aborted". The topic is ready sooner with `PROMPT_CLEANER`.
 */
import { deepEqual } from "node:assert/strict"
import { randomUUID } from "node:crypto"
import { mkdtempDisposableSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import kafkajs, { type Kafka, type Message } from "kafkajs"
import { BrokerProcess, freePort } from "./BrokerProcess.ts"
import { type Ended, expectSuccess } from "./CommandProcess.ts"
import { untilSuccess } from "./Until.ts"

export const GAPPED_CASE = "reads a compacted and restored topic with aborted transactions"
export const PROMPT_CLEANER = { "log.cleaner.backoff.ms": "200" } as const

export interface GappedTopic {
  readonly topic: string
  /** The committed values, in order. The last one is the last record of the log. */
  readonly values: ReadonlyArray<string>
}

const COMPACTED = { "cleanup.policy": "compact", "max.compaction.lag.ms": "1", "min.cleanable.dirty.ratio": "0" }

/** Each record is a second newer than the records and markers before it, so each batch closes a segment. */
let timeMs = 0

/** Writes each batch with a new producer, because compaction keeps a producer's last batch even if it is empty. */
class Writer {
  readonly #kafka: Kafka

  constructor(bootstrap: string) {
    this.#kafka = new kafkajs.Kafka({ brokers: bootstrap.split(","), logLevel: kafkajs.logLevel.NOTHING })
  }

  /** A value's key is its first word. */
  async write(topic: string, values: ReadonlyArray<string>, end?: "commit" | "abort"): Promise<void> {
    const messages = values.map((value): Message => {
      timeMs = Math.max(timeMs, Date.now()) + 1_000
      return { key: value.split(" ")[0]!, value, partition: 0, timestamp: String(timeMs) }
    })
    const producer = this.#kafka.producer({
      idempotent: true,
      createPartitioner: kafkajs.Partitioners.DefaultPartitioner,
      ...(end && { transactionalId: randomUUID() })
    })
    await producer.connect()
    const transaction = end && (await producer.transaction())
    await (transaction ?? producer).send({ topic, messages })
    await transaction?.[end!]()
    await producer.disconnect()
  }

  /** Returns the values that compaction leaves. */
  async writeRound(topic: string, round: number): Promise<ReadonlyArray<string>> {
    const [lamp, kept] = [
      `lamp${round}`,
      [`book${round}`, `desk${round}`, `lamp${round} new`, `chair${round}`]
    ] as const
    await this.write(topic, [`${lamp} old`])
    await this.write(topic, [kept[0], `${lamp} old`])
    for (let i = 0; i < 3; i++) await this.write(topic, [`${lamp} old`])
    await this.write(topic, ["aborted"], "abort")
    await this.write(topic, [kept[1]], "commit")
    await this.write(topic, [kept[2]])
    await this.write(topic, [kept[3]])
    return kept
  }
}

const command = (bootstrap: string, ...words: ReadonlyArray<string>): Promise<Ended> =>
  expectSuccess([...words, "-b", bootstrap])

const untilCompacted = (bootstrap: string, topic: string, values: ReadonlyArray<string>): Promise<void> =>
  untilSuccess(async () => {
    const { stdout } = await command(bootstrap, "consume", topic)
    deepEqual(stdout.trim().split("\n"), values)
  }, 200)

/** Fills an archive from a node of its own. Unlike a one-time backup, an archive keeps the offsets, and so the gaps. */
async function archiveFirstRound(archive: string, topic: string): Promise<ReadonlyArray<string>> {
  const adminPort = await freePort()
  const settings = Object.entries(PROMPT_CLEANER).flatMap(([name, value]) => ["--set", `${name}=${value}`])
  const node = await BrokerProcess.make({ args: ["--archive", archive, "--admin-port", `${adminPort}`, ...settings] })
  try {
    await node.start()
    const configs = Object.entries(COMPACTED).flatMap(([name, value]) => ["--config", `${name}=${value}`])
    await command(node.bootstrap, "topic", "create", topic, "--partitions", "1", ...configs)
    const values = await new Writer(node.bootstrap).writeRound(topic, 1)
    await untilCompacted(node.bootstrap, topic, values)
    await expectSuccess(["archive", "sync", "--admin", `127.0.0.1:${adminPort}`])
    return values
  } finally {
    await node.dispose()
  }
}

export async function buildGappedTopic(bootstrap: string): Promise<GappedTopic> {
  const topic = `gapped-${randomUUID()}`
  using archive = mkdtempDisposableSync(join(tmpdir(), "chronik-gapped-"))
  const restored = await archiveFirstRound(archive.path, topic)
  await command(bootstrap, "restore", archive.path, "--topic", topic)
  const writer = new Writer(bootstrap)
  const compacted = [...restored, ...(await writer.writeRound(topic, 2))]
  await untilCompacted(bootstrap, topic, compacted)
  // Compaction would remove the aborted records.
  await command(bootstrap, "config", "alter", "topic", topic, "--set", "cleanup.policy=delete", "--yes")
  await writer.write(topic, ["aborted 1", "aborted 2"], "abort")
  await writer.write(topic, ["last"])
  return { topic, values: [...compacted, "last"] }
}
