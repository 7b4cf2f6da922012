/**
 * The permanent loss of a disk, and then of a node, for topics with two replicas. The remaining replica must not act
 * alone until the loss is confirmed, by the node's new disk or by an operator. Then the partition continues with all
 * its records.
 */
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { afterAll, beforeAll, expect, it } from "vitest"
import { ask, makeWriters, statusOf, untilHealthy } from "../durability/cluster/Cluster.ts"
import { commandLine } from "../support/CommandLine.ts"
import { PATIENCE_MS } from "../support/cluster/DevCluster.ts"
import { Nodes } from "../support/cluster/Nodes.ts"
import { readPartition } from "../support/readPartition.ts"
import { WRITER_PACE_MS, WRITES_PER_STEP } from "./Pace.ts"

const TOPIC = "orders"
/** One partition per pair of nodes. Each node leads one. */
const PARTITIONS = 3
const LOST = 2

let nodes: Nodes
beforeAll(async () => {
  nodes = await Nodes.make({ links: false, args: ["--set", "replica.lag.time.max.ms=1000"] })
  await nodes.start()
}, PATIENCE_MS)
afterAll(() => nodes.dispose(), PATIENCE_MS)

it(
  "partitions lose no records when a node's disk, and then the node, is lost",
  async () => {
    await ask(nodes.bootstrap, (client) =>
      createTopic(client, { name: TOPIC, partitions: PARTITIONS, replicationFactor: 2, configs: new Map() })
    )
    const writers = await makeWriters(nodes, TOPIC, PARTITIONS, WRITER_PACE_MS)
    const stopped = new AbortController()
    const writing = Promise.all(writers.map((writer) => writer.run(stopped.signal)))
    writing.catch(() => stopped.abort())
    const flows = async () => {
      const due = writers.map(({ offsets }) => offsets.length + WRITES_PER_STEP)
      while (writers.some(({ offsets }, i) => offsets.length < due[i]!)) {
        if (stopped.signal.aborted) await writing
        await new Promise((next) => setTimeout(next, 5))
      }
    }
    await flows()
    await nodes.processes[LOST - 1]!.end()
    nodes.wipe(LOST - 1)
    await nodes.processes[LOST - 1]!.start()
    await flows()
    await untilHealthy(nodes.bootstrap, PATIENCE_MS)
    await nodes.processes[LOST - 1]!.end()

    const removed = await commandLine(
      "cluster",
      "remove-node",
      `${LOST}`,
      "--timeout",
      "200",
      "-b",
      nodes.bootstraps[0]!
    )
    expect(removed).toMatchObject({ code: 0, stdout: expect.stringContaining(`Node ${LOST} has left the cluster`) })
    await flows()
    stopped.abort()
    await writing
    const { partitions } = await statusOf(nodes.bootstraps[0]!)
    expect(partitions.map(({ replicas }) => [...replicas].sort())).toEqual(partitions.map(() => [1, 3]))
    for (const [partition, { offsets }] of writers.entries()) {
      const values = await readPartition(nodes.bootstraps[0]!, TOPIC, partition)
      expect(offsets.map((offset) => values[offset])).toEqual(offsets.map((_, i) => `${partition}:${i}`))
    }
  },
  PATIENCE_MS
)
