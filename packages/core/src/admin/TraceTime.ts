/**
 * The latency by which requests are ranked. It counts only involuntary waiting, not the time that a fetch asked the
 * broker to wait for new records.
 */
interface Timed {
  readonly durationMs: number
  readonly spans: ReadonlyArray<{ readonly name: string; readonly fromMs: number; readonly toMs: number }>
}

/** Returns the latency of a request, including time in the socket buffer and excluding the long poll of a fetch. */
export const latencyMs = ({ durationMs, spans }: Timed): number => {
  const waitedMs = spans.reduce((sum, { name, fromMs, toMs }) => (name === "wait" ? sum + toMs - fromMs : sum), 0)
  const unreadMs = spans.reduce((sum, { name, fromMs }) => (name === "unread" ? sum - fromMs : sum), 0)
  return durationMs + unreadMs - waitedMs
}
