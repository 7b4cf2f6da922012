/**
 * Checks whether the healed cluster has converged: all nodes are ready, all replicated state is equal, and no request
 * is waiting.
 */
import { encodeSnapshot } from "@chronik-effect/core/metadata/Snapshot.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Fibers } from "@chronik-effect/server/observe/Fibers.ts"
import { NodeHealth } from "@chronik-effect/server/observe/NodeHealth.ts"
import type { Partition } from "@chronik-effect/server/replication/Partition.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Context, Effect } from "effect"
import { Violation } from "../check/Checker.ts"
import { sameBytes } from "../check/LogMatching.ts"
import { nameOf, type Place } from "./clients/ClientWorld.ts"
import type { ServerNode, Services } from "./ServerNode.ts"

const READ_BYTES = 64 * 1024

interface Serving {
  readonly node: number
  readonly services: Context.Context<Services>
}

/** Returns every partition in a ready node's metadata, including those of the internal topics. */
export const placesAt = (services: Context.Context<Services>): ReadonlyArray<Place> =>
  [...Context.get(services, MetadataStore).image().topics()].flatMap(({ name, partitions }) =>
    partitions.map((_, partition) => ({ topic: name, partition }))
  )

/** Returns the first reason why the cluster has not converged, or undefined if it has. */
export const whyNotConverged = (nodes: ReadonlyArray<ServerNode>): string | undefined => {
  const serving: Array<Serving> = []
  for (const { node, services } of nodes) {
    if (services === undefined) return `node ${node} is not ready`
    serving.push({ node, services })
  }
  for (const place of placesAt(serving[0]!.services)) {
    const missing = partitionRestless(serving, place)
    if (missing !== undefined) return `${nameOf(place)}: ${missing}`
  }
  for (const { node, services } of serving) {
    const parts = Context.get(services, Fibers).parts()
    if (parts.find(({ part }) => part === "partitions")?.mailbox !== 0) return `node ${node} has queued appends`
  }
  return metadataRestless(serving)
}

/** Returns a node that is not ready or a partition without a working leader, or undefined if there is none. */
export const whyLeaderless = (nodes: ReadonlyArray<ServerNode>): string | undefined => {
  for (const { node, services } of nodes) {
    if (services === undefined) return `node ${node} is not ready`
    if (Context.get(services, NodeHealth).has("no-controller")) return `node ${node} has no controller`
  }
  const isLed = ({ topic, partition }: Place): boolean =>
    nodes.some(({ services }) => {
      const replica = Context.get(services!, Partitions).find(topic, partition)
      return replica?.leads === true && replica.isEpochCommitted
    })
  const place = placesAt(nodes[0]!.services!).find((one) => !isLed(one))
  return place && `${nameOf(place)} has no leader that has committed its epoch`
}

const partitionRestless = (nodes: ReadonlyArray<Serving>, { topic, partition }: Place): string | undefined => {
  const image = Context.get(nodes[0]!.services, MetadataStore).image().topic(topic)?.partitions[partition]
  if (image === undefined) return "it does not exist"
  const { replicas, isr, leader, leaderEpoch, target } = image
  if (target.length > 0) return `it is being reassigned from ${replicas} to ${target}`
  if (leader < 0) return "it has no leader"
  if (isr.length < replicas.length) return `only ${isr} of ${replicas} are in sync`
  const of = (node: number): Partition | undefined =>
    Context.get(nodes[node - 1]!.services, Partitions).find(topic, partition)
  const led = of(leader)
  if (led?.leads !== true) return `node ${leader} does not lead it in epoch ${leaderEpoch}`
  if (!led.isEpochCommitted) return `node ${leader} has committed nothing in epoch ${leaderEpoch}`
  for (const { node } of nodes) {
    if (!replicas.includes(node) && of(node) !== undefined)
      return `node ${node} hosts it but is not among the replicas ${replicas}`
  }
  for (const node of replicas) {
    const replica = of(node)
    if (replica === undefined) return `node ${node} does not host it`
    if (node !== leader && replica.leads) return `node ${node} leads it besides node ${leader}`
    const { logEndOffset, highWatermark } = replica
    if (logEndOffset !== led.logEndOffset)
      return `node ${node} ends at ${logEndOffset}, its leader at ${led.logEndOffset}`
    if (highWatermark !== logEndOffset) return `node ${node} has ${highWatermark} committed of ${logEndOffset}`
    if (replica.lastStableOffset !== highWatermark) return `node ${node} has a hanging transaction`
    if (replica.waitingReaders > 0) return `node ${node} has delayed fetches although no consumer is left`
  }
  return undefined
}

