/** Maps transaction error codes for older clients. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"

/** Replaces PRODUCER_FENCED with INVALID_PRODUCER_EPOCH for clients that predate it (KIP-588). */
export const fencedIn = (errorCode: ErrorCode, knows: boolean): ErrorCode =>
  errorCode === ErrorCode.PRODUCER_FENCED && !knows ? ErrorCode.INVALID_PRODUCER_EPOCH : errorCode
