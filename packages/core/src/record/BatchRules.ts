/** The rules that a batch must meet, and the reasons for rejecting it. */

export interface BatchRules {
  /** The version of the Produce request. */
  readonly apiVersion: number
  readonly maxMessageBytes: number
  /** The limit for one record of a compressed batch, without its length field. If absent, there is no limit. */
  readonly maxDecompressedMessageBytes?: number
  /** If absent, there is no limit. */
  readonly segmentBytes?: number
  /** The current time in milliseconds. */
  readonly now: number
  readonly timestampType: "CreateTime" | "LogAppendTime"
  readonly timestampBeforeMaxMs: number
  readonly timestampAfterMaxMs: number
  /** Whether `cleanup.policy` includes `compact`. */
  readonly compacted: boolean
}

/** One entry of RecordErrors in the Produce response (version 8 and later). */
export interface RecordError {
  readonly batchIndex: number
  readonly message: string
}

/**
 * The details of a rejection. The caller creates it and uses it for the response. It is left unchanged if the batch is
 * valid.
 */
export interface Rejection {
  /** The ErrorMessage for the Produce response. */
  message: string
  readonly recordErrors: Array<RecordError>
}
