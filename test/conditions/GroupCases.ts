/** The cases of `GroupConditions.ts`. The wall clock jumps past each limit, while sessions follow the monotonic one. */
import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { GroupMember } from "@chronik-effect/client/consume/GroupMember.ts"
import { defaultLimitMs, type GroupReason, LAG_MIN } from "@chronik-effect/core/conditions/GroupConditions.ts"
import { Effect, Exit, Scope } from "effect"
import { expect } from "vitest"
import { REJECT, shareMember } from "../../packages/testkit/test/ShareWire.ts"
import { Peer } from "../support/raw/Peer.ts"
import { createTopic } from "../support/raw/Requests.ts"
import { TransactionClient } from "../support/raw/TransactionClient.ts"
import type { Site } from "../support/Site.ts"
import type { Cases } from "./Cases.ts"
import { shiftClock } from "./StorageCases.ts"

const [group, topic] = ["billing", "orders"]
const reason = { group, topic }
const SESSION_MS = 600_000

export const LONG_SESSIONS = {
  "group.consumer.session.timeout.ms": SESSION_MS,
  "group.consumer.max.session.timeout.ms": SESSION_MS
}

const records = (length: number) => Array.from({ length }, () => ({ value: "v", partition: 0 }))

/** Starts a node whose topic has three records. */
async function withRecords(site: Site, partitions = 1) {
  const { admin } = await site.start({ config: LONG_SESSIONS })
  await admin.createTopic({ topic, partitions })
  await admin.produce({ topic, records: records(3) })
  const reset = (to: "earliest" | "latest", share = false) =>
    admin.resetGroup({ group, topics: [{ topic }], to, share })
  return { admin, reset }
}

export async function clientOf(site: Site) {
  const scope = Scope.makeUnsafe()
  site.cleanup.defer(() => Effect.runPromise(Scope.close(scope, Exit.void)))
  return Effect.runPromise(Scope.provide(makeKafkaClient({ bootstrap: site.bootstrap }), scope))
}

/** Joins with a member that reads nothing. */
export async function join(site: Site, memberId = "first", waitsForPartitions = true) {
  const member = new GroupMember(await clientOf(site), group, memberId, topic)
  const heartbeat = member.heartbeat(() => Effect.void)
  await Effect.runPromise(
    Effect.repeat(heartbeat, { until: ({ assigned }) => !waitsForPartitions || assigned.size > 0 })
  )
  return {
    commit: (offset: number) => Effect.runPromise(member.commit([{ partition: 0, offset }])),
    leave: () => Effect.runPromise(member.leave)
  }
}

const pass = (site: Site, code: GroupReason["_tag"]): void => shiftClock(site, defaultLimitMs(code) + 1_000)

/** Rejects the first record in a share group. */
async function withRejected(site: Site, configs: Readonly<Record<string, string>>) {
  const { admin, reset } = await withRecords(site)
  await reset("earliest", true)
  await admin.alterConfigs({
    kind: "group",
    name: group,
    set: { "share.record.lock.duration.ms": "60000", ...configs }
  })
  const worker = await shareMember(site.bootstrap, group, topic)
  await worker.acquire()
  await worker.acknowledge({ 0: REJECT })
  return admin
}

/** Leaves the group on node 1 or 2, and stops node 3. */
async function withoutNode3(site: Site, offsetReplicas: number) {
  const config = { "offsets.topic.num.partitions": 3, "offsets.topic.replication.factor": offsetReplicas }
  await site.startCluster(3, () => ({ config }))
  const { admin } = site.node()
  await admin.createTopic({ topic, partitions: 3, replicationFactor: 1 })
  await admin.resetGroup({ group, topics: [{ topic }], to: "earliest" })
  await site.stop(3)
  return () => site.start({ nodeId: 3, config })
}

