/**
 * The guarantees of three real nodes as they start, accept records, crash and restart.
 *
 * `test/simulation/server/latency.test.ts` checks their latency in virtual time; `npm run bench -- failover` measures it.
 */
import { listTopics, topicConfigs } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Acks } from "@chronik-effect/client/produce/Produce.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { ask, balanced, makeTopic, statusOf, untilHealthy } from "../durability/cluster/Cluster.ts"
import { compareDisks } from "../durability/cluster/Disks.ts"
import { clusterFailover } from "../durability/clusterFailover.ts"
import { NODES, Nodes } from "../support/cluster/Nodes.ts"
import { makeProducer } from "../support/Producer.ts"
import { readPartition } from "../support/readPartition.ts"

const PATIENCE_MS = 120_000

let nodes: Nodes

beforeAll(async () => {
  nodes = await Nodes.make({ links: false })
  await nodes.start()
}, PATIENCE_MS)
afterAll(() => nodes.dispose(), PATIENCE_MS)

/** Returns the metadata of all topics: ids, replicas and configs. */
const topicsOf = (bootstrap: string) =>
  ask(bootstrap, (client) =>
    Effect.gen(function* () {
      const topics = yield* listTopics(client)
      return yield* Effect.forEach(topics, ({ name, topicId, partitions }) =>
        Effect.map(topicConfigs(client, name!), (configs) => ({
          name,
          topicId,
          replicas: partitions.map(({ replicaNodes }) => replicaNodes),
          configs
        }))
      )
    })
  )

/** Sends `count` records, `batch` at a time, to each of the partitions. */
const fill = (topic: string, count: number, batch: number): Promise<void> =>
  Effect.runPromise(
    Effect.scoped(
      Effect.gen(function* () {
        const client = yield* makeKafkaClient({ bootstrap: nodes.bootstrap, timeoutMs: PATIENCE_MS })
        const producer = yield* makeProducer(client, { idempotent: true })
        const encoder = new TextEncoder()
        for (let i = 0; i < count; i += batch * NODES) {
          yield* Effect.forEach(
            Array.from({ length: NODES }, (_, partition) => partition),
            (partition) => {
              const size = Math.min(batch, Math.ceil((count - i - partition) / NODES))
              const records = Array.from({ length: size }, (_, n) => ({
                value: encoder.encode(String(i + n * NODES + partition))
              }))
              return producer.send(topic, partition, records)
            },
            { concurrency: NODES }
          )
        }
      })
    )
  )

describe("three nodes", { timeout: PATIENCE_MS }, () => {
  it("agree on one controller and know each other", async () => {
    const { clusterId } = await untilHealthy(nodes.bootstrap, PATIENCE_MS)
    const views = await Promise.all(nodes.bootstraps.map((bootstrap) => statusOf(bootstrap)))
    expect(new Set(views.map(({ controller }) => controller)).size).toBe(1)
    for (const view of views) {
      expect(view.clusterId).toBe(clusterId)
      expect(view.nodes.map(({ node, alive }) => ({ node, alive }))).toEqual(
        [1, 2, 3].map((node) => ({ node, alive: true }))
      )
    }
  })

  it("store records sent with acks=0, acks=1 and acks=all", async () => {
    await makeTopic(nodes, "levels", 1)
    const levels: ReadonlyArray<Acks> = [0, 1, -1]
    await Effect.runPromise(
      Effect.scoped(
        Effect.gen(function* () {
          const client = yield* makeKafkaClient({ bootstrap: nodes.bootstrap, timeoutMs: PATIENCE_MS })
          const producers = yield* Effect.forEach(levels, (acks) => makeProducer(client, { acks }))
          for (const [i, producer] of producers.entries()) {
            yield* producer.send("levels", 0, [{ value: Buffer.from(String(levels[i])) }])
          }
        })
      )
    )
    const stored = async () => (await readPartition(nodes.bootstrap, "levels", 0)).toSorted()
    await expect.poll(stored).toEqual(["-1", "0", "1"])
  })

  const counts = [1_000, 1_000_000]
  it.each(counts)("hold each of %i records once, read back from each leader", async (count) => {
    const topic = `records-${count}`
    await makeTopic(nodes, topic, NODES)
    await balanced(nodes.bootstrap, PATIENCE_MS)
    await fill(topic, count, 5_000)
    // A node that stalled under this load has lost its leaderships.
    const { partitions } = await balanced(nodes.bootstrap, PATIENCE_MS)
    const leaders = partitions.filter((one) => one.topic === topic).map(({ leader }) => leader)
    expect(new Set(leaders).size).toBe(NODES)
    for (let partition = 0; partition < NODES; partition++) {
      const values = await readPartition(nodes.bootstrap, topic, partition)
      expect(values).toHaveLength(Math.ceil((count - partition) / NODES))
      expect(values.findIndex((value, i) => value !== String(i * NODES + partition))).toBe(-1)
    }
  })

  it("keep their metadata after any crash, and hold the same bytes", async () => {
    const before = await topicsOf(nodes.bootstrap)
    expect(before.length).toBeGreaterThan(2)
    const { controller } = await statusOf(nodes.bootstrap)
    await nodes.processes[controller - 1]!.end("SIGKILL")
    expect(await topicsOf(nodes.bootstrap)).toEqual(before)
    await nodes.processes[controller - 1]!.start()
    await Promise.all(nodes.processes.map((node) => node.end("SIGKILL")))
    await nodes.start()
    // Leaders that move back write epoch start records, so the disks are equal only after that has finished.
    const { clusterId } = await balanced(nodes.bootstrap, PATIENCE_MS)
    for (const bootstrap of nodes.bootstraps) expect(await topicsOf(bootstrap)).toEqual(before)
    await Promise.all(nodes.processes.map((node) => node.end("SIGKILL")))
    const found = await compareDisks(
      nodes.processes.map(({ dataDir }) => dataDir),
      clusterId
    )
    expect(found.metadataEntries).toBeGreaterThan(before.length)
  })
})

describe("a node that is killed under load", { tags: ["full"] }, () => {
  it(
    "loses nothing, and every partition accepts records again while the node is down",
    async () => {
      const times = 4
      const { silences } = await clusterFailover({
        signals: ["SIGKILL"],
        times,
        partitions: 6,
        paceMs: 5
      })
      // `clusterFailover` waits for every partition and reads all records back. This shows that leaders were killed.
      expect(silences.of(true).length).toBeGreaterThan(times)
    },
    2 * PATIENCE_MS
  )
})
