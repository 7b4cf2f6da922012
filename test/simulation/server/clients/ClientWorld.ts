/**
 * The state that the simulated clients of a run share: the cluster, its partitions, and the histories of their
 * observations.
 */

import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { Options } from "../../kernel/Options.ts"
import type { BankHistory } from "../BankHistory.ts"
import type { OffsetHistory } from "../OffsetHistory.ts"
import type { RecordHistory } from "../RecordHistory.ts"
import type { ServerCluster } from "../ServerCluster.ts"
import type { TierWatch } from "../tier/TierWatch.ts"
import { ShareWorld } from "./ShareWorld.ts"

export const BANK = "bank"

/** Records that fill most of a block, so that short runs fill segments of the log. */
const LARGE_CHANCE = 0.1
const LARGE_BYTES = 9_000

export interface Place {
  readonly topic: string
  readonly partition: number
}

export const nameOf = ({ topic, partition }: Place): string => `${topic}/${partition}`

export const idOf = (value: Uint8Array | null): string =>
  new TextDecoder().decode(value ?? new Uint8Array(0)).split(" ", 1)[0]!

export class ClientWorld {
  readonly cluster: ServerCluster
  readonly options: Options
  readonly records: RecordHistory
  readonly offsets: OffsetHistory
  readonly bank: BankHistory
  readonly shares: ShareWorld
  /** The partitions of the topics that exist throughout the run. */
  readonly places: ReadonlyArray<Place>
  tiers: TierWatch | undefined
  /** The partitions that have a past, and no clients. */
  oldPlaces: ReadonlyArray<Place> = []
  /** The clients wait while the cluster is being made old. */
  isGrowingOld = false
  #records = 0
  #transfers = 0
  #clients = 0

  constructor(cluster: ServerCluster, records: RecordHistory, offsets: OffsetHistory, bank: BankHistory) {
    this.cluster = cluster
    this.options = cluster.kernel.options
    this.records = records
    this.offsets = offsets
    this.bank = bank
    const { topics, partitions } = this.options
    this.places = Array.from({ length: topics * partitions }, (_, i) => ({
      topic: `topic-${Math.floor(i / partitions)}`,
      partition: i % partitions
    }))
    const names = new Set(this.places.map(({ topic }) => topic))
    this.shares = new ShareWorld(cluster, this.options.tellers > 0 ? [...names, BANK] : [...names])
  }

  /**
   * Creates a client. Each bootstraps from a different broker, because brokers have different metadata and allocate
   * their own producer ids.
   */
  kafka(timeoutMs = this.options.produceTimeoutMs) {
    const brokers = this.cluster.bootstrap.split(",")
    const first = this.#clients++ % brokers.length
    const bootstrap = [...brokers.slice(first), ...brokers.slice(0, first)].join(",")
    return makeKafkaClient({ bootstrap, waitForBroker: true, timeoutMs })
  }

  /** Adds a line to the leftmost column of the trace. */
  say(text: () => string): void {
    this.cluster.kernel.trace(-1, text)
  }

  nextTransfer(): string {
    return `t${this.#transfers++}`
  }

  cover(state: string): void {
    this.cluster.kernel.cover(state)
  }

  batch(random: Prng): { readonly ids: ReadonlyArray<string>; readonly records: ReadonlyArray<RecordInput> } {
    const ids = Array.from({ length: random.between(1, this.options.recordsMax) }, () => `r${this.#records++}`)
    return { ids, records: ids.map((id) => this.#record(random, id)) }
  }

  #record(random: Prng, id: string): RecordInput {
    const bytes = random.chance(LARGE_CHANCE) ? LARGE_BYTES : random.between(0, this.options.recordBytesMax)
    return { value: new TextEncoder().encode(`${id} ${"x".repeat(bytes)}`) }
  }
}
