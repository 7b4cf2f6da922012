/** Summarizes what took the most time in a trace. */
import type { TraceSpan } from "@chronik-effect/core/admin/TraceRpcs.ts"

/** A span explains another span if it covers more than this fraction of it. */
export const EXPLAINED_SHARE_MIN = 0.5

const lengthOf = ({ fromMs, toMs }: TraceSpan): number => toMs - fromMs
const overlap = (a: TraceSpan, b: TraceSpan): number =>
  Math.max(0, Math.min(a.toMs, b.toMs) - Math.max(a.fromMs, b.fromMs))
const longest = (spans: ReadonlyArray<TraceSpan>): TraceSpan | undefined =>
  spans.reduce<TraceSpan | undefined>((a, b) => (a === undefined || lengthOf(b) > lengthOf(a) ? b : a), undefined)
const explains = (whole: TraceSpan) => (span: TraceSpan) => overlap(span, whole) > EXPLAINED_SHARE_MIN * lengthOf(whole)

/** Rounds down, so that a cause is never longer than its request. */
const msOf = (ms: number): string => `${(Math.floor(ms * 10) / 10).toFixed(1)} ms`

/** Describes a span, or the stall on its node that covers most of it. */
const summaryOf = (span: TraceSpan, spans: ReadonlyArray<TraceSpan>): string => {
  const pauses = spans.filter((one) => one.kind === "pause" && one.node === span.node).filter(explains(span))
  // A throttle would have lasted as long without the stall.
  const stall = span.name === "throttle" ? undefined : longest(pauses.filter(({ name }) => name !== "disk"))
  if (stall !== undefined) {
    return `${stall.text} on node ${span.node}: ${span.name === "unread" ? "up to " : ""}${msOf(overlap(stall, span))}`
  }
  const isBehindSync = span.name === "write" && pauses.length > 0
  return `${span.text}${isBehindSync ? ", behind a slow fsync" : ""}: ${msOf(lengthOf(span))}`
}

/**
 * Returns the main cause of a request's latency: its longest stage other than a long poll. If that stage is the wait for
 * replicas, the cause is the longest span of the follower whose acknowledgment ended the wait.
 */
export const causeOf = (spans: ReadonlyArray<TraceSpan>, lastFollower: number | undefined): string => {
  const stage = longest(spans.filter(({ kind, name }) => kind === "stage" && name !== "wait"))
  if (stage === undefined) return "No measurable latency"
  const summary = summaryOf(stage, spans)
  const isForFollower = (stage.name === "replicate" || stage.name === "unexplained") && summary.startsWith(stage.text)
  const follower = spans.filter(({ kind, node }) => kind === "replica" && node === lastFollower)
  const coveredMs = follower.reduce((sum, span) => sum + overlap(span, stage), 0)
  if (!isForFollower || coveredMs <= EXPLAINED_SHARE_MIN * lengthOf(stage)) return summary
  return summaryOf(longest(follower)!, spans)
}
