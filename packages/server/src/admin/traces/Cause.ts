/** Summarizes what took the most time in a trace. */
import type { Trace, TraceSpan } from "@chronik-effect/core/admin/TraceRpcs.ts"

/** A span explains another span if it covers more than this fraction of it. */
export const EXPLAINED_SHARE_MIN = 0.5

const PAUSES: Readonly<Record<string, string>> = {
  "event-loop": "Event loop stall",
  "garbage-collection": "Garbage collection pause",
  disk: "Disk stall"
}

export const pauseSpan = (name: string, node: number, fromMs: number, toMs: number): TraceSpan => ({
  name,
  by: name === "disk" ? "disk" : "process",
  text: PAUSES[name] ?? name,
  node,
  fromMs,
  toMs,
  kind: "pause"
})

/** The stages that wait for other nodes. */
const REMOTE_STAGES: ReadonlySet<string> = new Set(["replicate", "commit", "unexplained"])

const lengthOf = ({ fromMs, toMs }: TraceSpan): number => toMs - fromMs
const overlap = (a: TraceSpan, b: TraceSpan): number =>
  Math.max(0, Math.min(a.toMs, b.toMs) - Math.max(a.fromMs, b.fromMs))
const longest = (spans: ReadonlyArray<TraceSpan>): TraceSpan | undefined =>
  spans.reduce<TraceSpan | undefined>((a, b) => (a === undefined || lengthOf(b) > lengthOf(a) ? b : a), undefined)
const mainStageOf = (spans: ReadonlyArray<TraceSpan>): TraceSpan | undefined =>
  longest(spans.filter(({ kind, name }) => kind === "stage" && name !== "wait"))
const explains = (whole: TraceSpan) => (span: TraceSpan) => overlap(span, whole) > EXPLAINED_SHARE_MIN * lengthOf(whole)

/** Rounds down, so that a cause is never longer than its request. */
const msOf = (ms: number): string => `${(Math.floor(ms * 10) / 10).toFixed(1)} ms`

type Cause = Pick<Trace, "cause" | "causeSpan">

const pausesOver = (span: TraceSpan, spans: ReadonlyArray<TraceSpan>): ReadonlyArray<TraceSpan> =>
  spans.filter((one) => one.kind === "pause" && one.node === span.node).filter(explains(span))

/** Returns the stall that covers most of a span. A throttle would have lasted as long without it. */
const stallOf = (span: TraceSpan, spans: ReadonlyArray<TraceSpan>): TraceSpan | undefined =>
  span.name === "throttle" ? undefined : longest(pausesOver(span, spans).filter(({ name }) => name !== "disk"))

/** Describes a span, or its stall. */
const summaryOf = (span: TraceSpan, spans: ReadonlyArray<TraceSpan>): Cause => {
  const stall = stallOf(span, spans)
  const causeSpan = { name: (stall ?? span).name, node: span.node }
  if (stall !== undefined) {
    const time = `${span.name === "unread" ? "up to " : ""}${msOf(overlap(stall, span))}`
    return { cause: `${stall.text} on node ${span.node}: ${time}`, causeSpan }
  }
  const isBehindSync = span.name === "write" && pausesOver(span, spans).length > 0
  return { cause: `${span.text}${isBehindSync ? ", behind a slow fsync" : ""}: ${msOf(lengthOf(span))}`, causeSpan }
}

/**
 * Returns the main cause of a request's latency: its longest stage other than a long poll. If that stage is the wait for
 * replicas, the cause is the longest span of the follower whose acknowledgment ended the wait.
 */
export const causeOf = (spans: ReadonlyArray<TraceSpan>, lastFollower: number | undefined): Cause => {
  const stage = mainStageOf(spans)
  if (stage === undefined) return { cause: "No measurable latency" }
  const isForFollower = REMOTE_STAGES.has(stage.name) && stallOf(stage, spans) === undefined
  const follower = spans.filter(({ kind, node }) => kind === "replica" && node === lastFollower)
  const coveredMs = follower.reduce((sum, span) => sum + overlap(span, stage), 0)
  if (!isForFollower || coveredMs <= EXPLAINED_SHARE_MIN * lengthOf(stage)) return summaryOf(stage, spans)
  return summaryOf(longest(follower)!, spans)
}

/** The stages that wait only for their node's process, and those that also wait for its disk. */
const PROCESS_STAGES: ReadonlySet<string> = new Set([
  "unread",
  "begin",
  "decide",
  "validate",
  "append",
  "look",
  "read",
  "answer"
])
const DISK_STAGES: ReadonlySet<string> = new Set(["write", "sync", "mailbox"])

/** Returns the span that a trace's cause describes, if it is a wait for the process or the disk of that span's node. */
export function causeWaitOf(
  { spans, causeSpan, error }: Trace,
  waitedForWal: boolean
): { readonly span: TraceSpan; readonly isDisk: boolean } | undefined {
  const named = spans.filter(({ name, node }) => name === causeSpan?.name && node === causeSpan.node)
  const stage = mainStageOf(spans)
  // A stall may begin before the stage that it explains, as during a long poll.
  const withinStage = (one: TraceSpan): TraceSpan =>
    one.kind === "pause"
      ? { ...one, fromMs: Math.max(one.fromMs, stage!.fromMs), toMs: Math.min(one.toMs, stage!.toMs) }
      : one
  const span = longest(named.map(withinStage))
  if (span === undefined || error === "REQUEST_TIMED_OUT") return undefined
  if (span.kind === "pause") return { span, isDisk: false }
  if (span.name === "mailbox" && !waitedForWal) return undefined
  if (DISK_STAGES.has(span.name)) {
    const stalls = spans.filter(
      ({ kind, name, node }) => kind === "pause" && name === "event-loop" && node === span.node
    )
    const stalledMs = stalls.reduce((sum, stall) => sum + overlap(stall, span), 0)
    return { span, isDisk: stalledMs <= EXPLAINED_SHARE_MIN * lengthOf(span) }
  }
  const isFollower = span.kind === "replica" && (span.name === "replicate" || span.name === "unexplained")
  return isFollower || PROCESS_STAGES.has(span.name) ? { span, isDisk: false } : undefined
}

/** Returns a trace's cause once a neighbor explains its span. A follower's process or network is then no suspect. */
export const explainedCause = ({ cause }: Trace, span: TraceSpan): string =>
  span.kind === "replica" && span.name === "replicate"
    ? `Waiting for node ${span.node}: ${msOf(lengthOf(span))}`
    : cause
