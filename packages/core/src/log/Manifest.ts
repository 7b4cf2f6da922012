/**
 * The manifest of a node: the `LogManifest` of each log, by log id. It is the only truth about what is stored.
 * Whatever it lists but cannot be found is damage. Whatever it claims but does not list is garbage.
 *
 * **Format** Little-endian: the sequence number of the last edit, f64. Then for each log: its id u32, the length of
 * its state u32, its number of batches in the WAL u32, the state as a positional msgpack array (`STATE_FIELDS`), and
 * for each batch: base offset f64, address f64, largest timestamp f64, offset count u32 and length u32. Since format
 * 11, the claims follow in the form of a log with the id 2^32 - 1, whose state is `[names]`.
 */

import { assert, costlyAssertions } from "../base/Assert.ts"
import { joining, rowsOf } from "../base/Packing.ts"
import { atOnce, type Work } from "../base/Work.ts"
import { decodeFields, type Edit, encodeFields } from "./Edit.ts"
import { LogIndex } from "./LogIndex.ts"
import { BLANK_LOG, LogManifest, type LogState } from "./LogManifest.ts"

const STATE_FIELDS: ReadonlyArray<keyof LogState> = [
  "incarnation",
  "hostedAt",
  "kept",
  "promised",
  "startOffset",
  "endOffset",
  "highWatermark",
  "epochs",
  "files",
  "unnamedFrom",
  "cleanedOffset",
  "deleteHorizonMillis",
  "snapshot",
  "rewoundTo",
  "unsavedFrom"
]
const SEQUENCE_BYTES = 8
const LOG_HEADER_BYTES = 12
const BATCH_BYTES = 32
const BATCHES_PER_STEP = 1_024
const CLAIMS_ID = 0xffff_ffff

/** Returns whether a log equals a log that the manifest does not know. */
const isUntouched = ({ state, epochs }: LogManifest): boolean =>
  state.endOffset + state.incarnation + state.hostedAt + state.promised + state.unnamedFrom + epochs.size === 0 &&
  state.kept === undefined &&
  state.snapshot === undefined

/** A copy of a log, or undefined if the log need not be stored. */
type LogCopy = { readonly state: LogState; readonly index: LogIndex } | undefined

const copyOf = (log: LogManifest | undefined): LogCopy =>
  log === undefined || isUntouched(log)
    ? undefined
    : { state: { ...log.state, epochs: log.epochs.toPairs() }, index: log.index.copy() }

/** `state` appends the log's state to `parts`. */
function* encodeLog(logId: number, state: Work<void>, index: LogIndex, parts: Array<Uint8Array>): Work<void> {
  const header = new DataView(new ArrayBuffer(LOG_HEADER_BYTES))
  const stateFrom = parts.push(new Uint8Array(header.buffer))
  yield* state
  const stateBytes = parts.slice(stateFrom).reduce((sum, { length }) => sum + length, 0)
  header.setUint32(0, logId, true)
  header.setUint32(4, stateBytes, true)
  header.setUint32(8, index.size, true)
  for (let i = 0; i < index.size;) {
    const view = new DataView(new ArrayBuffer(Math.min(index.size - i, BATCHES_PER_STEP) * BATCH_BYTES))
    for (let at = 0; at < view.byteLength; i++, at += BATCH_BYTES) {
      view.setFloat64(at, index.baseOffset(i), true)
      view.setFloat64(at + 8, index.address(i), true)
      view.setFloat64(at + 16, index.maxTimestamp(i), true)
      view.setUint32(at + 24, index.endOffsetOf(i) - index.baseOffset(i), true)
      view.setUint32(at + 28, index.length(i), true)
    }
    parts.push(new Uint8Array(view.buffer))
    yield
  }
}

export class Manifest {
  readonly #logs: Map<number, LogManifest>
  #sequence: number
  #claims: Set<string> | undefined
  /** During `encoding`, the logs as they were when it began. Each is copied before its first change. */
  #copies: Map<number, LogCopy> | undefined

  /** `claims` is null for the manifest of a release without claims. */
  constructor(logs = new Map<number, LogManifest>(), sequence = 0, claims: ReadonlyArray<string> | null = []) {
    this.#logs = logs
    this.#sequence = sequence
    this.#claims = claims === null ? undefined : new Set(claims)
  }

  /** The paths that the node has created and not yet deleted. Undefined until an older manifest gets its first claim. */
  get claims(): ReadonlySet<string> | undefined {
    return this.#claims
  }

  get logs(): ReadonlyMap<number, LogManifest> {
    return this.#logs
  }
  /** The number of edits applied so far. */
  get sequence(): number {
    return this.#sequence
  }

