/**
 * Counts the bytes that the archive uploads for one tiered topic under a steady load, with the default settings.
 *
 * The draft, the catalog, the plans for merges and pages, and the encoding of documents are real. The order of a round,
 * the disk and the uploader are models, and no records exist. Nothing fails, and nothing is deleted.
 */
import { bytesOf, Catalog, extentsEndingIn } from "@chronik-effect/core/archive/Catalog.ts"
import { Draft, type DraftCut, type UploadTask } from "@chronik-effect/core/archive/Draft.ts"
import { type Extent, type LogChange, PAGED_FORMAT } from "@chronik-effect/core/archive/Format.ts"
import { packName } from "@chronik-effect/core/archive/Names.ts"
import { planPages } from "@chronik-effect/core/archive/PagePlan.ts"
import { sealedExtent } from "@chronik-effect/core/archive/Pages.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { atOnce } from "@chronik-effect/core/base/Work.ts"
import { CHECKPOINT_INTERVAL } from "@chronik-effect/server/archive/rounds/Rounds.ts"
import { Tuning } from "@chronik-effect/server/archive/service/Tuning.ts"
import { putDocument } from "@chronik-effect/transfer/archive/Documents.ts"
import { writeEntry } from "@chronik-effect/transfer/archive/Journal.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect } from "effect"
import { MemoryStore } from "../../../packages/transfer/test/objects/MemoryStore.ts"

const ROUND_SECONDS = 5
const RECORD_BYTES = 100
/** What a node that uploads 50 MB/s can merge in a round. */
const MERGE_BYTES_MAX = 62_500_000
const TIMELINE = "0123456789abcdef"
const topicId = "q1Sh-9_ISia_zwGINzRvyQ"
const { packBytes, readBytes, mergeInterval, pageExtents } = Tuning.defaultValue()

export interface Load {
  readonly partitions: number
  /** The bytes per second of each simulated partition. They may be a sample, if all partitions are alike. */
  readonly rates: ReadonlyArray<number>
  readonly hours: number
  readonly localHours: number
  readonly segmentBytes: number
  readonly waitingExtents: number
}

type Kind = "packs" | "entries" | "checkpoints" | "pages"
/** The uploads per byte of records, and the most extents in memory, scaled to all partitions. */
export type Uploads = Readonly<Record<Kind | "total" | "extentsMax", number>>

class Model {
  readonly #load: Load
  readonly #random = new Prng(1)
  readonly #catalog = new Catalog()
  readonly #draft = new Draft(this.#catalog)
  readonly #logs: ReadonlyArray<{ readonly rate: number; endOffset: number; tierEnd: number }>
  readonly #pages = new Map<string, ReadonlyArray<Extent>>()
  readonly #bytes: Record<Kind, number> = { packs: 0, entries: 0, checkpoints: 0, pages: 0 }
  /** The partitions that each simulated one stands for. */
  readonly #weight: number
  #sequence = 0

  constructor(load: Load) {
    this.#load = load
    this.#logs = load.rates.map((rate) => ({ rate, endOffset: 0, tierEnd: 0 }))
    this.#weight = load.partitions / load.rates.length
  }

