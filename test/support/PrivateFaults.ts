/**
 * Faults for the private calls of restores and mirrors, which the test kit's faults do not strike. They act in the
 * clients of this process, and end with the test.
 */
import { clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import {
  CommitMirrorOffsetsApi,
  type CommitMirrorOffsetsRequest
} from "@chronik-effect/core/protocol/private/CommitMirrorOffsets.ts"
import { ImportBatchesApi, type ImportBatchesRequest } from "@chronik-effect/core/protocol/private/ImportBatches.ts"
import { Deferred, Effect } from "effect"
import { onTestFinished } from "vitest"

type Send = ReturnType<Connection["requestIn"]>
type Matches = (request: never, connection: Connection) => Effect.Effect<boolean, Effect.Error<Send>>

class PrivateFault {
  /** The number of calls that the fault has struck. */
  hits = 0
  #strike: ((send: Send, connection: Connection) => Send) | undefined
  readonly #held: PromiseWithResolvers<void> = Promise.withResolvers()
  readonly #removed: Deferred.Deferred<void> = Deferred.makeUnsafe()
  /** Resolves when the fault holds its first call. */
  readonly isHolding: Promise<void> = this.#held.promise

  constructor(struck: Pick<Api, "key">, matches: Matches) {
    const { requestIn } = Connection.prototype
    const strike = (send: Send, connection: Connection): Send => this.#strike?.(send, connection) ?? send
    Connection.prototype.requestIn = function (this: Connection, api, version, request, waitMs) {
      const send: Send = requestIn.call(this, api, version, request as never, waitMs)
      if (api.key !== struck.key) return send
      return Effect.flatMap(matches(request as never, this), (is) => (is ? strike(send, this) : send))
    } as Connection["requestIn"]
    onTestFinished(() => {
      this.remove()
      Connection.prototype.requestIn = requestIn
    })
  }

  /** Answers each import with this error, instead of sending it. */
  error(name: keyof typeof ErrorCode): this {
    this.#strike = () => {
      this.hits++
      return Effect.succeed({ errorCode: ErrorCode[name], errorMessage: null, endOffset: -1, throttleTimeMs: 0 })
    }
    return this
  }

  /** Closes the connection instead of delivering the response, for this many calls. */
  loseResponses(count: number): this {
    this.#strike = (send, connection) =>
      Effect.tap(send, () => {
        if (this.hits === count) return Effect.void
        this.hits++
        connection.close(clientError("closed", "The test has closed the connection."))
        return connection.closed
      })
    return this
  }

  /** Holds each request, or its response, until `remove`. It is lost if its connection closes meanwhile. */
  hold(phase: "before" | "after" = "before"): this {
    this.#strike = (send, connection) => {
      const wait = Effect.suspend(() => {
        this.hits++
        this.#held.resolve()
        return Effect.raceFirst(connection.closed, Deferred.await(this.#removed))
      })
      return phase === "before" ? Effect.andThen(wait, send) : Effect.tap(send, wait)
    }
    return this
  }

  remove(): void {
    this.#strike = undefined
    Deferred.doneUnsafe(this.#removed, Effect.void)
  }
}

/** Selects the imports into a topic. With `hasRecords`, it leaves out those that only ask for the end of the log. */
export const onImports = (name: string, { hasRecords = false } = {}): PrivateFault =>
  new PrivateFault(ImportBatchesApi, ({ topicId, records }: ImportBatchesRequest, connection) =>
    Effect.map(
      connection.request(MetadataApi, { topics: [{ name }], allowAutoTopicCreation: false }),
      ({ topics }) => topics[0]?.topicId === topicId && (!hasRecords || records.length > 0)
    )
  )

/** Selects a mirror's commits of this offset. */
export const onMirrorCommits = (group: string, offset: number): PrivateFault =>
  new PrivateFault(CommitMirrorOffsetsApi, ({ groupId, topics }: CommitMirrorOffsetsRequest) =>
    Effect.succeed(
      groupId === group && topics.some(({ partitions }) => partitions.some((one) => one.offset === offset))
    )
  )
