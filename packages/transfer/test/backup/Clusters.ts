/** The source and the target of a test file about backups. Importing this file starts them before its tests. */

import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { startCluster } from "@chronik-effect/testkit/index.ts"
import { Effect, type Scope } from "effect"
import { afterAll, afterEach, beforeAll, expect, onTestFinished, vi } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { lastStableOffset, listOffset } from "../../../../test/support/Offsets.ts"
import { makeProducer } from "../../../../test/support/Producer.ts"
import { readPartition } from "../../../../test/support/ReadRecords.ts"
import { TerminalProgress } from "../../../cli/src/render/TerminalProgress.ts"

vi.setConfig({ testTimeout: 60_000, hookTimeout: 60_000 })

export const folder = mkdtempSync(join(tmpdir(), "chronik-backup-"))
export let source: EmbeddedBroker
export let target: EmbeddedBroker

beforeAll(async () => {
  const config = { "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1 }
  source = await startEmbedded({ config })
  target = await startEmbedded({ config: { ...config, "log.retention.bytes": 123_456_789 } })
})
afterEach(() => void vi.restoreAllMocks())
afterAll(async () => {
  await Promise.all([source.close(), target.close()])
  rmSync(folder, { recursive: true, force: true })
})

export const on = <A, E>(
  { bootstrap }: Pick<EmbeddedBroker, "bootstrap">,
  call: (client: KafkaClient) => Effect.Effect<A, E, Scope.Scope>
): Promise<A> => Effect.runPromise(Effect.scoped(Effect.flatMap(makeKafkaClient({ bootstrap }), call)))

export const create = (broker: EmbeddedBroker, name: string, configs: Record<string, string> = {}, partitions = 1) =>
  on(broker, (client) => Admin.createTopic(client, { name, partitions, configs: new Map(Object.entries(configs)) }))

export const write = (
  broker: Pick<EmbeddedBroker, "bootstrap">,
  topic: string,
  records: ReadonlyArray<RecordInput>,
  partition = 0,
  codec: Codec = Codec.NONE
) =>
  on(broker, (client) =>
    Effect.flatMap(makeProducer(client, { codec }), (producer) => producer.send(topic, partition, records))
  )

export const record = (value: string | Uint8Array, timestamp = Date.now()) => ({
  key: Buffer.from("k"),
  value: Buffer.from(value),
  timestamp
})

/** The committed records of a partition without their offsets, in a form that is quick to compare. */
export const contentOf = (broker: Pick<EmbeddedBroker, "bootstrap">, topic: string, partition = 0) =>
  on(broker, (client) =>
    Effect.gen(function* () {
      const start = yield* listOffset(client, topic, partition, Admin.EARLIEST)
      const records = yield* readPartition(
        client,
        topic,
        partition,
        start,
        yield* lastStableOffset(client, topic, partition)
      )
      const text = (bytes: Uint8Array | null) => (bytes === null ? null : Buffer.from(bytes).toString("latin1"))
      return records.map(({ timestamp, key, value, headers }) => ({
        timestamp,
        key: text(key),
        value: text(value),
        headers
      }))
    })
  )

export const configsOf = async (broker: Pick<EmbeddedBroker, "bootstrap">, topic: string) => {
  const configs = await on(broker, (client) => Admin.topicConfigs(client, topic))
  return Object.fromEntries(configs.filter(({ source }) => source === 1).map(({ name, value }) => [name, value]))
}

export const topicsOf = async (broker: EmbeddedBroker) => (await on(broker, Admin.listTopics)).map(({ name }) => name)

/** Each topic is backed up into a directory of its name. */
export const backup = (topic: string, ...flags: ReadonlyArray<string>) =>
  commandLine("backup", join(folder, topic), "--topic", topic, ...flags, "-b", source.bootstrap)
export const restore = (name: string, ...flags: ReadonlyArray<string>) =>
  commandLine("restore", join(folder, name), ...flags, "-b", target.bootstrap)

export const backedUp = async (topic: string, records: ReadonlyArray<RecordInput> = [record("a"), record("b")]) => {
  await create(source, topic)
  for (const one of records) await write(source, topic, [one])
  expect(await backup(topic)).toMatchObject({ code: 0 })
}

/** Ends the next command after its first piece of work in the phase. */
export const interruptIn = (phase: string): void => {
  const start = vi.spyOn(TerminalProgress.prototype, "start")
  const advance = vi.spyOn(TerminalProgress.prototype, "advance").mockImplementation((units) => {
    if (units === 0 || start.mock.lastCall?.[0] !== phase) return
    advance.mockRestore()
    throw new CliFailure("Interrupted.", 130)
  })
}

/** A cluster that cannot import, like Apache Kafka: its only user lacks "alter" on the cluster. */
export const startRestricted = async (config: Record<string, string | number> = {}) => {
  const acls = { "authorizer.class.name": "standard", "allow.everyone.if.no.acl.found": "true" }
  const cluster = await startCluster({ nodes: 1, config: { ...acls, ...config } })
  onTestFinished(() => cluster.close())
  const added = await commandLine(
    "acl",
    "add",
    "ANONYMOUS",
    "describe,describe-configs",
    "--cluster",
    "--yes",
    "-b",
    cluster.bootstrap
  )
  expect(added.code).toBe(0)
  return cluster
}

export const large = (count: number) => Array.from({ length: count }, (_, i) => record(Buffer.alloc(600_000, i)))
