/**
 * Recovers the manifest at startup: loads the checkpoint, and replays the write-ahead log (WAL) from its address with
 * the same methods that a running node uses. A clean shutdown differs only in that there is nothing to replay. The
 * decisions are in `core/log/RecoveryCases`.
 */
import { AssertionError } from "@chronik-effect/core/base/Assert.ts"
import { decodeEdit, type Edit } from "@chronik-effect/core/log/Edit.ts"
import type { ReadonlyLogManifest } from "@chronik-effect/core/log/LogManifest.ts"
import { Manifest } from "@chronik-effect/core/log/Manifest.ts"
import { BATCH_CASES, CHECKPOINT_CASES, decide, EDIT_CASES } from "@chronik-effect/core/log/RecoveryCases.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { isBatchKind, WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { Effect, type Scope } from "effect"
import type { Disk, DiskError } from "../../io/disk/Disk.ts"
import type { Observability } from "../../observe/Observability.ts"
import { CHECKPOINT_FILE, TOPICS_DIRECTORY } from "../directory/Entries.ts"
import { LOG_SUFFIX, segmentName } from "../segment/Names.ts"
import { attempt, damageIn, type StorageError } from "../segment/StorageError.ts"
import { WalCorrupt, type WalFailed, type WalRecordVisitor } from "../wal/Wal.ts"
import { CheckpointLost, readCheckpoint } from "./Checkpoint.ts"
import { secureDirectWrite } from "./DirectWriteCheck.ts"
import { Journal, type JournalParts } from "./Journal.ts"
import { ReplayedHeaders } from "./ReplayedHeaders.ts"

export type RecoveryError = CheckpointLost | WalCorrupt | WalFailed | StorageError | DiskError

export interface Recovered {
  readonly journal: Journal
  /** The logs that lost a torn direct write. */
  readonly torn: ReadonlySet<number>
  /** The files that the skipped direct writes went to, as paths. */
  readonly skipped: ReadonlySet<string>
  /** The incarnations with a direct write that could not be read, and why. */
  readonly unverified: ReadonlyMap<ReadonlyLogManifest, string>
  readonly headers: ReplayedHeaders
}

const LASTING: ReadonlySet<Edit["_tag"]> = new Set([
  "Promise",
  "Drop",
  "ReleaseKept",
  "Delete",
  "Claim",
  "Release",
  "Noop"
])

class Replay {
  readonly torn = new Set<number>()
  readonly skipped = new Set<string>()
  readonly unverified = new Map<ReadonlyLogManifest, string>()
  readonly headers = new ReplayedHeaders()
  readonly #parts: JournalParts
  readonly #manifest: Manifest
  readonly #from: number
  #hasDecided = false

  constructor(parts: JournalParts, manifest: Manifest, from: number) {
    this.#parts = parts
    this.#manifest = manifest
    this.#from = from
  }

  /** Whether the replay made a decision that a later replay could make differently. */
  get hasDecided(): boolean {
    return this.#hasDecided
  }

