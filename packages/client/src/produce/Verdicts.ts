/** What the error of a Produce request says about its batch. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { ClientError } from "../connection/ClientError.ts"

export type Verdict =
  /** The batch exceeds `max.message.bytes` or `segment.bytes`. No try of it can have been stored. */
  | "too large"
  /** One of its records is invalid. No try of it can have been stored. */
  | "invalid"
  /** The broker expects another sequence number. This try was not stored. */
  | "out of sequence"
  /** This try was not stored. */
  | "refused"
  /** This try may be stored, now or later. A deposed leader's error, for example, can follow its append. */
  | "unsure"

const VERDICTS: ReadonlyMap<number, Verdict> = new Map<number, Verdict>([
  [ErrorCode.MESSAGE_TOO_LARGE, "too large"],
  [ErrorCode.RECORD_LIST_TOO_LARGE, "too large"],
  [ErrorCode.INVALID_RECORD, "invalid"],
  [ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, "out of sequence"],
  [ErrorCode.UNKNOWN_PRODUCER_ID, "out of sequence"],
  [ErrorCode.NOT_ENOUGH_REPLICAS, "refused"],
  [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "refused"],
  [ErrorCode.UNKNOWN_TOPIC_ID, "refused"],
  [ErrorCode.INVALID_TIMESTAMP, "refused"],
  [ErrorCode.INVALID_TOPIC_EXCEPTION, "refused"],
  [ErrorCode.TOPIC_AUTHORIZATION_FAILED, "refused"]
])

export const verdictOf = ({ code }: ClientError): Verdict => VERDICTS.get(code) ?? "unsure"
