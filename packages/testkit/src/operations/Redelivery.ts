/**
 * Makes a running consumer get records again. The kit takes back the group's commits and evicts its members, which has
 * the effect of a crash before those commits. Only the members' own requests count as success: a Fetch at the record's
 * offset, and then a commit past it.
 */

import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { Effect } from "effect"
import { callerSignal, withSignal } from "../harness/CallerSignal.ts"
import { startDetour } from "../harness/Detours.ts"
import { evictMembers } from "../harness/Eviction.ts"
import type { Harness } from "../harness/Harness.ts"
import { callClient, withClient } from "../harness/KitClient.ts"
import { recall } from "../harness/ReadHistory.ts"
import type { LogEntry } from "../harness/RequestLog.ts"
import type { TopicPartition } from "../rules/Claims.ts"
import { type GroupView, type Position, requireGroup, totalLag, viewGroup } from "./Groups.ts"
import { waitUntilCaughtUp } from "./GroupWaits.ts"
import { records } from "./Reading.ts"
import { counted } from "./Text.ts"
import { type Outcome, waitFor } from "./Wait.ts"

export interface Redelivered extends TopicPartition {
  readonly offset: number
}

export type Choice = { readonly [Name in keyof Redelivered]?: Redelivered[Name] | undefined }

/** By default, a client sends a heartbeat every 3 s, and commits every 5 s. */
const DEFAULT_TIMEOUT_MS_MIN = 15_000

const nameOf = ({ topic, partition }: TopicPartition): string => `${topic}-${partition}`

/** Runs one step of the call, so that the caller's signal cancels it. */
type Step = <A>(run: () => A) => A

/** Returns the first record to deliver again in each chosen partition. */
async function chooseRecords(
  harness: Harness,
  view: GroupView,
  choice: Choice,
  step: Step
): Promise<Array<Redelivered>> {
  const id = view.group.groupId
  const isChosen = ({ topic, partition, memberId }: Position) =>
    memberId !== null && topic === (choice.topic ?? topic) && partition === (choice.partition ?? partition)
  const positions = view.positions.filter(isChosen)
  const names = positions.map(nameOf).join(", ")
  if (positions.length === 0) {
    const all = view.positions.flatMap((one) => (one.memberId === null ? [] : [nameOf(one)])).join(", ")
    throw new Error(`Group "${id}" reads no such partition. Its members are assigned ${all || "nothing"}.`)
  }
  if (choice.offset !== undefined && positions.length > 1) {
    throw new Error(`Offset ${choice.offset} can be in any of ${names}. Also pass the record's topic and partition.`)
  }
  const chosen: Array<Redelivered> = []
  for (const { topic, partition, committed } of positions) {
    const select = (_: number, { offset }: { readonly offset: number }) =>
      offset < (committed ?? 0) && offset === (choice.offset ?? offset) ? offset : undefined
    const offset = (await step(() => records(harness, { topic, partition, committedOnly: true, select }))).at(-1)
    if (offset !== undefined) chosen.push({ topic, partition, offset })
  }
  if (chosen.length > 0) return chosen
  const which = choice.offset === undefined ? "no record" : `no record with offset ${choice.offset}`
  throw new Error(
    `Group "${id}" has committed ${which} in ${names}. Only a stored record that it has handled can repeat.`
  )
}

/** Follows the requests that prove the redelivery of one record. */
class Evidence {
  readonly #group: string
  readonly #clientIds: ReadonlySet<string | null>
  readonly #record: Redelivered
  #lastFetch: number | undefined = undefined
  #state: "unread" | "fetched" | "committed" = "unread"

  constructor({ group }: GroupView, record: Redelivered) {
    this.#group = group.groupId
    this.#clientIds = new Set(group.members.map(({ clientId }) => clientId))
    this.#record = record
  }

