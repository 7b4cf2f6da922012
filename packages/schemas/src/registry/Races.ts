/**
 * Finds the writes that lost a race in a topic that Redpanda wrote. Any of its nodes may write. A key has `seq`, the
 * offset that the node expected, and the record counts only if it got that offset. A tombstone always counts.
 *
 * A copy has other offsets, so this class tracks the lowest offset that the next record can have had in the original.
 */
import type { RegistryRecord } from "./Records.ts"

export class Races {
  #nextOffset = 0
  /** Whether each write has lost, by its key. A mirror may repeat a record, which took only one offset. */
  readonly #writes = new Map<string, boolean>()
  readonly #tombstones = new Set<string>()

  hasLost({ race, value }: RegistryRecord): boolean {
    return race !== undefined && value !== undefined && (this.#writes.get(race.key) ?? race.seq < this.#nextOffset)
  }

  replay(record: RegistryRecord): void {
    const { race, value } = record
    if (race === undefined || (value === undefined ? this.#tombstones : this.#writes).has(race.key)) return
    if (value === undefined) this.#tombstones.add(race.key)
    else this.#writes.set(race.key, this.hasLost(record))
    this.#nextOffset = Math.max(this.#nextOffset, race.seq) + 1
  }
}
