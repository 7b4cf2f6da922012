/** Finds the members that a quota slows down. Any node may serve their fetches, so it asks all of them. */
import type { GroupPartitionState } from "@chronik-effect/core/model/GroupPartitionState.ts"
import { clientKey } from "@chronik-effect/core/quota/RecentThrottles.ts"
import { Effect } from "effect"
import { NodeConfig } from "../config/NodeConfig.ts"
import { GroupCoordinator } from "../coordinator/GroupCoordinator.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import type { ClusterPeers } from "../peer/PeerRpc.ts"
import { ClientQuotas } from "../quota/ClientQuotas.ts"

export interface GroupThrottles {
  /** By member id, the quota that throttles the member. */
  readonly quotas: ReadonlyMap<string, string>
  /** Whether no other member is throttled. */
  readonly isComplete: boolean
  /** Adds the quota of a partition's member to its state. */
  readonly mark: (topic: string, partition: number, state: GroupPartitionState) => GroupPartitionState
}

const unmarked = (isComplete: boolean): GroupThrottles => ({
  quotas: new Map(),
  isComplete,
  mark: (_, __, state) => state
})

/** Returns the effect that asks the nodes once, and then gives the throttles of any group. */
export const makeThrottles = Effect.gen(function* () {
  const [{ nodeId }, metadata] = [yield* NodeConfig, yield* MetadataStore]
  const [coordinator, own] = [yield* GroupCoordinator, yield* ClientQuotas]
  const context = yield* Effect.context<NodeConfig | ClusterPeers>()
  const askAll = Effect.gen(function* () {
    // Quotas are the same on all nodes.
    if (!own.active.fetch && !own.active.time) return []
    const image = metadata.image()
    const others = [...image.brokers].flatMap(([id, { fenced }]) => (id === nodeId || fenced ? [] : id))
    if (others.length === 0) return [own.throttled()]
    const { askThrottled } = yield* Effect.promise(() => import("./RemoteBacklogs.ts"))
    const asked = Effect.forEach(others, (id) => askThrottled(image, id), { concurrency: "unbounded" })
    return [own.throttled(), ...(yield* Effect.provideContext(asked, context))]
  })
  return Effect.map(askAll, (lists) => {
    const byClient = new Map(lists.flatMap((list) => list?.throttled ?? []).map((one) => [clientKey(one), one.quota]))
    const isComplete = lists.every((list) => list?.listsAllThrottled === true)
    return Effect.fnUntraced(function* (groupId: string): Effect.fn.Return<GroupThrottles> {
      if (byClient.size === 0) return unmarked(isComplete)
      const { value: clients } = yield* coordinator.clients(groupId)
      if (clients === undefined) return unmarked(false)
      const quotas = new Map<string, string>()
      for (const client of clients) {
        const quota = byClient.get(clientKey(client))
        if (quota !== undefined) quotas.set(client.memberId, quota)
      }
      if (quotas.size === 0) return unmarked(isComplete)
      const { value: group } = yield* coordinator.standing(groupId)
      const byPartition = new Map<string, string | undefined>()
      // The members of a share group share their partitions.
      const shared = quotas.size === clients.length ? quotas.values().next().value : undefined
      for (const { topic, partition, hasMember, memberId } of group?.standings ?? [])
        if (hasMember) byPartition.set(`${topic} ${partition}`, memberId ? quotas.get(memberId) : shared)
      const mark: GroupThrottles["mark"] = (topic, partition, state) => {
        const throttledBy = byPartition.get(`${topic} ${partition}`)
        const isSlowed = state._tag === "advancing" || state._tag === "not-advancing" || state._tag === "no-commit"
        return throttledBy !== undefined && isSlowed ? { ...state, throttledBy } : state
      }
      return { quotas, isComplete, mark }
    })
  })
})
