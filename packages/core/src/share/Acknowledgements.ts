/** Validates the acknowledgements of one partition, and converts them to ranges that have one type each. */

export const AcknowledgeType = { GAP: 0, ACCEPT: 1, RELEASE: 2, REJECT: 3, RENEW: 4 } as const

/**
 * What an accept means if the member has copied a failed record elsewhere: to retry it later, or as a dead letter. It
 * changes only the counters. A release that stands for `declined` is no attempt, because the member has not processed
 * the record. Any other value has no effect.
 */
export const STANDS_FOR = { retried: 1, rejected: 2, exhausted: 3, declined: 4 } as const

/** A range as a request has it: with one type for all offsets, or with one type per offset. */
export interface AcknowledgementBatch {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly acknowledgeTypes: ReadonlyArray<number>
  readonly standsFor?: number
}

export interface Acknowledgement {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly type: number
  readonly standsFor?: number | undefined
}

/** Returns ascending ranges that do not overlap, or the reason why the batches are invalid. */
export const acknowledgementsOf = (
  batches: ReadonlyArray<AcknowledgementBatch>,
  isRenewal: boolean
): ReadonlyArray<Acknowledgement> | string => {
  const ranges: Array<Acknowledgement> = []
  for (const { firstOffset, lastOffset, acknowledgeTypes: types, standsFor } of batches) {
    if (firstOffset > lastOffset || firstOffset <= (ranges.at(-1)?.lastOffset ?? -1))
      return "Acknowledged ranges must be in ascending order, and must not overlap."
    if (types.length !== 1 && types.length !== lastOffset - firstOffset + 1)
      return "An acknowledged range must have one type, or one type per offset."
    for (let from = 0, end = 1; from < types.length; from = end++) {
      const type = types[from]!
      if (type < AcknowledgeType.GAP || type > AcknowledgeType.RENEW) return `Unknown acknowledge type ${type}.`
      if (type === AcknowledgeType.RENEW && !isRenewal) return "RENEW needs request version 2 with IsRenewAck set."
      while (end < types.length && types[end] === type) end++
      const last = end === types.length ? lastOffset : firstOffset + end - 1
      ranges.push({ firstOffset: firstOffset + from, lastOffset: last, type, standsFor })
    }
  }
  return ranges
}
