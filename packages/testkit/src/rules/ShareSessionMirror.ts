/**
 * Follows one node's share sessions from the outside. A ShareFetch lists only the partitions that it adds or
 * acknowledges, but filters must see all partitions that it reads.
 *
 * A partition that a fault has failed must not acquire records. The mirror therefore removes it from the broker's
 * session, and adds it again with the next request.
 */
import type { ShareFetchRequest } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import { fieldOf, type Part, type Struct, withOnly } from "./Parts.ts"

interface Session {
  /** The partitions by topic id. */
  readonly topics: Map<string, Set<number>>
  /** Whether the broker's session lacks some of them. */
  isPartial: boolean
}

/** The broker keeps 2,000 sessions by default. */
const SESSIONS_MAX = 4_000
const PARTITIONS_MAX = 10_000

const keyOf = ({ groupId, memberId }: ShareFetchRequest): string => JSON.stringify([groupId, memberId])

export class ShareSessionMirror {
  /** Ordered by last use. */
  readonly #sessions = new Map<string, Session>()

  /** Returns a copy of the request that lists all partitions of its session. */
  resolve(request: ShareFetchRequest): ShareFetchRequest {
    const key = keyOf(request)
    const session: Session | undefined =
      request.shareSessionEpoch === 0 ? { topics: new Map(), isPartial: false } : this.#sessions.get(key)
    this.#sessions.delete(key)
    if (session === undefined || request.shareSessionEpoch < 0) return request
    const listed = Map.groupBy(request.topics, ({ topicId }) => topicId)
    for (const { topicId, partitions } of request.topics) {
      const known = session.topics.getOrInsertComputed(topicId, () => new Set())
      for (const { partitionIndex } of partitions) known.add(partitionIndex)
    }
    for (const { topicId, partitions } of request.forgottenTopicsData) {
      for (const partition of partitions) session.topics.get(topicId)?.delete(partition)
    }
    const topics = [...session.topics].flatMap(([topicId, known]) => {
      if (known.size === 0) session.topics.delete(topicId)
      const own = listed.get(topicId)?.flatMap(({ partitions }) => partitions) ?? []
      const named = new Set(own.map(({ partitionIndex }) => partitionIndex))
      const implied = [...known].filter((partition) => !named.has(partition))
      const partitions = [
        ...own,
        ...implied.map((partitionIndex) => ({ partitionIndex, partitionMaxBytes: 0, acknowledgementBatches: [] }))
      ]
      return partitions.length === 0 ? [] : [{ topicId, partitions }]
    })
    const size = topics.reduce((sum, { partitions }) => sum + partitions.length, 0)
    if (size <= PARTITIONS_MAX) this.#sessions.set(key, session)
    if (this.#sessions.size > SESSIONS_MAX) this.#sessions.delete(this.#sessions.keys().next().value!)
    return { ...request, topics }
  }

  /** Returns the request that the broker must get, so that it serves only the `kept` parts. */
  forward(request: ShareFetchRequest, kept: ReadonlyArray<Part>, failed: ReadonlyArray<Part>): Struct {
    const session = this.#sessions.get(keyOf(request))
    if (failed.length === 0 && session?.isPartial !== true) return request
    if (session !== undefined) session.isPartial = failed.length > 0
    const forgotten = (request.shareSessionEpoch > 0 ? failed : []).flatMap(({ path, partition }) =>
      partition === undefined ? [] : [{ topicId: fieldOf(path[0]!.entry, "topicId"), partitions: [partition] }]
    )
    return {
      ...withOnly("ShareFetch", request, kept),
      forgottenTopicsData: [...request.forgottenTopicsData, ...forgotten],
      maxWaitMs: failed.length > 0 ? 0 : request.maxWaitMs
    }
  }
}
