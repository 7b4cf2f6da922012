/** Maps transaction error codes for older clients. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"

/** Replaces PRODUCER_FENCED with INVALID_PRODUCER_EPOCH for clients that predate it (KIP-588). */
export const downgradeFenced = (errorCode: ErrorCode, supportsFenced: boolean): ErrorCode =>
  errorCode === ErrorCode.PRODUCER_FENCED && !supportsFenced ? ErrorCode.INVALID_PRODUCER_EPOCH : errorCode