  *run(): Effect.fn.Return<Uploads, unknown> {
    const changes: Array<LogChange> = []
    let extentsMax = 0
    while (++this.#sequence * ROUND_SECONDS <= this.#load.hours * 3_600) {
      changes.push(...(yield* this.#round()))
      // A sample's changes are encoded when they fill an entry. They name more packs than a real one, so it is larger.
      if (this.#sequence % this.#weight === 0) yield* this.#write("entries", changes.splice(0))
      const { logs } = this.#catalog
      if (this.#sequence % CHECKPOINT_INTERVAL === 0) yield* this.#write("checkpoints", logs)
      extentsMax = Math.max(extentsMax, this.#weight * logs.reduce((sum, { extents }) => sum + extents.length, 0))
    }
    const written = RECORD_BYTES * this.#logs.reduce((sum, { endOffset }) => sum + endOffset, 0)
    const ratios = { ...this.#bytes }
    for (const kind of Object.keys(ratios) as Array<Kind>) ratios[kind] /= written
    return { ...ratios, total: Object.values(ratios).reduce((a, b) => a + b), extentsMax }
  }

  *#round(): Effect.fn.Return<ReadonlyArray<LogChange>, unknown> {
    const [draft, sequence] = [this.#draft, this.#sequence]
    const cuts = this.#logs.map((_, partition) => this.#produce(partition))
    draft.begin(cuts, new Set([topicId]), new Set())
    this.#upload(draft.requiredTasks(), Number.POSITIVE_INFINITY)
    const isPlanned = sequence % mergeInterval === 0
    if (isPlanned) atOnce(draft.planRewrites(sequence, mergeInterval, this.#load.waitingExtents / this.#weight))
    draft.planBeforeOffload()
    this.#upload(draft.optionalTasks(), MERGE_BYTES_MAX / this.#weight)
    if (isPlanned) for (const cut of cuts) yield* this.#seal(cut)
    const entry = { name: "", ...draft.entry(sequence) }
    this.#catalog.apply(entry)
    draft.committed()
    for (const cut of cuts) this.#offload(cut)
    return entry.logs
  }

  /** A round's bytes vary by half of their mean. */
  #produce(partition: number): DraftCut {
    const log = this.#logs[partition]!
    const mean = (log.rate * ROUND_SECONDS) / RECORD_BYTES
    log.endOffset += Math.floor(mean * (0.5 + this.#random.fraction()) + this.#random.fraction())
    const { rate, endOffset, tierEnd } = log
    const { localHours, segmentBytes } = this.#load
    const expiredBytes = Math.max(0, endOffset * RECORD_BYTES - rate * localHours * 3_600)
    const offloadOffset = Math.floor((expiredBytes - (expiredBytes % segmentBytes)) / RECORD_BYTES)
    const tiered = {
      localOffset: Math.min(offloadOffset, tierEnd),
      offloadOffset,
      stableOffset: endOffset,
      retentionMs: -1
    }
    const cut = {
      topicId,
      partition,
      leader: 1,
      leaderEpoch: 0,
      epoch: 0,
      startOffset: 0,
      endOffset,
      isImporting: false,
      tiered
    }
    return tierEnd > 0 ? Object.assign(cut, { tierEnd }) : cut
  }

  #newName(): string {
    return packName(this.#sequence, [0, 1].map(() => this.#random.uint32().toString(16)).join(""))
  }

  /** A pack ends with the read that fills it. In a sample, other partitions have filled a part of the first. */
  #upload(tasks: ReadonlyArray<UploadTask>, bytesMax: number): void {
    const endBytes = this.#bytes.packs + bytesMax
    let position = this.#weight === 1 ? 0 : this.#random.uint32() % packBytes
    let baseOffset = tasks[0]?.range.baseOffset ?? 0
    for (let index = 0; index < tasks.length && this.#bytes.packs < endBytes; position = 0) {
      const pack = this.#newName()
      const pieces: Array<[UploadTask, Extent]> = []
      while (index < tasks.length && position < packBytes) {
        const task = tasks[index]!
        const room = Math.ceil((packBytes - position) / readBytes) * readBytes
        const endOffset = Math.min(task.range.endOffset, baseOffset + Math.ceil(room / RECORD_BYTES))
        const [bytes, crc32c] = [(endOffset - baseOffset) * RECORD_BYTES, this.#random.uint32()]
        const maxTimestamp = 1.8e12 + Math.floor((this.#sequence + this.#random.fraction()) * ROUND_SECONDS * 1_000)
        pieces.push([task, { baseOffset, endOffset, epoch: 0, maxTimestamp, pack, packBytes, position, bytes, crc32c }])
        position += bytes
        baseOffset = endOffset < task.range.endOffset ? endOffset : (tasks[++index]?.range.baseOffset ?? 0)
      }
      const bytes = bytesOf(pieces.map(([, extent]) => extent))
      this.#bytes.packs += bytes
      for (const [task, extent] of pieces) this.#draft.accept(task, { extents: [{ ...extent, packBytes: bytes }] })
    }
  }

  *#seal(cut: DraftCut): Effect.fn.Return<void, unknown> {
    const draft = this.#draft
    const limits = { pageExtents, tierEnd: cut.tierEnd ?? 0, localOffset: cut.tiered!.localOffset }
    const rules = { ...limits, pinned: draft.rewritesOf(cut)!, unreadable: new Set<string>() }
    for (const { parts, opened, seals } of planPages(draft.log(cut).extents, rules)) {
      const extents = parts.flatMap((part) => (opened.includes(part) ? this.#pages.get(part.pack)! : [part]))
      const name = this.#newName()
      this.#pages.set(name, extents)
      if (seals) yield* putDocument(this.#counter("pages"), PAGED_FORMAT, name, { name, extents })
      draft.repage(cut, seals ? [sealedExtent(TIMELINE, name, extents)] : extents)
    }
  }

  #offload(cut: DraftCut): void {
    const [log, { offloadOffset }] = [this.#logs[cut.partition]!, cut.tiered!]
    if (offloadOffset <= log.tierEnd) return
    const due = extentsEndingIn(this.#catalog.log(cut), log.tierEnd).filter((one) => one.baseOffset < offloadOffset)
    if (this.#draft.delaysOffload(cut, due)) return
    log.tierEnd = due.at(-1)!.endOffset
    this.#draft.cancelRewritesBelow(cut, log.tierEnd)
  }

  #write(kind: Kind, logs: ReadonlyArray<LogChange>): Effect.Effect<unknown, unknown> {
    return writeEntry(this.#counter(kind), PAGED_FORMAT, TIMELINE, "journal", {
      name: this.#newName(),
      logs,
      packsFrom: 0
    })
  }

  /** Returns a store that counts each document twice, for its spare. */
  #counter(kind: Kind): ObjectStore {
    const put: ObjectStore["put"] = (_, chunks) =>
      Effect.sync(() => {
        for (const { length } of chunks) this.#bytes[kind] += 2 * length
      })
    return { ...new MemoryStore(), put }
  }
}

export const simulateUploads = (load: Load): Promise<Uploads> =>
  Effect.runPromise(Effect.gen(() => new Model(load).run()))
