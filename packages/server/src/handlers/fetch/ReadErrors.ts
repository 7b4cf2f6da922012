/** The response and the log line for a read that storage has failed. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Cause, Effect } from "effect"
import type { Partition } from "../../replication/Partition.ts"
import { StorageError } from "../../storage/segment/StorageError.ts"

const isDamage = (error: unknown): boolean => error instanceof StorageError && error.isDamage === true

/**
 * Clients retry KAFKA_STORAGE_ERROR without telling the application. That is right only if another replica can take
 * over, or the error may pass.
 */
export const readErrorCode = (partition: Partition, cause: Cause.Cause<unknown>): ErrorCode =>
  isDamage(Cause.squash(cause)) && partition.isOnlyReplica ? ErrorCode.CORRUPT_MESSAGE : ErrorCode.KAFKA_STORAGE_ERROR

/** Logs a failed read, unless it found damage. The replica reports that once, and clients retry forever. */
export const logReadError = (partition: Partition, what: string, cause: Cause.Cause<unknown>): Effect.Effect<void> =>
  isDamage(Cause.squash(cause)) && partition.store.failure !== undefined
    ? Effect.void
    : Effect.logError(`${what} in ${partition.topic}-${partition.partition} failed: ${Cause.pretty(cause)}`)
