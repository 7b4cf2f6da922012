/**
 * The spans of a metadata change. Every node stores and applies the change's log entry, so the stages are the steps of
 * that entry on the requesting node. The work of the controller and of the other followers runs beside them.
 *
 * The nodes' clocks differ. As for a write, another node's work is drawn as late as it can have happened.
 */
import type { TraceSpan } from "@chronik-effect/core/admin/TraceRpcs.ts"
import type { SuccessOf } from "@chronik-effect/core/peer/RequestRpcs.ts"
import type { EntryTimes } from "../../observe/MetadataHistory.ts"
import type { TracedChange } from "../../observe/Recorder.ts"
import { METADATA_COMMIT, type PastWait, type Wait } from "../../observe/Waits.ts"
import { EXPLAINED_SHARE_MIN, pauseSpan } from "./Cause.ts"

/** An entry's times on another node, on that node's clock. */
export type RemoteEntry = NonNullable<SuccessOf<"MetadataTimes">[number]>

type Step = readonly [wait: Wait, toMicros: number]

const step = (stage: string, by: string, text: string, toMicros: number): Step => [{ stage, by, text }, toMicros]

/** Returns the steps from the append to the apply. `where` names the node, unless it is the requesting one. */
const stepsOf = (entry: RemoteEntry | EntryTimes, where: string): ReadonlyArray<Step> => [
  step("append", "raft", `Metadata log append${where}`, entry.appendedMicros),
  // The time of the write is recorded with that of its fsync, so a pending fsync includes the queue.
  step("write", "write-ahead log", `WAL queue${where}`, entry.writtenMicros || entry.appendedMicros),
  step("sync", "disk", `Waiting for fsync${where}`, entry.durableMicros),
  step("commit", METADATA_COMMIT.by, `${METADATA_COMMIT.text}${where}`, entry.applyingMicros),
  step("apply", "metadata store", `Applying the metadata change${where}`, entry.appliedMicros)
]

/** Lays steps end to end within an interval. A step that has not ended lasts until the end of the interval. */
const inTurn = (steps: ReadonlyArray<Step>, startMicros: number, endMicros: number) => {
  let toMicros = startMicros
  return steps.map(([wait, micros]) => {
    const fromMicros = toMicros
    toMicros = Math.max(fromMicros, Math.min(endMicros, micros || endMicros))
    return { ...wait, fromMicros, toMicros }
  })
}

/** Returns the stages of a change on the requesting node. */
export const changeStages = ({ entry, fromMicros, toMicros }: TracedChange): ReadonlyArray<PastWait> =>
  inTurn(
    [
      step("forward", "controller", `Forwarding to the controller, node ${entry.leader}`, entry.receivedMicros),
      ...stepsOf(entry, ""),
      step("wake", "handler", "Resuming the request", toMicros)
    ],
    fromMicros,
    toMicros
  )

/** The controller's times of an entry. `shiftMicros` converts them to the requesting node's clock. */
export interface Leader {
  readonly times: RemoteEntry | EntryTimes
  readonly shiftMicros: number
}

/** Returns undefined if the controller is another node, and has not reported its times. */
export const leaderOf = (own: EntryTimes, self: number, remote: RemoteEntry | undefined): Leader | undefined => {
  if (own.leader === self) return { times: own, shiftMicros: 0 }
  if (remote?.leader !== own.leader) return undefined
  // The controller received the entry before this node did, and committed it before this node learned of that.
  const byEntry = own.receivedMicros - (remote.appendedMicros || remote.receivedMicros)
  const isCommitted = own.committedMicros > 0 && remote.committedMicros > 0
  const byCommit = isCommitted ? own.committedMicros - remote.committedMicros : byEntry
  return { times: remote, shiftMicros: Math.min(byEntry, byCommit) }
}

/** Returns the other followers that had acknowledged an entry by `endMicros`, with times on this node's clock. */
export const followersOf = ({ times, shiftMicros }: Leader, self: number, endMicros: number) =>
  times.acknowledged
    .map(({ node, atMicros }) => ({ node, atMicros: atMicros + shiftMicros }))
    .filter(({ node, atMicros }) => node !== self && atMicros <= endMicros)

