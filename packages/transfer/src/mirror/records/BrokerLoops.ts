/** Gives each partition to the loop of its leader in the source. No partition is in two running loops. */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { partitionIn } from "@chronik-effect/client/connection/KafkaClient.ts"
import * as Effect from "effect/Effect"
import * as FiberMap from "effect/FiberMap"
import type { Mirror } from "../state/Mirror.ts"
import { BrokerLoop, Status, type Timing } from "./BrokerLoop.ts"
import type { Copies } from "./Copies.ts"
import type { PartitionCopy } from "./Copy.ts"

const UNASSIGNED: Readonly<Status> = new Status()
/** The partitions without a leader have a loop too, which reports them. */
const NO_LEADER = -1

export class BrokerLoops {
  readonly #mirror: Mirror
  readonly #copies: Copies
  readonly #timing: Timing
  readonly #fibers: FiberMap.FiberMap<number, never, never>
  readonly #loops = new Map<number, BrokerLoop>()
  #leaders: ReadonlyMap<PartitionCopy, number> = new Map()

  constructor(mirror: Mirror, copies: Copies, timing: Timing, fibers: FiberMap.FiberMap<number, never, never>) {
    this.#mirror = mirror
    this.#copies = copies
    this.#timing = timing
    this.#fibers = fibers
  }

  get all(): ReadonlyArray<BrokerLoop> {
    return [...this.#loops.values()]
  }

  statusOf(copy: PartitionCopy): Readonly<Status> {
    return this.#loops.get(this.#leaders.get(copy) ?? NO_LEADER)?.statusOf(copy) ?? UNASSIGNED
  }

  readonly assign: Effect.Effect<void, ClientError> = Effect.gen({ self: this }, function* () {
    const { all } = this.#copies
    const names = [...new Set(all.map(({ topic }) => topic.name))]
    const describe = (client: KafkaClient) => client.retry(() => client.metadata(names))
    const metadata = { target: yield* describe(this.#mirror.target), source: yield* describe(this.#mirror.source) }
    const leaders = new Map(all.map((copy) => [copy, partitionIn(metadata.source, copy.source)?.leaderId ?? NO_LEADER]))
    const shares = Map.groupBy(all, (copy) => leaders.get(copy)!)
    for (const [id, { assignment }] of this.#loops) {
      // The loop may be waiting for a silent broker, and would hold on to the partition until its timeout.
      const hasLostOne = assignment.copies.some((copy) => (leaders.get(copy) ?? id) !== id)
      if (hasLostOne || !shares.has(id)) yield* FiberMap.remove(this.#fibers, id)
      if (!shares.has(id)) this.#loops.delete(id)
    }
    this.#leaders = leaders
    for (const [id, copies] of shares) {
      const assignment = { copies, brokers: shares.size, metadata }
      const loop = this.#loops.getOrInsertComputed(
        id,
        () => new BrokerLoop(this.#mirror, this.#copies, this.#timing, assignment)
      )
      loop.assignment = assignment
      yield* FiberMap.run(this.#fibers, id, loop.run(), { onlyIfMissing: true })
    }
  })
}
