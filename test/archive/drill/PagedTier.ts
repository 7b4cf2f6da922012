/** A tiered topic with enough extents for a page. The first cluster writes it, and all later ones inherit it. */
import assert from "node:assert/strict"
import { setTimeout as pause } from "node:timers/promises"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { LARGE_BYTES } from "@chronik-effect/core/archive/MergePlan.ts"
import { Effect } from "effect"
import { makeProducer } from "../../support/Producer.ts"
import { readPartition } from "../../support/ReadRecords.ts"
import { lastConsistentPoint, withStore } from "./ConsistentPoint.ts"
import { type DrillCluster, USER } from "./DrillCluster.ts"

const TOPIC = "scans"
const CONFIGS = {
  "remote.storage.enable": "true",
  "local.retention.bytes": "0",
  "segment.ms": "1",
  "max.message.bytes": String(2 * LARGE_BYTES)
}
const RECORDS_MAX = 100
const EXPIRY_SECONDS_MAX = 300

const valueAt = (offset: number): Buffer => Buffer.alloc(LARGE_BYTES, offset)

export class PagedTier {
  readonly #location: string
  #endOffset = 0
  /** The timeline of the first cluster. */
  #timeline = ""

  /** `location` must not be behind the failing proxy. */
  constructor(location: string) {
    this.#location = location
  }

  async fill(site: DrillCluster): Promise<void> {
    await site.admin.createTopic({ topic: TOPIC, partitions: 1, configs: CONFIGS })
    do {
      assert(this.#endOffset < RECORDS_MAX, "the archiver seals no page")
      const records = [{ value: valueAt(this.#endOffset++), timestamp: Date.now() }]
      await site.as(USER, (client) => Effect.flatMap(makeProducer(client), ({ send }) => send(TOPIC, 0, records)))
      this.#timeline = (await site.admin.syncArchive()).timeline!
    } while (!(await this.#extents()).some(({ page }) => page !== undefined))
  }

  async read(site: DrillCluster): Promise<void> {
    const records = await site.as(USER, (client) => readPartition(client, TOPIC, 0, 0, this.#endOffset))
    assert.equal(records.filter(({ offset, value }) => valueAt(offset).equals(value!)).length, this.#endOffset)
  }

  /** Waits until the first timeline has expired and has lost its journal. Its packs and its page must still be in use. */
  async outliveTimeline(): Promise<void> {
    const count = async (folder: string): Promise<number> =>
      (await withStore(this.#location, (store) => store.list(`${this.#timeline}/${folder}/`))).objects.length
    for (let seconds = 0; (await count("checkpoints")) > 0; seconds++) {
      assert(seconds < EXPIRY_SECONDS_MAX, `timeline ${this.#timeline} does not expire`)
      await pause(1_000)
    }
    const shared = (await this.#extents()).filter(({ timeline }) => timeline === this.#timeline)
    const kinds = new Set(shared.map(({ page }) => (page ? "pages" : "packs")))
    assert.deepEqual(kinds, new Set(["packs", "pages"]), "the restores have copied the tier")
  }

  async #extents(): Promise<ReadonlyArray<Extent>> {
    const { catalog } = await withStore(this.#location, lastConsistentPoint)
    const { topicId } = catalog.state.topics.find(({ name }) => name === TOPIC)!
    return catalog.log({ topicId, partition: 0 }).extents
  }
}