  note(entry: LogEntry): void {
    if (entry.outcome !== "answered") return
    const { topic, partition, offset } = this.#record
    const at = entry.parts.find((part) => part.topic === topic && part.partition === partition)?.offset
    if (at === undefined) return
    if (this.#state === "unread" && entry.api === "Fetch" && this.#clientIds.has(entry.clientId)) {
      this.#lastFetch = at
      if (at === offset) this.#state = "fetched"
    } else if (this.#state === "fetched" && entry.api.endsWith("OffsetCommit") && at > offset) {
      const { group, errors } = entry.view()
      if (group === this.#group && errors.length === 0) this.#state = "committed"
    }
  }

  /** Says what is missing. Until it has rejoined, an evicted member still fetches from its old position. */
  obstacle(hasRejoined: boolean): string | undefined {
    const record = `offset ${this.#record.offset} of ${nameOf(this.#record)}`
    if (this.#state === "fetched") {
      return `It has fetched ${record} again, but has not committed it. Does the handler fail or hang on a duplicate?`
    }
    if (!hasRejoined) return "Not all of its members have rejoined after their eviction. Has a consumer stopped?"
    if (this.#state === "committed") return undefined
    return this.#lastFetch === undefined
      ? `It has not fetched ${record} again. Is the consumer running, and not paused?`
      : `It fetches from offset ${this.#lastFetch} instead of ${record}. The consumer must resume at its group's commit, and not seek.`
  }
}

/** Evicts all members, and commits the records' offsets before a member can rejoin. */
async function takeBack(
  harness: Harness,
  id: string,
  chosen: ReadonlyArray<Redelivered>,
  cleanup: DisposableStack,
  step: Step
) {
  const rule = { group: id, optional: true }
  const gate = harness.faults.add({ ...rule, api: ["JoinGroup", "ConsumerGroupHeartbeat"], action: { type: "hold" } })
  cleanup.defer(() => gate.end())
  // KIP-848 tells a member to rejoin after either error, but Platformatic does so only after this one.
  const fence = harness.faults.add(
    { ...rule, api: "ConsumerGroupHeartbeat", phase: "after", action: { type: "error", error: "FENCED_MEMBER_EPOCH" } },
    ({ errors }) => errors.includes("UNKNOWN_MEMBER_ID")
  )
  cleanup.defer(() => fence.end())
  await step(() => evictMembers(harness, id))
  await step(() => callClient(harness, (client) => setGroupOffsets(client, id, chosen)))
  gate.end()
}

/** Without `mode: "committed"`, Platformatic keeps its position through a rebalance. */
const ignoresCommits = (harness: Harness, { group }: GroupView): boolean =>
  group.members.every(
    ({ clientId }) =>
      recall(harness, ["is platformatic", clientId]) !== undefined &&
      recall(harness, ["reads commits", group.groupId, clientId]) === undefined
  )

function sendBack(
  harness: Harness,
  view: GroupView,
  chosen: ReadonlyArray<Redelivered>,
  cleanup: DisposableStack
): void {
  const { groupId, members } = view.group
  const detours = chosen.map((record) => {
    const { clientId } = members.find(({ assignment }) => assignment.map(nameOf).includes(nameOf(record)))!
    const rival = harness.claims.groupsAt(clientId, record).find((other) => other !== groupId)
    if (rival === undefined) return { ...record, clientId }
    throw new Error(
      `Cannot redeliver to group "${groupId}", because group "${rival}" reads ${nameOf(record)} with the same client ` +
        `id "${clientId}". Give each consumer its own client id, or consume with mode: "committed".`
    )
  })
  for (const detour of detours) cleanup.defer(startDetour(harness, detour))
}

function requireConsumers({ group: { groupId, type, members } }: GroupView): void {
  if (type === "share") {
    throw new Error(
      `Share group "${groupId}" never gets an acknowledged record again. To repeat one, fail its acknowledgement with ` +
        'faults.on(["ShareFetch", "ShareAcknowledge"]).times(1).error("INVALID_RECORD_STATE").'
    )
  }
  if (members.length === 0)
    throw new Error(`Group "${groupId}" has no members to redeliver to. Start its consumer first.`)
}

/** Waits until the group has caught up, delivers the chosen records again, and waits until it has committed them. */
export async function redeliver(
  harness: Harness,
  id: string,
  choice: Choice,
  timeoutMs: number = Math.max(harness.waitTimeoutMs, DEFAULT_TIMEOUT_MS_MIN)
): Promise<Array<Redelivered>> {
  const signal = callerSignal()
  const step: Step = (run) => withSignal(signal, run)
  // A commit that is still under way would undo the kit's.
  await step(() => waitUntilCaughtUp(harness, id, undefined, timeoutMs))
  const view = await step(() => requireGroup(harness, id))
  requireConsumers(view)
  const chosen = await chooseRecords(harness, view, choice, step)

  using cleanup = new DisposableStack()
  const evidence = chosen.map((record) => new Evidence(view, record))
  cleanup.defer(harness.requests.subscribe((entry) => evidence.forEach((one) => void one.note(entry))))
  if (ignoresCommits(harness, view)) step(() => sendBack(harness, view, chosen, cleanup))
  else await takeBack(harness, id, chosen, cleanup, step)

  const outcomeOf = (now: GroupView | undefined): Outcome<Array<Redelivered>> => {
    if (now === undefined) return { saw: "The group has been deleted." }
    const hasRejoined = now.group.members.length >= view.group.members.length
    const saw = evidence.map((one) => one.obstacle(hasRejoined)).find((one) => one !== undefined)
    if (saw !== undefined) return { saw }
    if (now.group.state !== "Stable") return { saw: `The group is ${now.group.state}.` }
    return totalLag(now) === 0 ? { value: chosen } : { saw: `Its lag is ${counted(totalLag(now), "record")}.` }
  }
  const check = () =>
    Effect.map(
      withClient(harness, (client) => viewGroup(client, harness, id)),
      outcomeOf
    )
  const what = `group "${id}" to handle ${counted(chosen.length, "record")} again`
  return await step(() => waitFor(harness, { what, group: id, timeoutMs, check }))
}