/** Returns the node that the commit waited for last. A stalled controller reads its acknowledgments late. */
const lastVoterOf = ({ times }: Leader): number => {
  const { leader, appendedMicros, durableMicros, committedMicros, acknowledged } = times
  const isStalled = ("pauses" in times ? times.pauses : []).some(
    ({ kind, fromMicros, toMicros }) =>
      kind !== "disk" &&
      Math.min(toMicros, committedMicros) - Math.max(fromMicros, appendedMicros) >
        EXPLAINED_SHARE_MIN * (committedMicros - appendedMicros)
  )
  const last = acknowledged.findLast(({ atMicros }) => atMicros <= committedMicros)
  if (isStalled || last === undefined) return leader
  return last.atMicros < durableMicros && durableMicros <= committedMicros ? leader : last.node
}

interface ChangeSources {
  readonly self: number
  /** The end of the request. */
  readonly endMicros: number
  /** The times that other nodes have reported, by node. */
  readonly remote: ReadonlyMap<number, RemoteEntry>
  readonly ms: (micros: number) => number
}

/** Returns the spans of the other nodes, and the node that the commit waited for last. */
export const changeSpans = (
  { entry, fromMicros, toMicros }: TracedChange,
  { self, endMicros, remote, ms }: ChangeSources
): { readonly spans: ReadonlyArray<TraceSpan>; readonly lastVoter: number } => {
  const span = (node: number, { stage: name, by, text }: Wait, from: number, to: number): TraceSpan => ({
    name,
    by,
    text,
    node,
    fromMs: ms(from),
    toMs: ms(to),
    kind: "replica"
  })
  const unknown = (node: number, from: number, to: number): TraceSpan =>
    span(
      node,
      { stage: "replicate", by: "unknown", text: `Waiting for node ${node}, whose times are unknown` },
      from,
      to
    )
  /** Draws steps and stalls that are on another node's clock. */
  const drawn = (node: number, times: RemoteEntry, steps: ReadonlyArray<Step>, shift: number, lastMicros: number) => [
    ...inTurn(steps, times.receivedMicros, lastMicros).map((one) =>
      span(node, one, one.fromMicros + shift, one.toMicros + shift)
    ),
    ...times.pauses.map((one) =>
      pauseSpan(one.kind, node, ms(one.fromMicros + shift), ms(Math.min(one.toMicros, lastMicros) + shift))
    )
  ]
  const leader = leaderOf(entry, self, remote.get(entry.leader))
  if (leader === undefined) {
    return { spans: [unknown(entry.leader, fromMicros, entry.committedMicros || toMicros)], lastVoter: entry.leader }
  }
  const { times, shiftMicros } = leader
  const sentMicros = times.appendedMicros + shiftMicros
  const followers = followersOf(leader, self, endMicros).flatMap(({ node, atMicros }) => {
    const own = remote.get(node)
    // Work that took longer than the whole wait belongs to another copy of the entry.
    if (own === undefined || own.durableMicros === 0 || own.durableMicros - own.receivedMicros > atMicros - sentMicros)
      return [unknown(node, sentMicros, atMicros)]
    const shift = atMicros - own.durableMicros
    const text = `Waiting for node ${node}'s process or the network`
    return [
      span(node, { stage: "replicate", by: "process or network", text }, sentMicros, own.receivedMicros + shift),
      ...drawn(node, own, stepsOf(own, ` on node ${node}`), shift, own.durableMicros)
    ]
  })
  const steps = stepsOf(times, ` on node ${entry.leader}`)
  const controller = "pauses" in times ? drawn(entry.leader, times, steps, shiftMicros, endMicros - shiftMicros) : []
  const lastVoter = lastVoterOf(leader)
  return { spans: [...controller, ...followers], lastVoter: lastVoter === self ? entry.leader : lastVoter }
}
