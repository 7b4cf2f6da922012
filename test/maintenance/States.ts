/** The states in which a cluster can be while an operator or a program does something else. */

import { OFFSETS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { Clock, Effect, Layer } from "effect"
import { Kafka, logLevel, Partitioners } from "kafkajs"
import { expect, vi } from "vitest"
import { shiftClock } from "../conditions/StorageCases.ts"
import { HELD_UPGRADE } from "../support/NextRelease.ts"
import { type Cluster, OFFSETS_RETENTION_MS, PATIENCE } from "./Cluster.ts"
import { recordsOf, STATE_VALUE } from "./Outcome.ts"

export interface Lasting {
  /** Fails if the state has ended by itself, because a procedure may then have met a calm cluster. */
  readonly check?: () => Promise<void>
  readonly end?: () => Promise<void>
}

export interface State {
  /** Runs before the first node starts. */
  readonly configure?: (cluster: Cluster) => void
  /** Puts the cluster into the state, with each of the procedures' topics if the state is one of topics. */
  readonly begin: (cluster: Cluster, topics: ReadonlyArray<string>) => Promise<Lasting>
}

const THROTTLE = "leader.replication.throttled.rate"
const BALLAST = "ballast"

const movingTopics = async ({ admin }: Cluster): Promise<ReadonlyArray<string>> =>
  (await admin.cluster()).moves?.map(({ topic }) => topic) ?? []

/**
 * Adds a fourth node, and stalls all moves until the result is called. A throttle charges a batch after it was sent, so
 * each leader first sends a batch that uses up a day's allowance. The other batches are for leaders that restart.
 */
async function stallMoves(cluster: Cluster): Promise<() => Promise<void>> {
  const { admin } = cluster
  const partitions = 12
  await admin.createTopic({ topic: BALLAST, partitions })
  for (let partition = 0; partition < partitions; partition++)
    await admin.produce({ topic: BALLAST, records: [{ partition, value: "x".repeat(86_400) }] })
  const added = await cluster.addNode()
  await cluster.run(`config alter broker --set ${THROTTLE}=1`)
  for (const node of cluster.site.nodes) {
    const configs = () => node.admin.configs({ kind: "broker", name: `${node.report.nodeId}` })
    await expect.poll(configs).toContainEqual(expect.objectContaining({ name: THROTTLE, value: "1" }))
  }
  const placed = (await admin.topic({ topic: BALLAST })).partitions
  for (const { partition, leader } of new Map(placed.map((one) => [one.leader, one])).values()) {
    const replicas = [leader, leader === 1 ? 2 : 1, added]
    expect(await admin.reassign({ topic: BALLAST, partitions: [partition], replicas })).toEqual([])
  }
  await cluster.untilCalm()
  return async () => void (await cluster.run(`config alter broker --unset ${THROTTLE}`))
}

async function stalled(cluster: Cluster, topics: ReadonlyArray<string>, end: () => Promise<void>): Promise<Lasting> {
  await expect.poll(() => movingTopics(cluster), PATIENCE).toEqual(expect.arrayContaining([...topics]))
  return { check: async () => expect(await movingTopics(cluster)).toContain(BALLAST), end }
}

export const calm: State = { begin: async () => ({}) }

/** Each partition moves one of its three replicas to a fourth node. */
export const move: State = {
  begin: async (cluster, topics) => {
    const resume = await stallMoves(cluster)
    for (const topic of [...topics, BALLAST]) await cluster.run(`cluster reassign ${topic} --replicas 1,2,4 --yes`)
    return stalled(cluster, topics, resume)
  }
}

/** Stops node 3 while it is the controller. */
async function loseNode(cluster: Cluster): Promise<void> {
  await cluster.run("cluster transfer-leadership 3")
  await cluster.site.stop(3)
  const down = expect.objectContaining({ node: 3, alive: false })
  await expect.poll(async () => (await cluster.admin.cluster()).nodes, PATIENCE).toContainEqual(down)
}

/** A cluster of four nodes returns to three. */
const removing = (first?: typeof loseNode): State => ({
  begin: async (cluster, topics) => {
    const resume = await stallMoves(cluster)
    await first?.(cluster)
    await cluster.admin.removeNode({ node: 3 })
    return stalled(cluster, topics, () => resume().then(() => cluster.untilLeft(3)))
  }
})

export const removal: State = removing()
export const removalOfLostNode: State = removing(loseNode)

/** One of three nodes is down. */
export const nodeDown: State = {
  begin: async (cluster) => {
    await loseNode(cluster)
    return { end: () => cluster.start(3) }
  }
}

/** A transaction has written to each topic. It commits at the end. */
export const openTransaction: State = {
  begin: async (cluster, topics) => {
    const retry = { retries: 100, initialRetryTime: 20, maxRetryTime: 500 }
    const producer = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING, retry }).producer({
      transactionalId: "open",
      transactionTimeout: 900_000,
      createPartitioner: Partitioners.DefaultPartitioner,
      retry
    })
    await producer.connect()
    cluster.clients.defer(() => producer.disconnect())
    const transaction = await producer.transaction()
    for (const topic of topics) await transaction.send({ topic, messages: [{ partition: 0, value: STATE_VALUE }] })
    const listed = async () => (await cluster.admin.transactions({ search: "open" })).transactions
    return {
      check: () => expect.poll(listed).toMatchObject([{ state: "Ongoing" }]),
      end: async () => {
        await transaction.commit()
        for (const topic of topics) {
          const written = async () => (await recordsOf(cluster, topic)).filter(({ value }) => value === STATE_VALUE)
          await expect.poll(written, PATIENCE).toHaveLength(1)
        }
      }
    }
  }
}

