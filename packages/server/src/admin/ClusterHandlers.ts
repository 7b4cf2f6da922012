/** Admin handlers for cluster health, replica placement, disk usage and feature flags. */

import * as ClusterAdmin from "@chronik-effect/client/ClusterAdmin.ts"
import { clusterHealth } from "@chronik-effect/client/ClusterHealth.ts"
import { listFeatures, updateFeature } from "@chronik-effect/client/FeatureAdmin.ts"
import { resetPartition } from "@chronik-effect/client/ResetAdmin.ts"
import { InvalidInput } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { Effect } from "effect"
import { type InternalClient, partitionsOf } from "./InternalClient.ts"

/** The maximum number of problems, and of unhealthy partitions, in a response. The admin API documents this limit. */
const TROUBLE_MAX = 1_000

export const clusterHandlers = (kafka: InternalClient) => ({
  Cluster: () =>
    Effect.map(kafka.describe(clusterHealth), ({ partitions, trouble, problems, unchecked, ...status }) => {
      const worstFirst = trouble.toSorted((a, b) => Number(b.rejectsWrites) - Number(a.rejectsWrites))
      return {
        ...status,
        ...(unchecked.length > 0 && { unchecked }),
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
  ForgetNode: ({ node }: Input<"ForgetNode">) => kafka.request((client) => ClusterAdmin.unregisterNode(client, node)),
  ResetPartition: Effect.fnUntraced(function* ({ topic, partition, execute = false }: Input<"ResetPartition">) {
    yield* partitionsOf(kafka, topic, [partition])
    const { accepted, message } = yield* kafka((client) => resetPartition(client, topic, partition, execute))
    if (accepted) return { done: execute, message }
    return yield* new InvalidInput({ message: `Cannot reset ${topic}-${partition}. ${message}` })
  }),
  DiskUsage: Effect.fnUntraced(function* ({ node }: Input<"DiskUsage">) {
    const { logDir, totalBytes, usableBytes, topics } = yield* kafka.request((client) =>
      ClusterAdmin.describeLogDir(client, node)
    )
    return {
      directory: logDir,
      totalBytes: totalBytes < 0 ? null : totalBytes,
      usableBytes: usableBytes < 0 ? null : usableBytes,
      replicas: topics.flatMap(({ name, partitions }) =>
        partitions.map((one) => ({ topic: name, partition: one.partitionIndex, bytes: one.partitionSize }))
      )
    }
  }),
  Features: () => kafka.describe(listFeatures),
  UpdateFeature: ({ feature, level, downgrade = false }: Input<"UpdateFeature">) =>
    kafka.request((client) => updateFeature(client, feature, level, downgrade))
})