const metadataRestless = (nodes: ReadonlyArray<Serving>): string | undefined => {
  const stores = nodes.map(({ services }) => Context.get(services, MetadataStore))
  const { offset } = stores[0]!.image()
  for (const [i, store] of stores.entries()) {
    if (store.pending() > 0) return `node ${nodes[i]!.node} has ${store.pending()} pending metadata commands`
    if (store.image().offset !== offset) return `the metadata of node ${nodes[i]!.node} is at a different offset`
  }
  const { brokers } = stores[0]!.image()
  const members = Context.get(nodes[0]!.services, MetadataLog).shared?.configuration().voters ?? []
  const lost = members.find(({ node, directoryId }) => brokers.get(node)?.directoryId !== directoryId)
  if (lost !== undefined) return `the lost disk of node ${lost.node} is a voter`
  const first = encodeSnapshot(stores[0]!.image())
  for (const [i, store] of stores.entries()) {
    if (!sameBytes(encodeSnapshot(store.image()), first)) return `the metadata of node ${nodes[i]!.node} is different`
  }
  return undefined
}

/** Reads a node's committed log up to `end`. */
export const logOf = Effect.fnUntraced(function* (partition: Partition, end: number) {
  const pieces: Array<Uint8Array> = []
  for (let offset = partition.localStartOffset; offset < end && !partition.store.deleted;) {
    const now = partition.read(offset, end, READ_BYTES, true)
    const read = now.cold === undefined ? now : yield* partition.store.readCold(now.cold)
    for (const slice of read.slices) pieces.push(slice.slice())
    for (const lease of read.leases) lease.release()
    const next = Math.max(read.nextOffset, partition.localStartOffset)
    if (next <= offset && !partition.store.deleted) throw new Violation("unreadable", `nothing at ${offset}`)
    offset = next
  }
  return Buffer.concat(pieces)
})

const fromOffset = (log: Uint8Array, offset: number): Uint8Array => {
  let at = 0
  while (at < log.length && RecordBatch.endOffset(log, at) <= offset) at += RecordBatch.sizeInBytes(log, at)
  return log.subarray(at)
}

/**
 * Checks that the logs are equal from `cleanedOffset` on. Each replica compacts independently, so they may differ below
 * the highest cleaned offset.
 */
export const compareLogs = (place: Place, logs: ReadonlyMap<number, Uint8Array>, cleanedOffset = 0): void => {
  const tails = [...logs].map(([node, whole]) => [node, fromOffset(whole, cleanedOffset)] as const)
  const [[first, log] = [0, new Uint8Array(0)], ...others] = tails
  for (const [node, other] of others) {
    if (sameBytes(log, other)) continue
    const at = log.findIndex((byte, i) => byte !== other[i])
    const text = `of ${log.length} bytes on node ${first} and ${other.length} on node ${node}, byte ${at} is the first that differs`
    throw new Violation("committed-differs", `${nameOf(place)}: ${text}`)
  }
}

export const producersIn = (log: Uint8Array): ReadonlySet<number> => {
  const ids = new Set<number>()
  for (let at = 0; at < log.length; at += RecordBatch.sizeInBytes(log, at)) ids.add(RecordBatch.producerId(log, at))
  return ids
}

/**
 * Checks that all replicas agree on each idempotent producer's last write, which the next leader uses to validate the
 * next batch. `only` defaults to all producers.
 */
export const compareProducers = (
  place: Place,
  replicas: ReadonlyMap<number, Partition>,
  only?: ReadonlySet<number>
): void => {
  // A replica that is still being added knows only what it has copied so far.
  const end = Math.max(...[...replicas.values()].map(({ store }) => store.logEndOffset))
  const whole = [...replicas].filter(([, { store }]) => store.logEndOffset === end)
  const known = whole.map(([node, { store }]) => {
    const written = [...store.producers.entries()].filter(
      ({ producerId, lastSequence }) => lastSequence >= 0 && (only?.has(producerId) ?? true)
    )
    const text = written.map(({ producerId, lastSequence }) => `${producerId}: ${lastSequence}`).sort()
    return { node, text: text.join(", ") }
  })
  const other = known.find(({ text }) => text !== known[0]!.text)
  if (other === undefined) return
  const text = `${known[0]!.text} on node ${known[0]!.node}, ${other.text} on node ${other.node}`
  throw new Violation("producers-differ", `${nameOf(place)}: the producers' last sequence numbers are ${text}`)
}

/** Names a follower that has yet to learn the ages of its producers from the leader. */
export const estimatingAges = (place: Place, replicas: ReadonlyMap<number, Partition>): string | undefined => {
  const [node] = [...replicas].find(([, { leads, store }]) => !leads && store.producers.estimates > 0) ?? []
  return node === undefined ? undefined : `node ${node} only estimates the ages of the producers of ${nameOf(place)}`
}
