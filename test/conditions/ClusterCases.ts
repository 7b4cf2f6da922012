/** The cases of `core/conditions/ClusterConditions.ts`. */

import { writeFileSync } from "node:fs"
import { join } from "node:path"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { ClusterReason } from "@chronik-effect/core/conditions/ClusterConditions.ts"
import { jaasText } from "@chronik-effect/core/config/Jaas.ts"
import { type MirrorPhase, mirrorSource } from "@chronik-effect/core/config/MirrorSource.ts"
import { TimeoutExtension } from "@chronik-effect/core/controller/TimeoutExtension.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { RequestHandler } from "@chronik-effect/server/network/RequestHandler.ts"
import { swapImportSources } from "@chronik-effect/transfer/import/ImportState.ts"
import { openState } from "@chronik-effect/transfer/mirror/state/State.ts"
import { Effect, Layer } from "effect"
import { expect, vi } from "vitest"
import { SELECTION_KEY } from "../../packages/cli/src/commands/mirror/MirrorSelection.ts"
import { startMirror } from "../../packages/transfer/test/mirror/Commands.ts"
import { HELD_UPGRADE } from "../support/NextRelease.ts"
import { freePort } from "../support/Ports.ts"
import { Site } from "../support/Site.ts"
import type { Case, Cases, Provoked } from "./Cases.ts"

const TOPIC = "orders"

export async function loseMajority(site: Site): Promise<Provoked> {
  await site.startCluster(2)
  await site.stop(2)
  return { remedy: () => site.start({ nodeId: 2 }) }
}

/** Creates a partition on the given nodes, and stops node 3. */
const withoutNode3 =
  (replicas: ReadonlyArray<number>, configs: Readonly<Record<string, string>> = {}): Case =>
  async (site) => {
    await site.startCluster()
    const topic = { name: TOPIC, assignments: [replicas], configs: new Map(Object.entries(configs)) }
    await site.node().withClient((client) => Effect.orDie(createTopic(client, topic)))
    await site.stop(3)
    return { reason: { topic: TOPIC, partitions: 1, nodes: [3] }, remedy: () => site.start({ nodeId: 3 }) }
  }

const unreachable: Case = async (site) => {
  let isBroken = false
  const interceptor = Layer.effect(
    RequestHandler,
    Effect.map(RequestHandler, (real) =>
      RequestHandler.of({
        ...real,
        handle: (request) =>
          isBroken && request.apiKey === DescribeConfigsApi.key ? request.close("broken") : real.handle(request)
      })
    )
  )
  await site.startCluster(2, (id) => (id === 2 ? { platform: { interceptor } } : {}))
  isBroken = true
  return {
    reason: { address: site.node(2).bootstrap },
    remedy: () => {
      isBroken = false
    }
  }
}

