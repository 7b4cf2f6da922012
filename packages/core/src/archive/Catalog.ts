/** What an archive contains as of one journal entry: the result of applying a checkpoint and the entries after it. */
import { assert } from "../base/Assert.ts"
import type { ClusterState } from "./ClusterState.ts"
import { nextDeletions } from "./Deletions.ts"
import type { Deletions, Entry, Extent, LastWrite, LogChange, PageSummary, Terms } from "./Format.ts"
import { parseEntryName } from "./Names.ts"

export interface LogName {
  readonly topicId: string
  readonly partition: number
}

/** The extents cover the offsets from `startOffset` to `endOffsetOf(log)`, in order and without gaps. */
export type ArchivedLog = Omit<LogChange, "replaces">

export const logKey = ({ topicId, partition }: LogName): string => `${topicId}/${partition}`

export const endOffsetOf = ({ startOffset, extents }: ArchivedLog): number => extents.at(-1)?.endOffset ?? startOffset

/** Returns the index of the first extent that ends after `offset`. */
export const indexAfter = (extents: ReadonlyArray<Extent>, offset: number): number => {
  let [low, high] = [0, extents.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (extents[middle]!.endOffset <= offset) low = middle + 1
    else high = middle
  }
  return low
}

export const extentAt = (extents: ReadonlyArray<Extent>, offset: number): Extent | undefined => {
  const extent = extents[indexAfter(extents, offset)]
  return extent !== undefined && extent.baseOffset <= offset ? extent : undefined
}

/** Returns the extents that end after `after`, and at `last` at the latest. */
export const extentsEndingIn = (
  { extents }: ArchivedLog,
  after: number,
  last: number = Number.POSITIVE_INFINITY
): ReadonlyArray<Extent> => extents.slice(indexAfter(extents, after), indexAfter(extents, last))

export const extentEndingAt = (log: ArchivedLog, offset: number): Extent | undefined =>
  extentsEndingIn(log, offset - 1, offset)[0]

export const bytesOf = (extents: ReadonlyArray<Extent>): number => extents.reduce((sum, { bytes }) => sum + bytes, 0)

/** `JSON.parse` makes objects and arrays without spare room. */
const slimSummary = ({ level, size, hasUntimed, uses }: PageSummary): PageSummary =>
  Object.assign({ level, size, uses: JSON.parse(JSON.stringify(uses)) as typeof uses }, hasUntimed && { hasUntimed })

/** Returns copies that take less memory than decoded objects, and that share the names in `packs`. `owner` is the default timeline. */
export const slimExtents = (
  extents: ReadonlyArray<Extent>,
  packs: Map<string, string>,
  owner?: string
): ReadonlyArray<Extent> =>
  extents.map((extent) => {
    const { baseOffset, endOffset, epoch, maxTimestamp, packBytes, position, bytes, crc32c, aborted, open } = extent
    const pack = packs.getOrInsert(extent.pack, extent.pack)
    const slim = { baseOffset, endOffset, epoch, maxTimestamp, pack, packBytes, position, bytes, crc32c }
    const { timeline = owner, page } = extent
    return Object.assign(
      slim,
      aborted && { aborted },
      open && { open },
      timeline && { timeline },
      page && { page: slimSummary(page) }
    )
  })

/** Returns whether the extents cover the log from its start, without a gap or an overlap. */
export const isContiguous = ({ startOffset, extents }: ArchivedLog): boolean =>
  extents.every(({ baseOffset }, i) => (i === 0 ? baseOffset <= startOffset : baseOffset === extents[i - 1]!.endOffset))

/** Examines only the extents between the first and the last new one, and copies a long list as rarely as possible. */
export const applyChange = (log: ArchivedLog, { replaces, ...change }: LogChange): ArchivedLog => {
  const [older, added] = [replaces === true ? [] : log.extents, change.extents]
  const kept = indexAfter(older, added[0]?.baseOffset ?? Number.POSITIVE_INFINITY)
  const merged: Array<Extent> = []
  let [next, end] = [0, kept]
  for (; end < older.length && older[end]!.baseOffset < added.at(-1)!.endOffset; end++) {
    const old = older[end]!
    while (next < added.length && added[next]!.baseOffset < old.endOffset) merged.push(added[next++]!)
    if (merged.at(-1)!.endOffset <= old.baseOffset) merged.push(old)
  }
  const all = (kept === older.length ? older : older.slice(0, kept)).concat(merged, added.slice(next), older.slice(end))
  const first = indexAfter(all, change.startOffset)
  return { ...change, extents: first === 0 ? all : all.slice(first) }
}

export class Catalog {
  packsFrom = 0
  terms: Terms | undefined
  /** Undefined until an entry with a name is applied. */
  deletions: Deletions | undefined
  lastWrite: LastWrite | undefined
  #state: ClusterState | undefined
  readonly #logs = new Map<string, ArchivedLog>()

  get isEmpty(): boolean {
    return this.#state === undefined
  }
  get state(): ClusterState {
    assert(this.#state !== undefined, "the first entry of a journal must have the cluster's state")
    return this.#state
  }
  /** The logs that have ever changed. */
  get logs(): ReadonlyArray<ArchivedLog> {
    return [...this.#logs.values()]
  }

  /** A log that no entry has named is empty. */
  log({ topicId, partition }: LogName, key: string = logKey({ topicId, partition })): ArchivedLog {
    return this.#logs.get(key) ?? { topicId, partition, startOffset: 0, extents: [] }
  }

  apply({ name, state, logs, packsFrom, terms, deletions, lastWrite }: Entry): void {
    const entry = parseEntryName(name)
    const before = this.#state?.topics ?? []
    if (entry !== undefined)
      this.deletions = deletions ?? nextDeletions(this.deletions, entry, before, state?.topics ?? before)
    this.lastWrite = lastWrite
    this.terms = terms
    this.packsFrom = packsFrom
    for (const change of logs) {
      const key = logKey(change)
      this.#logs.set(key, applyChange(this.log(change, key), change))
    }
    if (state === undefined) return
    this.#state = state
    const topicIds = new Set(state.topics.map(({ topicId }) => topicId))
    for (const [key, { topicId }] of this.#logs) if (!topicIds.has(topicId)) this.#logs.delete(key)
  }
}
