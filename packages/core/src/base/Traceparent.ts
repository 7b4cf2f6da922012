/**
 * Parses the W3C `traceparent` header.
 *
 * @see https://www.w3.org/TR/trace-context/#traceparent-header
 */
const W3C = /^([0-9a-f]{2})-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})(-[\x21-\x7e]*)?$/
const ZEROES = /^0+$/

export interface TraceContext {
  readonly traceId: string
  readonly parentSpanId: string
  /** Whether the producer exports this trace. */
  readonly sampled: boolean
}

/** Returns undefined if the header is invalid. */
export function parseTraceparent(text: string): TraceContext | undefined {
  const [, version, traceId, parentSpanId, flags, more] = W3C.exec(text) ?? []
  if (traceId === undefined || parentSpanId === undefined || flags === undefined) return undefined
  if (version === "ff" || (version === "00" && more !== undefined)) return undefined
  if (ZEROES.test(traceId) || ZEROES.test(parentSpanId)) return undefined
  return { traceId, parentSpanId, sampled: (Number.parseInt(flags, 16) & 1) === 1 }
}
