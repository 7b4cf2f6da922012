/** A consumer. Each fetch reads one partition, from its last position or from the start, usually at the leader. */
import type { Connection } from "./Connection.ts"

const BYTES_MAX = 2_000
const SKIP_MAX = 50

export class Reader {
  readonly #at: Connection
  readonly #positions = new Map<string, number>()

  constructor(connection: Connection) {
    this.#at = connection
    connection.every(connection.options.fetchEveryMs, "fetch", () => this.#fetch())
  }

  #fetch(): void {
    const at = this.#at
    if (at.image === undefined || at.random.chance(0.1)) at.refresh(() => {})
    const place = at.anyPartition()
    if (place === undefined) return
    const { topicId } = place.topic
    const { partition } = place.partition
    const key = `${topicId}-${partition}`
    if (at.random.chance(0.02)) this.#positions.delete(key)
    const offset = this.#positions.get(key) ?? 0
    const node = at.random.chance(0.9) ? at.leaderOf(topicId, partition) : at.anyNode()
    at.ask(node, { _tag: "Fetch", topicId, partition, offset, bytesMax: BYTES_MAX }, (response) => {
      if (response === undefined) return
      at.world.cover(`client.fetch ${response.error}`)
      // The offset is below the log start, or beyond the end after an unclean election, so continue from a nearby
      // offset.
      if (response.error === "OFFSET_OUT_OF_RANGE") this.#positions.set(key, at.random.below(offset + SKIP_MAX))
      if (response.error !== "NONE") return at.refresh(() => {})
      const { client } = at
      const { highWatermark } = response
      const records = response.batches
        .flatMap(({ baseOffset, batch }) => batch.ids.map((id, i) => ({ id, offset: baseOffset + i })))
        .filter((record) => record.offset >= offset)
      at.world.observe({ _tag: "Fetched", client, topicId, partition, node, offset, records, highWatermark })
      const last = response.batches.at(-1)
      this.#positions.set(
        key,
        last === undefined ? offset : last.baseOffset + last.batch.ids.length + (last.batch.gap ?? 0)
      )
    })
  }
}