/** The wall clock of all nodes and clients has stepped, and stays there. */
const stepped = (ms: number): State => ({
  begin: async ({ site }) => {
    shiftClock(site, ms)
    return {}
  }
})

/** As after a night's sleep: longer than offsets are kept, but too short for a node to doubt it. */
export const clockAhead: State = stepped(OFFSETS_RETENTION_MS + 4 * 3_600_000)
/** The nodes doubt this step. */
export const clockFarAhead: State = stepped(3 * 86_400_000)
/** Longer than any wait of the table, but not before the certificates begin. */
export const clockBack: State = stepped(-30 * 60_000)

/** By cluster and node, how far that node's wall clock is ahead. */
const leadsMs = new WeakMap<Cluster, Map<number, number>>()

function clockAheadBy(leadMs: () => number): Clock.Clock {
  const real = Effect.runSync(Effect.service(Clock.Clock))
  const millis = (): number => real.currentTimeMillisUnsafe() + leadMs()
  const nanos = (): bigint => BigInt(millis()) * 1_000_000n
  return Object.create(real, {
    currentTimeMillisUnsafe: { value: millis },
    currentTimeMillis: { value: Effect.sync(millis) },
    currentTimeNanosUnsafe: { value: nanos },
    currentTimeNanos: { value: Effect.sync(nanos) }
  })
}

/** Only the clock of the groups' coordinator has stepped. It is corrected at the end. */
const oneStepped = (ms: number): State => ({
  configure: (cluster) => {
    const leads = new Map<number, number>()
    leadsMs.set(cluster, leads)
    cluster.options.add((id) => {
      const clock = clockAheadBy(() => leads.get(id) ?? 0)
      return { around: (node) => Layer.provide(node, Layer.succeed(Clock.Clock, clock)) }
    })
  },
  begin: async (cluster) => {
    const leads = leadsMs.get(cluster)!
    leads.set((await cluster.admin.topic({ topic: OFFSETS_TOPIC })).partitions[0]!.leader, ms)
    return { end: async () => leads.clear() }
  }
})

export const oneClockAhead: State = oneStepped(3 * 86_400_000)
export const oneClockBack: State = oneStepped(-30 * 60_000)

export const heldUpgrade: State = {
  configure: ({ options }) => void options.add(() => HELD_UPGRADE),
  begin: async (cluster) => {
    await expect.poll(() => cluster.admin.cluster()).toMatchObject({ upgrade: { state: "held" } })
    // A node that a procedure is removing blocks the command until it has left.
    return { end: async () => void (await vi.waitFor(() => cluster.runAsAdmin("cluster finish-upgrade"), PATIENCE)) }
  }
}
