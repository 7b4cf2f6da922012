/** The error of one partition's storage. */
import { type Sentences, sentenceOf } from "@chronik-effect/core/model/Reason.ts"
import { Data, Effect } from "effect"
import { DiskError, type DiskOperation } from "../../io/disk/Disk.ts"
import { isShortage } from "../directory/Shortage.ts"

export type StorageErrorReason =
  /** `code` is the operating system's error code. */
  | { readonly _tag: "disk-error"; readonly operation: DiskOperation; readonly path: string; readonly code: string }
  /** Stored bytes are missing or wrong. `detail` says which. */
  | { readonly _tag: "damaged"; readonly detail: string }
  /** The batch has a correct checksum, so every replica has the same records. */
  | { readonly _tag: "invalid-records"; readonly offset: number; readonly detail: string }
  /** Offsets are in no file, which a repair of the files cannot change. */
  | { readonly _tag: "gap"; readonly detail: string }
  | { readonly _tag: "log-changed" }
  | { readonly _tag: "log-truncated" }
  | { readonly _tag: "codec-thread-failed"; readonly detail: string }
  | { readonly _tag: "keys-exceed-buffer"; readonly bufferBytes: number }
  | { readonly _tag: "compacted-copy-too-large" }
  | { readonly _tag: "compacted-copy-differs"; readonly detail: string }
  | { readonly _tag: "cannot-relocate" }
  | { readonly _tag: "folder-full" }

const SENTENCES: Sentences<StorageErrorReason> = {
  "disk-error": ({ operation, path, code }) => new DiskError({ operation, path, code }).message,
  damaged: ({ detail }) => `${detail}.`,
  "invalid-records": ({ offset, detail }) => `the records of the batch at offset ${offset} cannot be read: ${detail}.`,
  gap: ({ detail }) => detail,
  "log-changed": () => "the log changed while it was being read. Try again.",
  "log-truncated": () => "the log was truncated during the read. Try again.",
  "codec-thread-failed": ({ detail }) => `the codec thread failed: ${detail}.`,
  "keys-exceed-buffer": ({ bufferBytes }) =>
    `the keys of one batch do not fit into log.cleaner.dedupe.buffer.size=${bufferBytes}. Increase that setting.`,
  "compacted-copy-too-large": () => "it would be larger than 2^31 bytes when compacted.",
  "compacted-copy-differs": ({ detail }) =>
    `the compacted copy differs from what was written (${detail}), so the log is left unchanged. Please report this.`,
  "cannot-relocate": () =>
    "these files cannot be written, and the write-ahead log has no space left to keep their records.",
  "folder-full": () => "the folder has reached its size limit."
}

/** One partition's data cannot be read or written. Other partitions are not affected. */
export class StorageError extends Data.TaggedError("StorageError")<{
  readonly path: string
  readonly reason: StorageErrorReason
}> {
  /** The operating system's error code. A codec thread fails for lack of memory, whatever the log holds. */
  get code(): string | undefined {
    const { reason } = this
    if (reason._tag === "disk-error") return reason.code
    return reason._tag === "codec-thread-failed" ? "ENOMEM" : undefined
  }

  /** Whether stored bytes are missing, unreadable or wrong. False for temporary errors, such as a shortage. */
  get isDamage(): boolean {
    const { reason } = this
    if (reason._tag !== "disk-error") return reason._tag === "damaged"
    return READS.includes(reason.operation) && !isShortage(this)
  }

  override get message() {
    return `The log at ${this.path} cannot be used: ${sentenceOf(SENTENCES, this.reason)}`
  }
}

const READS: ReadonlyArray<DiskOperation> = ["open", "read", "stat", "list"]

/** Converts a disk error on `path` to a `StorageError`. Rethrows anything else, which is a defect. */
export const storageError = (path: string, error: unknown): StorageError => {
  if (error instanceof StorageError) return error
  if (!(error instanceof DiskError)) throw error
  const { operation, code } = error
  return new StorageError({ path, reason: { _tag: "disk-error", operation, path: error.path, code } })
}

/** Returns the error for stored bytes that are missing or wrong. */
export const damageError = (path: string, detail: string): StorageError =>
  new StorageError({ path, reason: { _tag: "damaged", detail } })

/** Returns the damage that an error shows, as a sentence. Rethrows all other errors. */
export const damageIn = (path: string, error: unknown): string => {
  const cause = storageError(path, error)
  if (!cause.isDamage) throw cause
  return cause.message
}

/** Turns thrown `DiskError` and `StorageError` into failures. */
export const attempt = <A>(run: () => A): Effect.Effect<A, DiskError | StorageError> =>
  Effect.suspend(() => {
    try {
      return Effect.succeed(run())
    } catch (error) {
      return error instanceof DiskError || error instanceof StorageError ? Effect.fail(error) : Effect.die(error)
    }
  })
