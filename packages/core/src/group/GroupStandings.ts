/** What a coordinator knows of each partition of its groups. The logs' facts complete it (`model/GroupPartitionState.ts`). */

import { visiting, type Work } from "../base/Work.ts"
import type { Moves } from "../model/GroupPartitionState.ts"
import { decodeDeliveryState, startOffsetOf } from "../share/DeliveryState.ts"
import { assignedPartitions } from "./AssignedPartitions.ts"
import type { GroupMachine } from "./GroupMachine.ts"
import type { UnreadLoss } from "./model/GroupRecord.ts"
import type { ShareGroup } from "./share/ShareGroup.ts"
import type { MoveLog } from "./state/Moves.ts"
import type { KeptTenure } from "./state/Tenures.ts"

export interface Standing {
  readonly topic: string
  readonly partition: number
  readonly committed: number | undefined
  /** The time of the last commit, even if it repeated the offset, or 0. */
  readonly committedAtMs: number
  readonly hasMember: boolean
  /** Present if a consumer group has a member there. */
  readonly memberId?: string | undefined
  readonly moves: Moves | undefined
  /** Whether `moves` has only the last commit, which may have repeated its offset. */
  readonly lacksMoves?: boolean | undefined
  readonly tenure: KeptTenure | undefined
  readonly loss?: UnreadLoss | undefined
}

export interface GroupStanding {
  readonly groupId: string
  /** `Dead` for a group of which only tenures remain. */
  readonly groupState: string
  readonly groupType: string
  readonly members: number
  /** The partitions with an offset or a member, and those that a member has left without a commit. */
  readonly standings: ReadonlyArray<Standing>
  readonly share?: Pick<ShareGroup, "counts"> & { readonly readsCommitted: boolean }
}

const movesOf = <Position>(
  { lastMs, secondMs, thirdMs, earlier }: MoveLog<Position>,
  offsetOf: (position: Position) => number
): Moves => ({
  lastMs,
  secondMs,
  thirdMs,
  earlier: earlier && { offset: offsetOf(earlier.position), atMs: earlier.atMs }
})

const startIn = (state: Uint8Array): number => startOffsetOf(decodeDeliveryState(state))

function shareStanding(machine: GroupMachine, group: ShareGroup): GroupStanding {
  const { groupId, state: groupState, members, counts } = group
  const topics = machine.environment.topics()
  const assigned = assignedPartitions(group, topics)
  const standings = [...group.topics].flatMap(([topicId, partitions]) => {
    const topic = topics.topicById(topicId)?.name
    if (topic === undefined) return []
    return Array.from(partitions, ([partition, { state }]): Standing => {
      const hasMember = assigned.get(topic)?.has(partition) === true
      const log = group.moves.get(topicId)?.get(partition)
      // Only members advance a share group. Other writes are resets.
      const moves = log && (hasMember ? movesOf(log, startIn) : { lastMs: log.lastMs })
      const start = startIn(state)
      // Without a start offset, a member that has left has missed nothing.
      const tenure = start < 0 && !hasMember ? undefined : machine.tenures.of(groupId)?.get(topic)?.get(partition)
      return { topic, partition, committed: start < 0 ? undefined : start, committedAtMs: 0, hasMember, moves, tenure }
    })
  })
  const { readsCommitted = false } = machine.environment.shareSettingsOf(groupId)
  return {
    groupId,
    groupState,
    groupType: "share",
    members: members.size,
    standings,
    share: { counts, readsCommitted }
  }
}

export function groupStanding(machine: GroupMachine, groupId: string): GroupStanding | undefined {
  const share = machine.shares.groups.get(groupId)
  if (share !== undefined) return shareStanding(machine, share)
  const { group, offsets } = machine.groups.get(groupId) ?? {}
  const tenures = machine.tenures.of(groupId)
  if (group === undefined && tenures === undefined) return undefined
  const topics = machine.environment.topics()
  const assigned = group && assignedPartitions(group, topics)
  const standings: Array<Standing> = []
  for (const topic of new Set([
    ...(offsets?.topics() ?? []),
    ...(assigned?.keys() ?? []),
    ...(tenures?.keys() ?? [])
  ])) {
    if (topics.topic(topic) === undefined) continue
    const [commits, held, kept] = [offsets?.byTopic.get(topic), assigned?.get(topic), tenures?.get(topic)]
    for (const partition of new Set([...(commits?.keys() ?? []), ...(held?.keys() ?? []), ...(kept?.keys() ?? [])])) {
      const stored = commits?.get(partition)
      // Some clients commit -1 to say that they have no offset.
      const commit = stored !== undefined && stored.offset >= 0 ? stored : undefined
      const memberId = held?.get(partition)
      const hasMember = memberId !== undefined
      const tenure = kept?.get(partition)
      if (commit === undefined && !hasMember && tenure === undefined && stored?.loss === undefined) continue
      const moves = commit && movesOf(offsets!.movesOf(topic, partition)!, Number)
      const committedAtMs = commit?.commitTimestamp ?? 0
      const [committed, lacksMoves] = [commit?.offset, offsets?.lacksMoves(topic, partition)]
      standings.push({
        topic,
        partition,
        committed,
        committedAtMs,
        hasMember,
        memberId,
        moves,
        lacksMoves,
        tenure,
        loss: stored?.loss
      })
    }
  }
  const [groupState, groupType] = [group?.state ?? "Dead", group?.type ?? "classic"]
  return { groupId, groupState, groupType, members: group?.members.size ?? 0, standings }
}

export interface SurveyOrder {
  readonly withMembers: ReadonlyArray<string>
  /** It includes the groups of which only tenures remain. */
  readonly others: ReadonlyArray<string>
}

/** Lists one group per step. A group that is deleted and created again meanwhile is listed only once. */
export function* surveyOrder(machine: GroupMachine): Work<SurveyOrder> {
  const [withMembers, others] = [new Set<string>(), new Set<string>()]
  const list = (groupId: string): void => {
    if (withMembers.has(groupId) || others.has(groupId)) return
    const group = machine.groups.get(groupId)?.group ?? machine.shares.groups.get(groupId)
    ;(group?.members.size ? withMembers : others).add(groupId)
  }
  yield* visiting(machine.groupIds(), list)
  yield* visiting(machine.tenures.departedIds(), list)
  return { withMembers: [...withMembers], others: [...others] }
}

/** A slice ends with the group that takes it to this many positions. A group itself counts as `GROUP_WEIGHT`. */
const SLICE_POSITIONS = 5_000
const GROUP_WEIGHT = 4

export class StandingSlice {
  readonly groups: Array<GroupStanding> = []
  #weight = 0

  get isFull(): boolean {
    return this.#weight >= SLICE_POSITIONS
  }

  /** Views one group per step, from `from` on, until the slice is full. Returns where to continue. */
  *fill(machine: GroupMachine, groupIds: ReadonlyArray<string>, from: number): Work<{ readonly next: number }> {
    let next = from
    while (next < groupIds.length && !this.isFull) {
      const group = groupStanding(machine, groupIds[next++]!)
      if (group !== undefined) this.groups.push(group)
      this.#weight += GROUP_WEIGHT + (group?.standings.length ?? 0)
      yield
    }
    return { next }
  }
}
