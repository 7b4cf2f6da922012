/**
 * Follows one node's incremental fetch sessions (KIP-227) from the outside. An incremental request lists only the
 * partitions that changed, but filters must see all partitions that it reads.
 *
 * If a fault replaces a partition's result with an error, the broker still believes that the client has the result. The
 * mirror therefore adds the withheld watermarks to the session's next response, unless that has newer ones.
 */
import type { FetchRequest, FetchResponse } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { fieldOf, type Part } from "./Parts.ts"

type TopicResult = FetchResponse["responses"][number]

interface Session {
  readonly parts: Map<string, Part>
  /** Results that the client has not seen, each with a single partition and no records. */
  readonly withheld: Map<string, TopicResult>
}

/** The broker keeps 1,000 sessions by default. */
const SESSIONS_MAX = 2_000

const keyOf = (topic: unknown, partition: number | undefined): string =>
  `${fieldOf(topic, "topic")}/${fieldOf(topic, "topicId")}/${partition}`

const keyed = (parts: ReadonlyArray<Part>): ReadonlyArray<readonly [string, Part]> =>
  parts.flatMap((part) => (part.partition === undefined ? [] : [[keyOf(part.path[0]!.entry, part.partition), part]]))

export class SessionMirror {
  /** Ordered by last use. */
  readonly #sessions = new Map<number, Session>()

  /** Returns all parts that a request reads, given those that it lists. */
  resolve(request: FetchRequest, listed: ReadonlyArray<Part>): ReadonlyArray<Part> {
    const session = request.sessionEpoch > 0 ? this.#sessions.get(request.sessionId) : undefined
    if (session === undefined) return listed
    for (const [key, part] of keyed(listed)) session.parts.set(key, part)
    for (const topic of request.forgottenTopicsData) {
      for (const partition of topic.partitions) session.parts.delete(keyOf(topic, partition))
    }
    return session.parts.size === 0 ? listed : [...session.parts.values()]
  }

  /** Records the broker's response. Returns the results that were withheld earlier and must be added to it. */
  responded(request: FetchRequest, parts: ReadonlyArray<Part>, response: FetchResponse): ReadonlyArray<TopicResult> {
    const known = request.sessionEpoch > 0 ? this.#sessions.get(request.sessionId) : undefined
    this.#sessions.delete(request.sessionId)
    if (response.sessionId === 0) return []
    const session = known ?? { parts: new Map(keyed(parts)), withheld: new Map<string, TopicResult>() }
    this.#sessions.set(response.sessionId, session)
    if (this.#sessions.size > SESSIONS_MAX) this.#sessions.delete(this.#sessions.keys().next().value!)
    if (session.withheld.size === 0) return []
    for (const topic of response.responses) {
      for (const { partitionIndex } of topic.partitions) session.withheld.delete(keyOf(topic, partitionIndex))
    }
    const owed = [...session.withheld].flatMap(([key, result]) => (session.parts.has(key) ? [result] : []))
    session.withheld.clear()
    return owed
  }

  /** Records that the client will not get the results of these parts. */
  withhold(response: FetchResponse, parts: ReadonlyArray<Part>): void {
    const session = this.#sessions.get(response.sessionId)
    const failed = new Map(keyed(parts))
    for (const topic of response.responses) {
      for (const result of topic.partitions) {
        const key = keyOf(topic, result.partitionIndex)
        if (!failed.has(key)) continue
        session?.withheld.set(key, { ...topic, partitions: [{ ...result, records: new Uint8Array(0) }] })
      }
    }
  }
}
