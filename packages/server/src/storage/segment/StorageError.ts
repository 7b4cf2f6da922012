/** The error of one partition's storage, and how disk errors are classified. */
import { Data, Effect } from "effect"
import { DiskError, type DiskOperation } from "../../io/disk/Disk.ts"

/** One partition's data cannot be read or written. Other partitions are not affected. */
export class StorageError extends Data.TaggedError("StorageError")<{
  readonly path: string
  readonly reason: string
  /**
   * Whether stored bytes are missing, unreadable or wrong. Not set for temporary errors, such as running out of
   * descriptors.
   */
  readonly isDamage?: boolean
}> {
  override get message() {
    return `The log at ${this.path} cannot be used: ${this.reason}`
  }
}

const READS: ReadonlyArray<DiskOperation> = ["open", "read", "stat", "list"]
/** A short write (`ESHORT`) is caused by a full disk. */
const SHORTAGES = /\b(?:ENOMEM|ENOSPC|EDQUOT|ESHORT|EMFILE|ENFILE|EAGAIN)\b/

/**
 * Returns whether the error is a lack of space, memory or descriptors. That may be temporary, and the data to write is
 * still intact.
 */
export const isShortage = (error: { readonly message: string }): boolean => SHORTAGES.test(error.message)

export const isDiskFull = ({ code }: DiskError): boolean => ["ENOSPC", "EDQUOT", "ESHORT"].includes(code)

const isUnreadable = ({ operation, code }: DiskError): boolean =>
  READS.includes(operation) && (code === "ESHORT" || !SHORTAGES.test(code))

/** Converts a disk error on `path` to a `StorageError`. Rethrows anything else, which is a defect. */
export const storageError = (path: string, error: unknown): StorageError => {
  if (error instanceof StorageError) return error
  if (!(error instanceof DiskError)) throw error
  return new StorageError({ path, reason: error.message, isDamage: isUnreadable(error) })
}

/** Returns the damage that an error shows, as a sentence. Rethrows all other errors. */
export const damageIn = (path: string, error: unknown): string => {
  const cause = storageError(path, error)
  if (cause.isDamage !== true) throw cause
  return `${cause.message.replace(/\.$/, "")}.`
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
