/**
 * Replica rebalancing: computes a placement in which every node has its fair share, using as few moves as possible.
 *
 * Each topic is balanced on its own first, because load follows topics. The remainders are then evened out by each
 * node's total replica count. Finally, leadership is balanced by reordering replicas, which moves no data. A partition
 * ends up in as many racks as possible, even if that leaves the nodes uneven.
 *
 * A replica on a node that is not in `nodes` (down or leaving) is not moved. Other modules decide where it goes.
 */
export interface SpreadNode {
  readonly node: number
  readonly rack: string | null
}

export interface PlacedPartition {
  readonly topic: string
  readonly partition: number
  /** The replicas in order of preference. The first is the preferred leader. */
  readonly replicas: ReadonlyArray<number>
}

/**
 * The smallest difference between two nodes that justifies a move. With less, the move would only reverse the
 * imbalance.
 */
const GAP_MIN = 2

type Count = Map<number, number>

/**
 * Returns the partitions whose replicas should change, with their new replicas.
 *
 * `factorOf` gives a partition's desired replication factor, by default its current one. Replicas are added only while
 * there are nodes for them.
 */
export const spread = (
  nodes: ReadonlyArray<SpreadNode>,
  partitions: ReadonlyArray<PlacedPartition>,
  factorOf: (partition: PlacedPartition) => number = ({ replicas }) => replicas.length
): ReadonlyArray<PlacedPartition> => {
  if (nodes.length === 0) return []
  const plan = new Plan(nodes, partitions)
  for (const topic of plan.topics.values()) {
    for (const place of topic) plan.resize(place, topic, factorOf(place.was))
  }
  for (const topic of plan.topics.values()) plan.useAllRacks(topic)
  // Repeat until stable, because a move in one topic may enable a move in another.
  while (plan.eachTopic((topic) => plan.evenOut(topic))) {}
  while (plan.eachTopic((topic) => plan.balanceLeaders(topic))) {}
  return [...plan.topics.values()]
    .flat()
    .filter(
      ({ was, replicas }) => replicas.length !== was.replicas.length || replicas.some((n, i) => n !== was.replicas[i])
    )
    .map(({ was, replicas }) => ({ topic: was.topic, partition: was.partition, replicas }))
}

interface Placement {
  readonly was: PlacedPartition
  replicas: ReadonlyArray<number>
}

class Plan {
  readonly topics = new Map<string, Array<Placement>>()
  readonly #nodes: ReadonlyArray<number>
  readonly #racks: ReadonlyMap<number, string | null>
  /** The number of replicas per node, across all topics. */
  readonly #replicaCounts: Count = new Map()
  readonly #leaderCounts: Count = new Map()

