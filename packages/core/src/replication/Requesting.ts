/** A leader's append requests, which probe a follower and bring it up to the log end. `Proposing` continues from there. */
import { assert } from "../base/Assert.ts"
import type { AppendRequest } from "./AppendRequest.ts"
import { type FollowerProgress, REQUEST_EPOCHS_MAX } from "./FollowerProgress.ts"
import { comparePositions, type OffsetAndEpoch } from "./OffsetAndEpoch.ts"
import type { ReplicaContext } from "./ReplicaContext.ts"
import type { SendPlan } from "./SendPlan.ts"

interface Content<D> extends Pick<AppendRequest<D>, "batches" | "startState" | "heldByAll"> {
  readonly endOffset: number
  readonly bytes: number
}

export function planRequest<D>(
  nowMs: number,
  context: ReplicaContext<D>,
  follower: FollowerProgress,
  tailStartOffset: number
): SendPlan | undefined {
  const { log, options } = context
  follower.sendable = false
  if (!follower.hasWork(nowMs, log.end, log.watermarks, options)) return undefined
  const previous = sendableFrom(context, follower.next)
  const from = previous.offset
  const records = follower.mode === "replicate" && comparePositions(previous, follower.next) === 0
  const end = log.end.offset
  const bulk = records && from < Math.min(tailStartOffset, end)
  const limit = !records ? from : bulk ? Math.min(tailStartOffset, end) : end
  return {
    node: follower.replica.node,
    epoch: log.end.epoch,
    previous,
    markers: log.markers.between(previous.epoch, limit, REQUEST_EPOCHS_MAX),
    from,
    limit,
    maxBytes: Math.max(0, options.inflightBytesMax - follower.inflightBytes),
    atStart: from === log.watermarks.logStartOffset,
    bulk,
    watermarkOnly: limit === from
  }
}

/** Ends the content at the last epoch start of a full plan. The read cannot stop there, because a filler may span it. */
function withinEpochs<D>({ markers }: SendPlan, content: Content<D>): Content<D> {
  if (markers.length < REQUEST_EPOCHS_MAX) return content
  const endOffset = Math.min(content.endOffset, markers.at(-1)!.offset)
  return { ...content, endOffset, batches: content.batches.filter((batch) => batch.endOffset <= endOffset) }
}

/** Builds the request for a plan, and counts it as in flight. Returns undefined if the plan is out of date. */
export function buildRequest<D>(
  nowMs: number,
  context: ReplicaContext<D>,
  follower: FollowerProgress,
  plan: SendPlan,
  content: Content<D>
): AppendRequest<D> | undefined {
  const { endOffset, bytes, batches, startState, heldByAll } = withinEpochs(plan, content)
  const { log, options, topicId, partition, self } = context
  if (!follower.hasWork(nowMs, log.end, log.watermarks, options)) return undefined
  if (comparePositions(plan.previous, sendableFrom(context, follower.next)) !== 0) return undefined
  assert(endOffset >= plan.from && endOffset <= plan.limit, "an append request must end within its plan")
  // The log start has passed the follower's next position. Probe at the log start, where a follower with a shorter
  // log resets (rule 7).
  if (comparePositions(plan.previous, follower.next) !== 0) follower.probeFrom(plan.previous)
  const { markers: planned } = plan
  const markers = planned.length === 0 ? planned : planned.filter((marker) => marker.offset <= endOffset)
  const end: OffsetAndEpoch = { epoch: markers.at(-1)?.epoch ?? plan.previous.epoch, offset: endOffset }
  const { highWatermark, logStartOffset } = log.watermarks
  follower.sent(nowMs, end, bytes, log.watermarks, options)
  const request: AppendRequest<D> = {
    _tag: "Frame",
    topicId,
    partition,
    from: self,
    to: follower.replica,
    epoch: plan.epoch,
    session: follower.session,
    previous: plan.previous,
    end,
    markers,
    batches,
    logStartOffset,
    logStartEpoch: log.start.epoch,
    highWatermark,
    heldByAll,
    uncleanEpoch: log.markers.uncleanEpoch,
    startState: plan.atStart ? startState : undefined,
    bulk: plan.bulk
  }
  return follower.isProbeAtMatch(request) ? { ...request, acknowledged: true } : request
}

/**
 * Returns `next`, or the log start if that position was deleted. A position also counts as deleted if its offset
 * remains but its epoch is gone: the leader drops the empty epochs before its log start, but a follower may still
 * have them.
 */
function sendableFrom<D>({ log }: ReplicaContext<D>, next: OffsetAndEpoch): OffsetAndEpoch {
  return log.contains(next) ? next : log.start
}
