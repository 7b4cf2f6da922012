/**
 * Which nodes hold the replicas of a new partition: one pure function over the registered brokers, used wherever partitions are made.
 *
 * Round-robin: partition p's leader is the p-th live broker from the start, its followers are the next ones in the ring, so three
 * partitions on three nodes become [1,2,3], [2,3,1], [3,1,2]. Where racks are set, the ring alternates between racks and a
 * partition takes one broker of each rack before it takes a second of any. With each lap of the ring another of the followers comes first:
 * that one leads when the leader dies, and no single neighbour inherits all.
 *
 * Fenced brokers get replicas, too, when there are not enough others: a node that is away for a minute keeps nobody from making a
 * topic. Such a replica is counted from the first, and has an empty log when its node comes back, like any that has heard nothing yet.
 * So a majority is placed on live brokers before anything else: without one the partition could commit nothing.
 */
import { assert } from "../base/Assert.ts"
import type { NewPartition } from "./Command.ts"
import { majorityOf } from "./Replicas.ts"

export interface PlacedBroker {
  readonly nodeId: number
  readonly rack: string | null
  readonly fenced?: boolean
}

/**
 * `count` new partitions, each with its leader first.
 *
 * `start`: place in the ring of the first partition's leader. Must not ask for more replicas than there are brokers, and needs a
 * live one.
 */
export const place = (
  brokers: ReadonlyArray<PlacedBroker>,
  count: number,
  replicationFactor: number,
  start: number
): ReadonlyArray<NewPartition> => {
  assert(replicationFactor >= 1 && replicationFactor <= brokers.length, "placement needs a broker for each replica")
  const ring = ringOf(brokers)
  const live = ring.filter(isLive)
  assert(live.length > 0, "placement needs a live broker, which leads")
  return Array.from({ length: count }, (_, p) => {
    const lap = Math.floor((start + p) / live.length)
    const chosen = inTurn(replicasFrom(ring, live[(start + p) % live.length]!, replicationFactor), lap)
    const isr = chosen.filter(isLive).map(({ nodeId }) => nodeId)
    return { replicas: chosen.map(({ nodeId }) => nodeId), isr, leader: isr[0]! }
  })
}

const isLive = ({ fenced }: PlacedBroker): boolean => fenced !== true

/** Fenced ones stay behind the live majority. */
const inTurn = (replicas: ReadonlyArray<PlacedBroker>, lap: number): ReadonlyArray<PlacedBroker> =>
  replicas.every(isLive)
    ? replicas.map((replica, i) => (i === 0 ? replica : replicas[1 + ((i - 1 + lap) % (replicas.length - 1))]!))
    : replicas

/**
 * The broker that best takes the place of a lost replica beside those that stay: of a rack that they lack, if there is one.
 * Undefined when every broker holds one already.
 *
 * `start`: place in the ring where the search begins, so that many replacements spread over the ring.
 */
export const placeReplacement = (
  brokers: ReadonlyArray<PlacedBroker>,
  staying: ReadonlyArray<PlacedBroker>,
  start: number
): number | undefined => {
  const taken = new Set(staying.map((broker) => broker.nodeId))
  const ring = ringOf(brokers)
  const order = ring.map((_, i) => ring[(start + i) % ring.length]!).filter((broker) => !taken.has(broker.nodeId))
  const racks = new Set(staying.map(rackOf))
  return (order.find((broker) => !racks.has(rackOf(broker))) ?? order[0])?.nodeId
}

/** Brokers by id, or interleaved by rack: a1 b1 c1 a2 b2 c2. Brokers without a rack count as a rack each. */
const ringOf = (brokers: ReadonlyArray<PlacedBroker>): ReadonlyArray<PlacedBroker> => {
  const byId = [...brokers].sort((a, b) => a.nodeId - b.nodeId)
  if (byId.every((broker) => broker.rack === null)) return byId
  const racks = new Map<string, Array<PlacedBroker>>()
  for (const broker of byId) {
    const rack = rackOf(broker)
    racks.set(rack, [...(racks.get(rack) ?? []), broker])
  }
  const columns = [...racks].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, column]) => column)
  const ring: Array<PlacedBroker> = []
  for (let row = 0; ring.length < byId.length; row++) {
    for (const column of columns) {
      const broker = column[row]
      if (broker !== undefined) ring.push(broker)
    }
  }
  return ring
}

const rackOf = (broker: PlacedBroker): string => (broker.rack === null ? `\u0000${broker.nodeId}` : broker.rack)

/** The leader, more live ones up to a majority, then the rest. */
const replicasFrom = (
  ring: ReadonlyArray<PlacedBroker>,
  leader: PlacedBroker,
  replicationFactor: number
): ReadonlyArray<PlacedBroker> => {
  const at = ring.indexOf(leader)
  const chosen = [leader]
  const majority = majorityOf(replicationFactor)
  while (chosen.length < replicationFactor) {
    const next = nextAfter(ring, at, chosen, chosen.length < majority) ?? nextAfter(ring, at, chosen, false)
    assert(next !== undefined, "there is a broker for each replica")
    chosen.push(next)
  }
  return chosen
}

/** Of the rack that has given fewest, a live one if it has any: so racks fill evenly. The first in the ring where several fit. */
const nextAfter = (
  ring: ReadonlyArray<PlacedBroker>,
  at: number,
  chosen: ReadonlyArray<PlacedBroker>,
  live: boolean
): PlacedBroker | undefined => {
  let best: PlacedBroker | undefined
  let lowest = Number.POSITIVE_INFINITY
  for (let i = 1; i < ring.length && lowest > 0; i++) {
    const broker = ring[(at + i) % ring.length]!
    if (chosen.includes(broker) || (live && !isLive(broker))) continue
    const cost = chosen.filter((other) => rackOf(other) === rackOf(broker)).length * 2 + (isLive(broker) ? 0 : 1)
    if (cost >= lowest) continue
    best = broker
    lowest = cost
  }
  return best
}
