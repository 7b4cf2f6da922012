/** A span for each rebalance of a classic group, from its first JoinGroup request until the group is stable or empty. */

import type { GroupMachine } from "@chronik-effect/core/group/GroupMachine.ts"
import type { GroupCommand } from "@chronik-effect/core/group/model/Commands.ts"
import { errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Tracer } from "effect"
import type { Spans } from "../observe/Spans.ts"
import type { MachineWatcher } from "./CoordinatorKind.ts"

/** The maximum number of open spans per shard. Each round checks all of them. */
const OPEN_SPANS_MAX = 256

export const watchRebalances = (spans: Spans, machine: GroupMachine): MachineWatcher<GroupCommand> => {
  const open = new Map<string, Tracer.Span>()
  const isRebalancing = (groupId: string): boolean => {
    const state = machine.classicGroup(groupId)?.state
    return state === "PreparingRebalance" || state === "CompletingRebalance"
  }
  return {
    decided: (command) => {
      if (command._tag !== "Join" || open.size >= OPEN_SPANS_MAX) return
      const { groupId } = command
      if (open.has(groupId) || !isRebalancing(groupId)) return
      const span = spans.start("group rebalance", { attributes: { "messaging.consumer.group.name": groupId } })
      if (span !== undefined) open.set(groupId, span)
    },
    roundEnded: () => {
      for (const [groupId, span] of open) {
        if (isRebalancing(groupId)) continue
        open.delete(groupId)
        span.attribute("chronik.members", machine.classicGroup(groupId)?.members.size ?? 0)
        spans.end(span)
      }
    },
    discarded: (errorCode) => {
      for (const span of open.values()) spans.end(span, errorName(errorCode))
      open.clear()
    }
  }
}
