/**
 * A reassignment whose remaining or new replica lags, followed by the loss of one disk of the new set. The replica set shrinks by
 * one, grows by one, or shrinks and then grows. Both simulators use it, at most once per run.
 *
 * The disk is lost just after the counted replicas have changed. No record may be lost, and the partition must recover by itself.
 */
import type { Prng } from "../../../packages/core/src/base/Prng.ts"
import type { MetadataImage, PartitionImage, TopicImage } from "../../../packages/core/src/metadata/MetadataImage.ts"
import { countedReplicas } from "../../../packages/core/src/metadata/Replicas.ts"
import { exponential, uniform } from "./Draw.ts"
import type { Faults } from "./Faults.ts"
import type { Kernel } from "./Kernel.ts"
import type { Options } from "./Options.ts"

const LOOK_MS = 5
const ORDER_AGAIN_MS = 200
const LAG_MS_MAX = 400

export interface LaggingMovePort {
  /** The name of a topic that producers write to. */
  readonly topic: string
  /** The controller's image; undefined while there is no controller. */
  readonly image: () => MetadataImage | undefined
  /** Sends the request once. It may be lost. */
  readonly reassign: (topic: TopicImage, partition: number, target: ReadonlyArray<number>) => void
  /** Whether the metadata quorum survives the loss of this node's disk. */
  readonly votersSpare: (node: number) => boolean
  /** Crashes the node, and starts it with an empty disk after `downMs`. */
  readonly wipe: (node: number, downMs: number) => void
}

/** Whether the run has this fault. Then it loses no other disk, and no operator asks for a single replica. */
export const hasLaggingMove = (options: Options): boolean =>
  options.lagsInMove &&
  Math.min(options.voters, options.replicationFactor) >= 3 &&
  options.membershipEveryMs + options.damageEveryMs === 0 &&
  !(options.wipesInMove || options.removesNode || options.uncleanElections)

/** Yields the time to wait. */
type Steps = Generator<number, void>

const countedOf = (partition: PartitionImage): ReadonlyArray<number> =>
  countedReplicas(partition).map(({ node }) => node)

const hasSecondCopy = (partition: PartitionImage): boolean =>
  countedOf(partition).length >= 2 && partition.target.length !== 1

export class LaggingMove {
  readonly #kernel: Kernel
  readonly #faults: Faults
  readonly #port: LaggingMovePort
  readonly #random: Prng

  constructor(kernel: Kernel, faults: Faults, port: LaggingMovePort) {
    this.#kernel = kernel
    this.#faults = faults
    this.#port = port
    this.#random = kernel.stream("fault laggingMove")
  }

  start(): void {
    if (!hasLaggingMove(this.#kernel.options)) return
    const steps = this.#steps()
    const step = (): void => {
      const next = steps.next()
      if (next.done !== true) this.#faults.later(next.value, step)
    }
    step()
  }

  *#steps(): Steps {
    const random = this.#random
    const { safetyMs, partitions, downMs } = this.#kernel.options
    yield uniform(random, 0, safetyMs / 4)
    const number = random.below(partitions)
    const isGrowing = random.chance(0.4)
    if (!isGrowing || !(yield* this.#move(number, 1))) {
      yield* this.#move(number, -1)
      // Without a spare node the set can grow only after it has shrunk.
      if (isGrowing) yield* this.#move(number, 1)
    }
    for (; ; yield LOOK_MS) {
      const found = this.#find(number)
      if (found === undefined) continue
      const { image, partition } = found
      const node = random.chance(0.6) ? partition.leader : random.pick(countedOf(partition))
      const isBearable = [...image.topics()].every((topic) => topic.partitions.every(hasSecondCopy))
      if (!isBearable || !this.#port.votersSpare(node)) continue
      this.#faults.note("wipeAfterMove", `wipe node ${node} after the move`)
      return this.#port.wipe(node, exponential(random, downMs))
    }
  }

  /** Undefined while the partition has no leader. */
  #find(number: number) {
    const image = this.#port.image()
    const topic = image?.topic(this.#port.topic)
    const partition = topic?.partitions[number]
    return partition === undefined || partition.leader === -1 ? undefined : { image: image!, topic: topic!, partition }
  }

  /**
   * Reassigns the partition and waits until the counted replicas have changed. Returns false if the set cannot change
   * in this direction.
   */
  *#move(number: number, by: 1 | -1): Generator<number, boolean> {
    const random = this.#random
    let found = this.#find(number)
    for (; found === undefined; found = this.#find(number)) yield LOOK_MS
    const { leader } = found.partition
    const before = countedOf(found.partition)
    const followers = random.shuffle(before.filter((node) => node !== leader))
    const spare = [...found.image.brokers.keys()].filter((node) => !before.includes(node))
    if (by === 1 ? spare.length === 0 : followers.length < 2) return false
    const target = by === 1 ? [leader, ...followers, random.pick(spare)] : [leader, ...followers.slice(1)]
    const lagging = target.at(-1)!
    const lagMs = uniform(random, LOOK_MS, LAG_MS_MAX)
    this.#faults.note(by === 1 ? "lagInGrowth" : "lagInShrink", `node ${lagging} lags in a move to ${target}`)
    // A learner must first get close enough to be counted.
    const cut = () => this.#faults.cut([[leader, lagging]], lagMs)
    if (by === 1) this.#faults.later(exponential(random, 4 * LOOK_MS), cut)
    else {
      cut()
      yield uniform(random, 0, lagMs)
    }
    for (let orderMs = 0; ; yield LOOK_MS) {
      const now = this.#find(number)
      if (now === undefined) continue
      if (countedOf(now.partition).length !== before.length) return true
      if (now.partition.target.length > 0 || this.#kernel.nowMs() < orderMs) continue
      orderMs = this.#kernel.nowMs() + ORDER_AGAIN_MS
      this.#port.reassign(now.topic, number, target)
    }
  }
}
