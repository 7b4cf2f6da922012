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
const CLAIMS_ID = 0xffff_ffff

/** Returns whether a log equals a log that the manifest does not know. */
const isUntouched = ({ state, epochs }: LogManifest): boolean =>
  state.endOffset + state.incarnation + state.hostedAt + state.promised + state.unnamedFrom + epochs.size === 0 &&
  state.kept === undefined &&
  state.snapshot === undefined

export class Manifest {
  readonly #logs: Map<number, LogManifest>
  #sequence: number
  #claims: Set<string> | undefined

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

  /** Returns the current incarnation of a log. A log that the manifest does not know is blank. */
  log(logId: number): LogManifest {
    let log = this.#logs.get(logId)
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

  /** Encodes the manifest after `headerBytes` bytes, which are left for the caller. */
  encode(headerBytes = 0): Uint8Array {
    const logs = [...this.#logs].filter(([, log]) => !isUntouched(log)).sort(([a], [b]) => a - b)
    const states = logs.map(([, log]) => encodeFields({ ...log.state, epochs: log.epochs.toPairs() }, STATE_FIELDS))
    if (this.#claims !== undefined) {
      logs.push([CLAIMS_ID, new LogManifest()])
      states.push(encodeFields({ names: [...this.#claims] }, ["names"]))
    }
    const sizes = logs.map(([, { index }], i) => LOG_HEADER_BYTES + states[i]!.length + index.size * BATCH_BYTES)
    const bytes = new Uint8Array(sizes.reduce((sum, size) => sum + size, headerBytes + SEQUENCE_BYTES))
    const view = new DataView(bytes.buffer)
    view.setFloat64(headerBytes, this.#sequence, true)
    let at = headerBytes + SEQUENCE_BYTES
    for (const [n, [logId, { index }]] of logs.entries()) {
      view.setUint32(at, logId, true)
      view.setUint32(at + 4, states[n]!.length, true)
      view.setUint32(at + 8, index.size, true)
      bytes.set(states[n]!, at + LOG_HEADER_BYTES)
      at += LOG_HEADER_BYTES + states[n]!.length
      for (let i = 0; i < index.size; i++, at += BATCH_BYTES) {
        view.setFloat64(at, index.baseOffset(i), true)
        view.setFloat64(at + 8, index.address(i), true)
        view.setFloat64(at + 16, index.maxTimestamp(i), true)
        view.setUint32(at + 24, index.endOffsetOf(i) - index.baseOffset(i), true)
        view.setUint32(at + 28, index.length(i), true)
      }
    }
    assert(at === bytes.length, "an encoded manifest must have exactly its computed size")
    return bytes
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