  constructor(nodes: ReadonlyArray<SpreadNode>, partitions: ReadonlyArray<PlacedPartition>) {
    this.#nodes = nodes.map(({ node }) => node).sort((a, b) => a - b)
    this.#racks = new Map(nodes.map(({ node, rack }) => [node, rack]))
    for (const was of partitions) {
      const topic = this.topics.get(was.topic)
      const place: Placement = { was, replicas: was.replicas }
      if (topic === undefined) this.topics.set(was.topic, [place])
      else topic.push(place)
      for (const node of was.replicas) add(this.#replicaCounts, node, 1)
      add(this.#leaderCounts, was.replicas[0]!, 1)
    }
  }

  /** Runs `change` on every topic, and returns whether any topic changed. */
  eachTopic(change: (topic: ReadonlyArray<Placement>) => boolean): boolean {
    let changed = false
    for (const topic of this.topics.values()) changed = change(topic) || changed
    return changed
  }

  /**
   * Changes a partition's replication factor. Adds replicas on the least loaded nodes and removes them from the most
   * loaded, keeping the preferred leader if possible.
   */
  resize(place: Placement, topic: ReadonlyArray<Placement>, factor: number): void {
    const topicCounts = replicaCountsOf(topic)
    while (place.replicas.length < factor) {
      const free = this.#byLoad(topicCounts).filter((node) => !place.replicas.includes(node))
      const racks = new Set(place.replicas.map((node) => this.#rackOf(node)))
      const next = free.find((node) => !racks.has(this.#rackOf(node))) ?? free[0]
      if (next === undefined) return
      place.replicas = [...place.replicas, next]
      this.#recordMove(topicCounts, undefined, next)
    }
    while (place.replicas.length > Math.max(factor, 1)) {
      const followers = place.replicas.slice(1)
      // Remove a replica on a node that is down first, so that the remaining replicas form a quorum.
      const downNode = place.replicas.findLast((node) => !this.#nodes.includes(node))
      const removed =
        downNode ?? followers.reduce((a, b) => (this.#weight(topicCounts, b) > this.#weight(topicCounts, a) ? b : a))
      if (removed === place.replicas[0]) {
        add(this.#leaderCounts, removed, -1)
        add(this.#leaderCounts, followers[0]!, 1)
      }
      place.replicas = place.replicas.filter((node) => node !== removed)
      this.#recordMove(topicCounts, removed, undefined)
    }
  }

  /** Moves each follower that shares a rack with an earlier replica to a rack that its partition does not use yet. */
  useAllRacks(topic: ReadonlyArray<Placement>): void {
    const topicCounts = replicaCountsOf(topic)
    for (const place of topic) {
      for (const [index, from] of place.replicas.entries()) {
        const racks = place.replicas.map((node) => this.#rackOf(node))
        if (racks.indexOf(this.#rackOf(from)) === index) continue
        const to = this.#byLoad(topicCounts).find((node) => !racks.includes(this.#rackOf(node)))
        if (to === undefined) break
        place.replicas = place.replicas.with(index, to)
        this.#recordMove(topicCounts, from, to)
      }
    }
  }

  /**
   * Moves replicas one by one from more loaded to less loaded nodes, until no move helps. Returns whether any moved.
   */
  evenOut(topic: ReadonlyArray<Placement>): boolean {
    const topicCounts = replicaCountsOf(topic)
    let any = false
    for (let moved = true; moved; any ||= moved) {
      moved = false
      const order = this.#byLoad(topicCounts)
      for (let high = order.length - 1; high > 0 && !moved; high--) {
        for (let low = 0; low < high && !moved; low++) moved = this.#move(topic, topicCounts, order[high]!, order[low]!)
      }
    }
    return any
  }

  #move(topic: ReadonlyArray<Placement>, topicCounts: Count, from: number, to: number): boolean {
    const gap = count(topicCounts, from) - count(topicCounts, to)
    const isWorth =
      gap >= GAP_MIN || (gap === 1 && count(this.#replicaCounts, from) - count(this.#replicaCounts, to) >= GAP_MIN)
    if (!isWorth) return false
    const fits = (place: Placement) =>
      place.replicas.includes(from) && !place.replicas.includes(to) && this.#keepsRacks(place, from, to)
    // Prefer moving a follower, which clients do not notice.
    const place = topic.find((one) => one.replicas[0] !== from && fits(one)) ?? topic.find(fits)
    if (place === undefined) return false
    if (place.replicas[0] === from) {
      add(this.#leaderCounts, from, -1)
      add(this.#leaderCounts, to, 1)
    }
    place.replicas = place.replicas.map((node) => (node === from ? to : node))
    this.#recordMove(topicCounts, from, to)
    return true
  }

  #keepsRacks({ replicas }: Placement, from: number, to: number): boolean {
    const racks = (of: ReadonlyArray<number>) => new Set(of.map((node) => this.#rackOf(node))).size
    return racks(replicas.map((node) => (node === from ? to : node))) >= racks(replicas)
  }

  /**
   * Reorders each partition's replicas so that nodes with the fewest leaderships lead. Returns whether anything
   * changed.
   */
  balanceLeaders(topic: ReadonlyArray<Placement>): boolean {
    const topicLeaderCounts: Count = new Map()
    for (const { replicas } of topic) add(topicLeaderCounts, replicas[0]!, 1)
    let any = false
    for (let moved = true; moved; any ||= moved) {
      moved = false
      for (const place of topic) {
        const first = place.replicas[0]!
        const next = place.replicas
          .filter((node) => this.#racks.has(node))
          .find((node) => {
            const gap = count(topicLeaderCounts, first) - count(topicLeaderCounts, node)
            return (
              gap >= GAP_MIN ||
              (gap === 1 && count(this.#leaderCounts, first) - count(this.#leaderCounts, node) >= GAP_MIN)
            )
          })
        if (next === undefined) continue
        place.replicas = [next, ...place.replicas.filter((node) => node !== next)]
        for (const counts of [topicLeaderCounts, this.#leaderCounts]) {
          add(counts, first, -1)
          add(counts, next, 1)
        }
        moved = true
      }
    }
    return any
  }

  #recordMove(topicCounts: Count, from: number | undefined, to: number | undefined): void {
    for (const counts of [topicCounts, this.#replicaCounts]) {
      if (from !== undefined) add(counts, from, -1)
      if (to !== undefined) add(counts, to, 1)
    }
  }

  /** Sorts the nodes by their replica count for this topic, then by their total replica count, lowest first. */
  #byLoad(topicCounts: Count): ReadonlyArray<number> {
    return [...this.#nodes].sort((a, b) => this.#weight(topicCounts, a) - this.#weight(topicCounts, b) || a - b)
  }

  #weight(topicCounts: Count, node: number): number {
    return count(topicCounts, node) * ALL_MAX + count(this.#replicaCounts, node)
  }

  #rackOf(node: number): string {
    return this.#racks.get(node) ?? `\u0000${node}`
  }
}

/** An upper bound on the number of replicas on one node. */
const ALL_MAX = 2 ** 26

const replicaCountsOf = (topic: ReadonlyArray<Placement>): Count => {
  const topicCounts: Count = new Map()
  for (const { replicas } of topic) for (const node of replicas) add(topicCounts, node, 1)
  return topicCounts
}

const count = (counts: Count, node: number): number => counts.get(node) ?? 0
const add = (counts: Count, node: number, by: number): void => void counts.set(node, count(counts, node) + by)