/** Starts a node with a topic, and a user who has only these permissions on the cluster. */
export async function startWithViewer(site: Site, operations: ReadonlyArray<"describe" | "describe-configs">) {
  const login = { user: "viewer", password: "a password" }
  const { admin, report } = await site.start({
    listeners: [{ name: "CLIENTS", host: "127.0.0.1", port: await freePort(), protocol: "SASL_PLAINTEXT" }],
    config: {
      "sasl.jaas.config": jaasText([[`user_${login.user}`, login.password]]),
      "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    }
  })
  await admin.createTopic({ topic: TOPIC })
  const allow = (operation: "describe" | "describe-configs", resourceType: "cluster" | "topic" = "cluster") => {
    const resourceName = resourceType === "cluster" ? "kafka-cluster" : "*"
    return admin.createAcls({ acls: [{ principal: "User:viewer", resourceType, resourceName, operation }] })
  }
  for (const operation of operations) await allow(operation)
  const passwordFile = join(site.folder, "password")
  writeFileSync(passwordFile, login.password)
  site.flags = ["--user", login.user, "--password-file", passwordFile]
  return { admin: connectAdmin({ address: `127.0.0.1:${report.admin!.port}`, ...login }), allow }
}

/** Mirrors a topic, and takes only the first step of its cutover. */
const unfinishedCutover: Case = async (site) => {
  const from = await site.cleanup.use(new Site()).start()
  await from.admin.createTopic({ topic: TOPIC })
  const { topicId } = await from.withClient((_, image) => Effect.succeed(image.topic(TOPIC)!))
  const { clusterId } = from.report
  const { bootstrap } = await site.start()
  const begin = Effect.gen(function* () {
    const source = yield* makeKafkaClient({ bootstrap: from.bootstrap })
    const target = yield* makeKafkaClient({ bootstrap })
    const warn = (message: string) => expect.fail(message)
    const state = yield* openState(target, clusterId, warn)
    yield* state.set([[SELECTION_KEY, { topic: [], "skip-topic": [], "skip-group": [] }]])
    const mirror = startMirror({
      source,
      target,
      clusterId,
      state,
      warn,
      wantsTopic: () => true,
      wantsGroup: () => true
    })
    yield* Effect.promise(() => mirror.caughtUp().finally(mirror.stop))
    const markOf = (phase: MirrorPhase) => mirrorSource(phase, clusterId, topicId)
    yield* swapImportSources(target, [[TOPIC, markOf("mirror"), markOf("cutover")]])
  })
  await Effect.runPromise(Effect.scoped(begin))
  return {
    reason: { topics: [TOPIC] },
    remedy: () => site.run("mirror", "cutover", "--from", from.bootstrap, "--idle", "0")
  }
}

/** The controller sees one late heartbeat. For the remedy, each later heartbeat comes after an hour of calm. */
const sessionExtended: Case = async (site) => {
  await site.startCluster(1)
  const { onHeartbeat } = TimeoutExtension.prototype
  const spy = vi.spyOn(TimeoutExtension.prototype, "onHeartbeat")
  site.beforeStop.defer(() => spy.mockRestore())
  spy.mockImplementationOnce(function (this: TimeoutExtension, nowMs) {
    onHeartbeat.call(this, nowMs, 2_000)
  })
  let skippedMs = 0
  return {
    reason: { extensionMs: 3_000 },
    remedy: () =>
      spy.mockImplementation(function (this: TimeoutExtension, nowMs) {
        skippedMs += 3_600_000
        onHeartbeat.call(this, nowMs + skippedMs, 0)
      })
  }
}

export const CLUSTER_CASES: Cases<ClusterReason> = {
  down: async (site) => ({ remedy: (await withoutNode3([1, 2, 3])(site)).remedy }),
  unreachable,
  unchecked: async (site) => {
    const { admin, allow } = await startWithViewer(site, ["describe"])
    return { admin, remedy: () => allow("describe-configs") }
  },
  "topics-hidden": async (site) => {
    const { admin, allow } = await startWithViewer(site, ["describe", "describe-configs"])
    return { admin, remedy: () => allow("describe", "topic") }
  },
  "no-quorum": loseMajority,
  "shared-address": async (site) => {
    await site.startCluster(2)
    const { host, port, bootstrap } = site.node(1)
    await site.restart({ nodeId: 2, advertised: { host, port } })
    return { reason: { address: bootstrap, nodes: [1, 2] }, remedy: () => site.restart({ nodeId: 2 }) }
  },
  leaderless: withoutNode3([3]),
  "rejecting-writes": withoutNode3([1, 2, 3], { "min.insync.replicas": "3" }),
  "under-replicated": withoutNode3([1, 2, 3]),
  "few-replicas": async (site) => {
    await site.startCluster()
    await site.node().admin.createTopic({ topic: TOPIC, replicationFactor: 1 })
    return {
      reason: { topics: [TOPIC], replicas: 1, nodes: 3 },
      remedy: () => site.run("cluster", "rebalance", "--replication-factor", "3")
    }
  },
  "unfinished-restore": async (site) => {
    const { admin } = await site.start()
    await admin.createTopic({ topic: TOPIC, configs: { "import.source": "a backup" } })
    return { reason: { topic: TOPIC }, remedy: () => admin.deleteTopic({ topic: TOPIC }) }
  },
  "unfinished-cutover": unfinishedCutover,
  "unfinished-upgrade": async (site) => {
    const { admin } = await site.start(HELD_UPGRADE)
    expect((await site.run("cluster", "status")).match(/The upgrade from/g)).toHaveLength(1)
    return { reason: { heldBy: [1], older: [], lackingSpace: [] }, remedy: () => admin.finishUpgrade() }
  },
  "session-timeouts-differ": async (site) => {
    const withTimeout = (nodeId: number, ms: number) => ({ nodeId, config: { "broker.session.timeout.ms": ms } })
    await site.startCluster(2, (id) => withTimeout(id, id * 5_000))
    const values = [
      { timeoutMs: 5_000, nodes: [1] },
      { timeoutMs: 10_000, nodes: [2] }
    ]
    return { reason: { values }, remedy: () => site.restart(withTimeout(2, 5_000)) }
  },
  "session-extended": sessionExtended
}
