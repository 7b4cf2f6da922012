/** Writes archives entry by entry. Each entry adds one record to one log, in a pack of its own. */
import { clusterStateOf } from "@chronik-effect/core/archive/ClusterState.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import {
  type EntryKind,
  type EntryName,
  formatEntryName,
  keyOf,
  NO_PARENT,
  packName,
  TIMELINES
} from "@chronik-effect/core/archive/Names.ts"
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import { defaultBrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { emptyImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { setBaseOffset } from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import { putDocument } from "../../src/archive/Documents.ts"
import { MemoryStore } from "../objects/MemoryStore.ts"

const FORMAT_WITHOUT_SPARES = 2

const state = {
  ...clusterStateOf(emptyImage(""), defaultBrokerConfig()),
  topics: [{ name: "orders", topicId: "t", internal: false, partitions: 1, replicationFactor: 1, configs: {} }]
}

export class TestArchive extends MemoryStore {
  override pageObjects = 3

  /**
   * Writes a timeline whose id repeats `letter`. The script has one time per entry, with these marks: `+` progress,
   * `~` partial, `x` beside the chain, `c` with a checkpoint, `e` the earlier records have expired.
   */
  timeline(letter: string, script: string, parent?: string, alter?: (batch: Uint8Array) => void): this {
    const timeline = letter.repeat(16)
    const put = (key: string, document: object) =>
      Effect.runSync(putDocument(this, FORMAT_WITHOUT_SPARES, key, document))
    put(TIMELINES + timeline, { id: timeline, clusterId: letter, parent: parent?.repeat(16) })
    let head: EntryName | undefined
    let extents: Array<Extent> = []
    for (const word of script.match(/\S+/g) ?? []) {
      const [sequence, timeMs] = [(head?.sequence ?? 0) + 1, Number.parseInt(word, 10)]
      const kind: EntryKind = word.includes("+") ? "progress" : word.includes("~") ? "partial" : "point"
      const name = { sequence, timeMs, kind, writer: "1", id: `${timeMs}`, parent: head?.id ?? NO_PARENT }
      const batch = buildBatch([{ value: Uint8Array.of(1) }])
      setBaseOffset(batch, 0, sequence - 1)
      alter?.(batch)
      const [pack, bytes] = [packName(sequence, name.id), batch.length]
      const offsets = { baseOffset: sequence - 1, endOffset: sequence, epoch: 0, maxTimestamp: 0 }
      const extent = { ...offsets, pack, packBytes: bytes, position: 0, bytes, crc32c: crc32c(batch, 0, bytes) }
      const all = word.includes("e") ? [extent] : [...extents, extent]
      const log = {
        topicId: "t",
        partition: 0,
        startOffset: all[0]!.baseOffset,
        ...(kind === "partial" && { behindSinceMs: 5 })
      }
      const entry = { name: formatEntryName(name), state, packsFrom: sequence }
      put(keyOf(timeline, "journal", entry.name), { ...entry, logs: [{ ...log, extents: [extent] }] })
      if (word.includes("x")) continue
      this.objects.set(keyOf(timeline, "packs", pack), batch)
      if (word.includes("c"))
        put(keyOf(timeline, "checkpoints", entry.name), { ...entry, logs: [{ ...log, extents: all }] })
      head = name
      extents = all
    }
    return this
  }

  without(pattern: RegExp): this {
    for (const key of this.objects.keys()) if (pattern.test(key)) this.objects.delete(key)
    return this
  }

  truncating(pattern: RegExp): this {
    for (const [key, bytes] of this.objects) if (pattern.test(key)) this.objects.set(key, bytes.subarray(0, 30))
    return this
  }
}

export const archiveOf = (script: string): TestArchive => new TestArchive().timeline("a", script)
