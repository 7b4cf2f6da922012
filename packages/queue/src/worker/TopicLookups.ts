/** Looks up the topics of all workers of a queue in one request, which also keeps the client's cached metadata fresh. */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"

const LOOK_INTERVAL_MS = 1_200

/** The error code of each topic, by its name. */
export type TopicCodes = ReadonlyMap<string | null, number>

interface Look {
  readonly names: Set<string>
  readonly codes: Deferred.Deferred<TopicCodes, ClientError>
  readonly hurried: Deferred.Deferred<void>
}

export class TopicLookups {
  readonly #client: KafkaClient
  readonly #scope: Scope.Scope
  #next: Look | undefined

  constructor(client: KafkaClient, scope: Scope.Scope) {
    this.#client = client
    this.#scope = scope
  }

  readonly now = (names: ReadonlyArray<string>): Effect.Effect<TopicCodes, ClientError> =>
    Effect.map(
      this.#client.retry(() => this.#client.metadata(names)),
      ({ topics }) => new Map(topics.map(({ name, errorCode }) => [name, errorCode]))
    )

  /** Adds the topics to the next shared request, and waits for its response. */
  readonly next = (names: ReadonlyArray<string>): Effect.Effect<TopicCodes, ClientError> =>
    Effect.suspend(() => {
      const isFirst = this.#next === undefined
      this.#next ??= { names: new Set(), codes: Deferred.makeUnsafe(), hurried: Deferred.makeUnsafe() }
      const look = this.#next
      for (const name of names) look.names.add(name)
      return Effect.as(isFirst ? Effect.forkIn(this.#send(look), this.#scope) : Effect.void, look.codes)
    }).pipe(Effect.uninterruptible, Effect.flatMap(Deferred.await))

  /** Sends the next request now, because this queue may have created one of the topics. */
  readonly hurry = (): void => {
    if (this.#next !== undefined) Deferred.doneUnsafe(this.#next.hurried, Effect.void)
  }

  #send({ names, codes, hurried }: Look): Effect.Effect<unknown> {
    return Effect.flatMap(Effect.timeoutOption(Deferred.await(hurried), LOOK_INTERVAL_MS), () => {
      this.#next = undefined
      return Deferred.into(this.now([...names]), codes)
    })
  }
}
