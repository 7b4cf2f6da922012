/** A consumer with one connection to node 1, which is driven step by step and remembers what it was told. */
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FetchApi, type FetchResponse } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { Effect, Exit } from "effect"
import type { Client } from "../ServerCluster.ts"
import type { Scene } from "../scenes/Scene.ts"

export interface Position {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly fetchOffset: number
  readonly currentLeaderEpoch: number
}

/** What is known about each partition, by key. */
export type View = Map<string, FetchResponse["responses"][number]["partitions"][number]>

const topicsOf = (positions: Iterable<Position>) =>
  [...positions].map((position) => ({ ...position, partitions: [{ ...position, partitionMaxBytes: 1e6 }] }))

const viewOf = ({ responses }: FetchResponse): View =>
  new Map(
    responses.flatMap(({ topic, topicId, partitions }) =>
      partitions.map((one) => [
        `${topic || topicId}/${one.partitionIndex}`,
        { ...one, records: Uint8Array.from(one.records!), abortedTransactions: one.abortedTransactions ?? [] }
      ])
    )
  )

export class Fetcher {
  readonly positions = new Map<string, Position>()
  readonly version: number
  readonly usesSession: boolean
  isolationLevel = 0
  view: View = new Map()
  inFlight = 0
  readonly #scene: Scene
  readonly #client: Client
  #connection: Connection | undefined
  #inSession = new Map<string, Position>()
  #sessionId = 0
  #nextEpoch = 0

  constructor(scene: Scene, version: number, usesSession: boolean) {
    this.#scene = scene
    this.version = version
    this.usesSession = usesSession
    this.#client = scene.cluster.makeClient()
    const keep = (connection: Connection) => {
      this.#connection = connection
      return Effect.never
    }
    scene.start(Effect.flatMap(scene.connection(1), keep), this.#client)
    scene.until("the consumer is connected", () => this.#connection !== undefined)
  }

  seek(position: Position): void {
    this.positions.set(`${this.version >= 13 ? position.topicId : position.topic}/${position.partition}`, position)
  }

  send(maxWaitMs: number): void {
    const positions = new Map(this.positions)
    const request = {
      maxWaitMs,
      minBytes: 1,
      isolationLevel: this.isolationLevel,
      sessionId: this.#sessionId,
      sessionEpoch: this.usesSession ? this.#nextEpoch++ : -1,
      topics: topicsOf([...positions].flatMap(([key, one]) => (this.#inSession.get(key) === one ? [] : one))),
      forgottenTopicsData: [...this.#inSession].flatMap(([key, one]) =>
        positions.has(key) ? [] : { ...one, partitions: [one.partition] }
      )
    }
    if (this.usesSession) this.#inSession = positions
    this.inFlight++
    this.#client.run(this.#connection!.requestIn(FetchApi, this.version, request), (exit) => {
      this.#scene.must("the fetch succeeds", Exit.isSuccess(exit) && exit.value.errorCode === ErrorCode.NONE)
      if (Exit.isSuccess(exit)) this.#learn(exit.value)
      this.inFlight--
    })
  }

  /** A partition that a session's response omits has the same offsets as before, and no records. */
  #learn(response: FetchResponse): void {
    const before = this.view
    this.#sessionId = response.sessionId
    this.view = viewOf(response)
    for (const [key, known] of before) {
      if (this.#inSession.has(key) && !this.view.has(key))
        this.view.set(key, { ...known, records: new Uint8Array(0), abortedTransactions: [] })
    }
  }

  awaitResponses(): void {
    this.#scene.until("all fetches are answered", () => this.inFlight === 0)
  }

  /** Returns what a new connection is told about the same positions. */
  freshView(): View {
    const topics = topicsOf(this.positions.values())
    const request = { maxWaitMs: 0, sessionEpoch: -1, isolationLevel: this.isolationLevel, topics }
    const fetch = Effect.flatMap(this.#scene.connection(1), (one) => one.requestIn(FetchApi, this.version, request))
    return this.#scene.finish("a fresh fetch", Effect.map(fetch, viewOf))
  }
}