  /** Returns the current incarnation of a log. A log that the manifest does not know is blank. Call this before each change. */
  log(logId: number): LogManifest {
    let log = this.#logs.get(logId)
    if (this.#copies?.has(logId) === false) this.#copies.set(logId, copyOf(log))
    if (log === undefined) {
      if (costlyAssertions) assert(logId !== CLAIMS_ID, "no log may have the id of the claims")
      log = new LogManifest()
      this.#logs.set(logId, log)
    }
    return log
  }

  apply(logId: number, edit: Edit): void {
    if (edit._tag === "Claim") {
      this.#claims ??= new Set()
      for (const name of edit.names) this.#claims.add(name)
    } else if (edit._tag === "Release") {
      for (const name of edit.names) this.#claims?.delete(name)
    } else if (edit._tag !== "Noop") {
      const log = this.log(logId)
      log.apply(edit)
      if (edit._tag === "Delete") this.#logs.delete(logId)
      if (edit._tag === "Drop") {
        const { incarnation, promised, kept } = log.state
        const next = { incarnation: incarnation + 1, hostedAt: edit.at, promised, kept: edit.kept ?? kept }
        this.#logs.set(logId, new LogManifest({ ...BLANK_LOG, ...next }))
      }
    }
    this.#sequence++
  }

  encode(headerBytes = 0): Uint8Array {
    return atOnce(this.encoding(headerBytes))
  }

  /**
   * Encodes the manifest as it is at this call, however it changes between the steps. The first `headerBytes` are left
   * for the caller. A second call ends the work of the first.
   */
  encoding(headerBytes: number): Work<Uint8Array> {
    const header = new Uint8Array(headerBytes + SEQUENCE_BYTES)
    new DataView(header.buffer).setFloat64(headerBytes, this.#sequence, true)
    this.#copies = new Map()
    const logIds = new Uint32Array([...this.#logs.keys()]).sort()
    return this.#encodeLogs([header], logIds, this.#copies, this.#claims && [...this.#claims])
  }

  *#encodeLogs(
    parts: Array<Uint8Array>,
    logIds: Uint32Array,
    copies: Map<number, LogCopy>,
    claims: ReadonlyArray<string> | undefined
  ): Work<Uint8Array> {
    for (const logId of logIds) {
      assert(this.#copies === copies, "a manifest must have one encoding at a time")
      const log = copies.has(logId) ? copies.get(logId) : copyOf(this.#logs.get(logId))
      copies.set(logId, undefined)
      if (log !== undefined) yield* encodeLog(logId, encodeFields(log.state, STATE_FIELDS, parts), log.index, parts)
      yield
    }
    this.#copies = undefined
    const names = claims && rowsOf(claims, (name) => name)
    if (names !== undefined)
      yield* encodeLog(CLAIMS_ID, encodeFields({ names }, ["names"], parts), new LogIndex(), parts)
    return yield* joining(parts)
  }

  /** The caller has verified a checksum, so any inconsistency is a defect. */
  static decode(bytes: Uint8Array): Manifest {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    const logs = new Map<number, LogManifest>()
    let claims: ReadonlyArray<string> | null = null
    let at = SEQUENCE_BYTES
    while (at < bytes.length) {
      const logId = view.getUint32(at, true)
      const stateEnd = at + LOG_HEADER_BYTES + view.getUint32(at + 4, true)
      const end = stateEnd + view.getUint32(at + 8, true) * BATCH_BYTES
      const fields = bytes.subarray(at + LOG_HEADER_BYTES, stateEnd)
      if (logId === CLAIMS_ID) {
        claims = decodeFields<{ names: ReadonlyArray<string> }>(fields, ["names"]).names
        at = end
        continue
      }
      const state = decodeFields<LogState>(fields, STATE_FIELDS)
      const index = new LogIndex()
      for (at = stateEnd; at < end; at += BATCH_BYTES) {
        const baseOffset = view.getFloat64(at, true)
        const endOffset = baseOffset + view.getUint32(at + 24, true)
        const address = view.getFloat64(at + 8, true)
        index.append(baseOffset, endOffset, address, view.getUint32(at + 28, true), view.getFloat64(at + 16, true))
      }
      if (costlyAssertions) assert(!logs.has(logId), "a manifest must list each log once")
      logs.set(logId, new LogManifest(state, index))
    }
    assert(at === bytes.length, "an encoded manifest must be read to its end")
    return new Manifest(logs, view.getFloat64(0, true), claims)
  }
}
