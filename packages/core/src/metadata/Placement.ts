/**
 * Replica placement for new partitions, as a pure function of the registered brokers.
 *
 * Placement is round-robin over a ring of brokers. The leader of partition p is the p-th live broker from the start
 * position, and its followers are the next brokers in the ring, so three partitions on three nodes get [1,2,3],
 * [2,3,1], [3,1,2]. If racks are configured, the ring alternates between racks, and a partition uses every rack once
 * before it uses any rack twice. The order of the followers rotates with each lap of the ring. The first follower takes
 * over when the leader fails, so rotating prevents one neighbor from inheriting all of a node's partitions.
 *
 * Fenced brokers also get replicas if there are not enough live brokers, so a brief outage does not block topic
 * creation. Such a replica counts toward the quorum from the start, and begins with an empty log when its node returns.
 * A majority of the replicas is therefore placed on live brokers first, because the partition could not commit
 * otherwise.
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
 * Places `count` new partitions, each with its leader first.
 *
 * `start` is the ring position of the first partition's leader. There must be at least `replicationFactor` brokers, and
 * at least one must be live.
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
  assert(live.length > 0, "placement needs a live broker as the leader")
  return Array.from({ length: count }, (_, p) => {
    const lap = Math.floor((start + p) / live.length)
    const chosen = rotateFollowers(replicasFrom(ring, live[(start + p) % live.length]!, replicationFactor), lap)
    const isr = chosen.filter(isLive).map(({ nodeId }) => nodeId)
    return { replicas: chosen.map(({ nodeId }) => nodeId), isr, leader: isr[0]! }
  })
}

const isLive = ({ fenced }: PlacedBroker): boolean => fenced !== true

/**
 * Rotates the followers by `lap`. Skips the rotation if any replica is fenced, so that the live majority stays first.
 */
const rotateFollowers = (replicas: ReadonlyArray<PlacedBroker>, lap: number): ReadonlyArray<PlacedBroker> =>
  replicas.every(isLive)
    ? replicas.map((replica, i) => (i === 0 ? replica : replicas[1 + ((i - 1 + lap) % (replicas.length - 1))]!))
    : replicas

/**
 * Chooses the broker to replace a lost replica, preferring a rack that the remaining replicas do not cover. Returns
 * undefined if every broker already has a replica.
 *
 * `start` is the ring position at which the search starts, so that many replacements spread around the ring.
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

/**
 * Orders the brokers by id, or interleaves them by rack: a1 b1 c1 a2 b2 c2. A broker without a rack counts as its own
 * rack.
 */
const ringOf = (brokers: ReadonlyArray<PlacedBroker>): ReadonlyArray<PlacedBroker> => {
  const byId = [...brokers].sort((a, b) => a.nodeId - b.nodeId)
  if (byId.every((broker) => broker.rack === null)) return byId
  const racks = new Map<string, Array<PlacedBroker>>()
  for (const broker of byId) {
    const rack = rackOf(broker)
    racks.getOrInsert(rack, []).push(broker)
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

/** Chooses the replicas: the leader, then live brokers up to a majority, then the rest. */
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
    assert(next !== undefined, "there must be a broker for each replica")
    chosen.push(next)
  }
  return chosen
}

/**
 * Chooses the next broker from the least used rack, so that racks fill evenly. Ties go to a live broker, then to the
 * first in the ring.
 */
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
