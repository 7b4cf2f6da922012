/** The extents that wait to be moved out of sparse packs. Forgetting one is harmless, because a later sweep finds it again. */
import { type ArchivedLog, extentAt, type LogName, logKey } from "./Catalog.ts"
import type { Extent } from "./Format.ts"

const WAITING_MAX = 16_384
/** The logs whose pages are open for this at once. */
const LOGS_MAX = 16

export class Relocations {
  size = 0
  /** By log, the pack of each extent's last offset. */
  readonly #waiting = new Map<string, Map<number, string>>()
  #active: ReadonlyArray<LogName> = []

  /** Returns false if too many are waiting. */
  add(log: LogName, { endOffset, pack }: Pick<Extent, "endOffset" | "pack">): boolean {
    if (this.size >= WAITING_MAX) return false
    const packs = this.#waiting.getOrInsertComputed(logKey(log), () => new Map())
    if (!packs.has(endOffset - 1)) this.size++
    packs.set(endOffset - 1, pack)
    return true
  }

  /** Returns the logs to continue with, and forgets those that are not among `logs`. */
  due<Log extends LogName>(logs: ReadonlyArray<Log>, hasRewrites: (log: LogName) => boolean): ReadonlyArray<Log> {
    if (this.size === 0) return []
    const byKey = new Map(logs.map((log) => [logKey(log), log]))
    const busy = this.#active.filter(hasRewrites)
    const due: Array<Log> = []
    for (const [key, packs] of this.#waiting) {
      const log = byKey.get(key)
      if (log === undefined) {
        this.size -= packs.size
        this.#waiting.delete(key)
      } else if (busy.length + due.length < LOGS_MAX && !hasRewrites(log)) due.push(log)
    }
    this.#active = [...busy, ...due]
    return due
  }

  /** Returns the offset whose pages a due log should open. */
  nextOffset(log: LogName): number {
    return this.#waiting.get(logKey(log))!.keys().next().value!
  }

  /** Returns the packs of the waiting extents that are in no page now. Forgets them, and those of a page still at `offset`. */
  take(log: ArchivedLog, offset: number): ReadonlySet<string> {
    const waiting = this.#waiting.get(logKey(log))!
    const packs = new Set<string>()
    for (const [last, pack] of waiting) {
      const extent = extentAt(log.extents, last)
      if (extent?.page !== undefined && extent !== extentAt(log.extents, offset)) continue
      if (extent?.pack === pack) packs.add(pack)
      waiting.delete(last)
      this.size--
    }
    if (waiting.size === 0) this.#waiting.delete(logKey(log))
    return packs
  }
}