export const GROUP_CASES: Cases<GroupReason> = {
  "group-stuck": async (site) => {
    await (await withRecords(site)).reset("earliest")
    const member = await join(site)
    pass(site, "group-stuck")
    await member.commit(0)
    return { reason, remedy: () => member.commit(3) }
  },
  "group-blocked": async (site) => {
    const { admin, port } = await site.start({ config: LONG_SESSIONS })
    const peer = await Peer.connect(port)
    site.beforeStop.defer(() => peer.end())
    const producer = new TransactionClient(peer, "importer", 2)
    await producer.initialize(900_000)
    await producer.send(await createTopic(peer, topic), "open")
    await admin.resetGroup({ group, topics: [{ topic }], to: "earliest" })
    await join(site)
    pass(site, "group-blocked")
    const state = { _tag: "blocked", transactionalId: "importer", timesOutAtMs: expect.any(Number) }
    return { reason: { ...reason, state: expect.objectContaining(state) }, remedy: () => producer.end(false) }
  },
  "group-rebalancing": async (site) => {
    const { reset } = await withRecords(site, 2)
    await reset("earliest")
    const members = [await join(site), await join(site, "second", false)]
    pass(site, "group-rebalancing")
    return { reason, remedy: () => Promise.all(members.map(({ leave }) => leave())) }
  },
  "group-not-committing": async (site) => {
    await withRecords(site)
    const member = await join(site)
    pass(site, "group-not-committing")
    return { reason, remedy: () => member.commit(3) }
  },
  "group-without-member": async (site) => {
    await (await withRecords(site)).reset("earliest")
    pass(site, "group-without-member")
    return { reason, remedy: () => join(site) }
  },
  "group-gone": async (site) => {
    const { admin } = await withRecords(site)
    await (await join(site)).leave()
    pass(site, "group-gone")
    return { reason, remedy: () => admin.deleteGroup({ group }) }
  },
  "group-falls-behind": async (site) => {
    const { admin, reset } = await withRecords(site)
    for (let count = 0; count <= LAG_MIN; count += 1_000) await admin.produce({ topic, records: records(1_000) })
    const client = await clientOf(site)
    pass(site, "group-falls-behind")
    let isRunning = true
    const readSlowly = async (): Promise<void> => {
      for (let offset = 1; isRunning; offset++) {
        await admin.produce({ topic, records: records(10) })
        await Effect.runPromise(setGroupOffsets(client, group, [{ topic, partition: 0, offset: offset >> 3 }]))
      }
    }
    const reading = readSlowly()
    site.beforeStop.defer(() => {
      isRunning = false
    })
    const remedy = async (): Promise<void> => {
      isRunning = false
      await reading
      await reset("latest")
    }
    return { reason, remedy }
  },
  "group-lag-unknown": async (site) => ({ reason, remedy: await withoutNode3(site, 3) }),
  "groups-unchecked": async (site) => ({ remedy: await withoutNode3(site, 1) }),
  "unread-records-deleted": async (site) => {
    const { admin, reset } = await withRecords(site)
    await reset("earliest")
    await admin.deleteRecords({ topic, partition: 0, offset: 2 })
    const remedy = async (): Promise<void> => {
      await reset("earliest")
      await shiftClock(site, 3_600_000)
    }
    return { reason: { ...reason, records: 2 }, remedy }
  },
  "dead-letters-pending": async (site) => {
    const admin = await withRejected(site, { "errors.deadletterqueue.topic.name": "dlq.orders" })
    const configs = { "errors.deadletterqueue.group.enable": "true" }
    return { reason: { ...reason, records: 1 }, remedy: () => admin.createTopic({ topic: "dlq.orders", configs }) }
  },
  "jobs-discarded": async (site) => {
    await withRejected(site, {})
    return { reason: { ...reason, records: 1 }, remedy: () => shiftClock(site, 3_600_000) }
  },
  "unfinished-records-deleted": async (site) => {
    const { admin, reset } = await withRecords(site)
    await reset("earliest", true)
    await admin.deleteRecords({ topic, partition: 0, offset: 2 })
    return { reason: { ...reason, records: 2 }, remedy: () => reset("earliest", true) }
  }
}
