/** The cases of `core/conditions/SettingConditions.ts`. */

import { statSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import type { SettingReason } from "@chronik-effect/core/conditions/SettingConditions.ts"
import { ALLOW_PLAINTEXT } from "@chronik-effect/core/config/PeerTls.ts"
import { ConfigOp, ConfigResource } from "@chronik-effect/core/metadata/Command.ts"
import { NAMED_RESOURCES_MAX } from "@chronik-effect/core/metadata/ConfigTarget.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { NodeHealth } from "@chronik-effect/server/observe/NodeHealth.ts"
import { Context, Effect } from "effect"
import { expect } from "vitest"
import { commandLine } from "../support/CommandLine.ts"
import type { Case, Cases } from "./Cases.ts"

const THROTTLE = "leader.replication.throttled.rate"

const GROUPS_PER_REQUEST = 1_000

const limitNearlyFull: Case = async (site) => {
  const node = await site.start({ durability: "ephemeral" })
  const used = 0.8 * NAMED_RESOURCES_MAX
  const configs = [{ name: "share.auto.offset.reset", configOperation: ConfigOp.SET, value: "earliest" }]
  for (let first = 0; first < used; first += GROUPS_PER_REQUEST) {
    const resources = Array.from({ length: GROUPS_PER_REQUEST }, (_, i) => ({
      resourceType: ConfigResource.GROUP,
      resourceName: `group-${first + i}`,
      configs
    }))
    await node.withClient((client) =>
      Effect.orDie(client.at(toAny(), (connection) => connection.request(IncrementalAlterConfigsApi, { resources })))
    )
  }
  return {
    reason: { limit: "group_configs", used, max: NAMED_RESOURCES_MAX },
    remedy: () => site.run("config", "alter", "group", "group-0", "--unset", configs[0]!.name)
  }
}

const plaintextPeers: Case = async (site) => {
  const folder = join(site.folder, "certificates")
  expect(await commandLine("cert", "dev", "--dir", folder, "--days", "365")).toMatchObject({ code: 0 })
  const tls = {
    "ssl.keystore.location": join(folder, "broker.pem"),
    "ssl.truststore.location": join(folder, "ca.pem"),
    "security.inter.broker.protocol": "SSL"
  }
  await site.startCluster(1, () => ({ config: { ...tls, [ALLOW_PLAINTEXT]: true } }))
  return { remedy: () => site.restart({ config: tls }) }
}

export const SETTING_CASES: Cases<SettingReason> = {
  "low-disk-space": async (site) => {
    const space = { totalBytes: 100 * 2 ** 30, usableBytes: 9 * 2 ** 30 }
    await site.start({ disk: (real) => ({ ...real, space: () => space }) })
    return {
      reason: { node: 1, freeBytes: space.usableBytes },
      remedy: () => Object.assign(space, { totalBytes: 110 * 2 ** 30, usableBytes: 19 * 2 ** 30 })
    }
  },
  "conditions-incomplete": async (site) => {
    const { services } = await site.start()
    const file = join(site.folder, "file")
    Context.getUnsafe(services, NodeHealth).derive(() => (statSync(file).size > 0 ? [{ _tag: "only-own-peer" }] : []))
    return { reason: { cause: expect.stringContaining(file) }, remedy: () => writeFileSync(file, "") }
  },
  "limit-nearly-full": limitNearlyFull,
  "acls-not-enforced": async (site) => {
    const enforcing = { config: { "authorizer.class.name": "standard", "super.users": "User:ANONYMOUS" } }
    await site.startCluster(3, (id) => (id === 1 ? {} : enforcing))
    const acl = {
      resourceType: 2,
      patternType: 3,
      resourceName: "orders",
      principal: "User:billing",
      host: "*"
    } as const
    const metadata = Context.getUnsafe(site.node(2).services, MetadataStore)
    await Effect.runPromise(metadata.propose({ _tag: "CreateAcls", acls: [{ ...acl, operation: 3, permission: 3 }] }))
    return { reason: { acls: 1 }, remedy: () => site.restart(enforcing) }
  },
  "plaintext-peers": plaintextPeers,
  "only-own-peer": async (site) => {
    await site.startCluster(1)
    await site.node().admin.addNode({ node: 2 })
    await site.join({ nodeId: 2 })
    return { remedy: () => site.restart() }
  },
  "short-session": async (site) => {
    const withTimeout = (ms: number) => ({
      config: { "broker.heartbeat.interval.ms": 2_000, "broker.session.timeout.ms": ms }
    })
    await site.startCluster(1, () => withTimeout(3_999))
    return { reason: { timeoutMs: 3_999, heartbeatMs: 2_000 }, remedy: () => site.restart(withTimeout(4_000)) }
  },
  "reassignment-throttle": async (site) => {
    await site.startCluster(1)
    await site.run("config", "alter", "broker", "--set", `${THROTTLE}=3MB`)
    return {
      reason: { config: THROTTLE, bytesPerSecond: 3 * 2 ** 20 },
      remedy: () => site.run("config", "alter", "broker", "--unset", THROTTLE)
    }
  }
}
