/** Admin handlers for cluster health and replica placement. */

import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { Effect } from "effect"
import * as ClusterAdmin from "../client/kafka/ClusterAdmin.ts"
import { clusterHealth } from "../client/kafka/ClusterHealth.ts"
import type { InternalClient } from "./InternalClient.ts"

/** The maximum number of problems, and of unhealthy partitions, in a response. The admin API documents this limit. */
const TROUBLE_MAX = 1_000

export const clusterHandlers = (kafka: InternalClient) => ({
  Cluster: () =>
    Effect.map(kafka.describe(clusterHealth), ({ partitions, trouble, problems, unchecked: _, ...status }) => {
      const worstFirst = trouble.toSorted((a, b) => Number(b.rejectsWrites) - Number(a.rejectsWrites))
      return {
        ...status,
        partitions: partitions.length,
        problems: problems.slice(0, TROUBLE_MAX),
        trouble: worstFirst.slice(0, TROUBLE_MAX),
        troubleLeftOut: Math.max(0, trouble.length - TROUBLE_MAX)
      }
    }),
  Reassign: ({ topic, partitions, replicas }: Input<"Reassign">) =>
    kafka((client) =>
      Effect.gen(function* () {
        const all = partitions ?? (yield* client.placement(topic, true)).partitions.map((one) => one.partitionIndex)
        if (replicas === null && partitions === undefined)
          return yield* ClusterAdmin.stopReassignments(client, topic, all)
        return yield* ClusterAdmin.reassign(client, topic, all, replicas)
      })
    ),
  ElectPreferred: () => kafka.request(ClusterAdmin.electPreferred),
  ForgetNode: ({ node }: Input<"ForgetNode">) => kafka.request((client) => ClusterAdmin.unregisterNode(client, node))
})
