/** Remembers which topics had never had a record when this client first saw them, although it has written since. */
import * as Effect from "effect/Effect"
import { END, pollOffsets } from "../admin/LogOffsets.ts"
import { type ClientError, clientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { isError } from "../connection/Leaders.ts"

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

  forget(name: string): void {
    this.#topics.delete(name)
  }

  /** Waits for no leader. It fails if the answer depends on a partition that it cannot read. */
  has(name: string): Effect.Effect<boolean, ClientError> {
    const client = this.#client
    return Effect.gen({ self: this }, function* () {
      const metadata = yield* client.atAny(() => client.metadata([name]))
      const { partitions } = yield* client.placement(name)
      const unused = this.#partitionsOf(name)
      const places = [...partitions.keys()].flatMap((partition) =>
        unused.has(partition) ? [] : { topic: name, partition }
      )
      const logs = yield* pollOffsets(client, places, { end: END }, { metadata })
      for (const [at, log] of logs.entries()) if (!isError(log) && log.end === 0) unused.add(places[at]!.partition)
      if (logs.some((log, at) => !isError(log) && !unused.has(places[at]!.partition))) return false
      const error = logs.find(isError)
      // A leader may not know a new topic yet, so its code does not say that the topic is gone.
      return error === undefined || (yield* clientError("timeout", error.message))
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