  /** Throws `AssertionError` if the WAL does not continue the manifest. */
  run(): void {
    this.#parts.wal.recovered.frames(this.#visit, this.#from)
    for (const logId of this.#manifest.logs.keys()) this.#checkBatches(logId)
  }

  readonly #visit: WalRecordVisitor = (kind, logId, address, bytes, at, length) => {
    if (address <= this.#from) return
    if (kind === WalRecordKind.Edit) return this.#edit(logId, address, bytes.subarray(at, at + length))
    if (this.torn.has(logId)) return
    if (isBatchKind(kind)) this.headers.add(address, bytes, at)
    if (kind === WalRecordKind.Batch) this.#manifest.log(logId).append(bytes, at, address, length)
    else if (kind === WalRecordKind.Relocated)
      this.#manifest.log(logId).relocate(RecordBatch.baseOffset(bytes, at), address, length)
    else if (kind > WalRecordKind.Vote && kind < WalRecordKind.Relocated)
      throw new AssertionError("the WAL has records of an older format")
  }

  #edit(logId: number, address: number, bytes: Uint8Array): void {
    const { sequence, edit } = decodeEdit(bytes)
    const step = sequence - this.#manifest.sequence
    const isDirect = edit._tag === "ExtendFile" && edit.direct !== undefined
    const decision = decide(EDIT_CASES, {
      sequence: step < 1 ? "applied" : step === 1 ? "next" : "later",
      followsTorn: this.torn.has(logId),
      kind:
        isDirect && !this.#parts.wal.recovered.isProven(address)
          ? "unproven"
          : LASTING.has(edit._tag)
            ? "lasting"
            : "ordinary"
    })
    if (decision === "ignore") return
    if (decision === "checkpointLost") throw new AssertionError(`${step - 1} edits are missing`)
    const applies = decision === "apply" || (decision === "verify" && this.#verify(logId, edit))
    this.#manifest.apply(logId, applies ? edit : { _tag: "Noop" })
    if (applies || !isDirect) return
    const { disk, dataDirectory } = this.#parts
    const name = segmentName(edit.file) + LOG_SUFFIX
    this.skipped.add(disk.join(dataDirectory, TOPICS_DIRECTORY, edit.direct!.directory, name))
  }

  /** Returns whether a direct write is kept. One that cannot be read is kept, because it may have been acknowledged. */
  #verify(logId: number, edit: Edit): boolean {
    const { disk, dataDirectory } = this.#parts
    const topics = disk.join(dataDirectory, TOPICS_DIRECTORY)
    this.#hasDecided = true
    try {
      if (!secureDirectWrite(disk, topics, edit)) this.torn.add(logId)
    } catch (error) {
      this.unverified.set(this.#manifest.log(logId), damageIn(topics, error))
    }
    return !this.torn.has(logId)
  }

  /** Removes the batches of a log that the WAL does not have. */
  #checkBatches(logId: number): void {
    const { runs } = this.#parts.wal.recovered
    const { index } = this.#manifest.log(logId)
    let run = runs[0]
    for (let i = 0; i < index.size; i++) {
      const address = index.address(i)
      if (run === undefined || address < run.start || address >= run.end)
        run = runs.findLast(({ start }) => start <= address)
      if (run !== undefined && address < run.end) continue
      const place = run === undefined && runs.length > 0 ? "beforeWal" : "lostTail"
      const isDamage = decide(BATCH_CASES, { place }) === "damage"
      const offset = isDamage ? index.endOffsetOf(i) : index.baseOffset(i)
      this.#manifest.apply(logId, isDamage ? { _tag: "LoseBatches", offset } : { _tag: "Truncate", offset, epoch: -1 })
      this.#hasDecided = true
      if (isDamage) i = -1
    }
  }
}

export const recover = Effect.fnUntraced(function* (
  parts: JournalParts
): Effect.fn.Return<Recovered, RecoveryError, Disk | Scope.Scope | Observability> {
  const { wal, disk, dataDirectory } = parts
  const { runs, isComplete } = wal.recovered
  const checkpoint = yield* readCheckpoint(dataDirectory)
  const { address, wasSynced, manifest } = checkpoint ?? { address: 0, wasSynced: false, manifest: new Manifest() }
  const lost = (reason: string) => new CheckpointLost({ path: disk.join(dataDirectory, CHECKPOINT_FILE), reason })
  const decision = decide(CHECKPOINT_CASES, {
    startsInTime: isComplete || runs[0]!.start <= address,
    reachesCheckpoint: address <= (runs.at(-1)?.end ?? 0),
    // An address at the start of a segment does not prove that any block existed.
    wasSynced: wasSynced && address % wal.segmentBytes > 0
  })
  if (decision === "checkpointLost") return yield* lost(checkpoint ? "is older than the write-ahead log" : "is missing")
  if (decision === "walLost") {
    return yield* new WalCorrupt({ path: disk.join(dataDirectory, "wal"), reason: "It ends before the checkpoint." })
  }
  const replay = new Replay(parts, manifest, address)
  yield* Effect.catchDefect(
    attempt(() => replay.run()),
    (defect) =>
      defect instanceof AssertionError
        ? lost(`does not match the write-ahead log: ${defect.message}`)
        : Effect.die(defect)
  )
  const journal = yield* Journal.make(parts, manifest, address)
  // Only the checkpoint knows a decision. Skip an edit number in the WAL, so that no replay can do without it.
  if (replay.hasDecided) manifest.apply(0, { _tag: "Noop" })
  if (decision === "rewriteCheckpoint" || replay.hasDecided) yield* journal.checkpoint()
  if (replay.hasDecided) journal.record(0, { _tag: "Noop" })
  const { torn, skipped, unverified, headers } = replay
  return { journal, torn, skipped, unverified, headers }
})
