/** Remembers which topics had never had a record when this client first saw them, although it has written since. */
import * as Effect from "effect/Effect"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { rangesOf } from "./Pages.ts"

export class UnusedTopics {
  readonly #client: KafkaClient
  /** The unused partitions, by the name of their topic. */
  readonly #topics = new Map<string, { readonly topicId: string | undefined; readonly partitions: Set<number> }>()

  constructor(client: KafkaClient) {
    this.#client = client
  }

  /** Notes a partition that is empty, or whose first record is this client's. */
  add(name: string, partition: number): void {
    this.#partitionsOf(name).add(partition)
  }

  has(name: string): Effect.Effect<boolean, ClientError> {
    return Effect.map(rangesOf(this.#client, name, 0), (ranges) => {
      for (const { partition, end } of ranges) if (end === 0) this.add(name, partition)
      return ranges.every(({ partition }) => this.#partitionsOf(name).has(partition))
    })
  }

  #partitionsOf(name: string): Set<number> {
    const topicId = this.#client.cachedIdOf(name)
    const known = this.#topics.get(name)
    if (known !== undefined && known.topicId === (topicId ?? known.topicId)) return known.partitions
    const partitions = new Set<number>()
    this.#topics.set(name, { topicId, partitions })
    return partitions
  }
}
