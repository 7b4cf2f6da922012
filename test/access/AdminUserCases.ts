/** Users at the admin port, beyond the permissions of single calls. `test/smoke/permissions.test.ts` runs them on its node. */
import { mkdtempDisposableSync, writeFileSync } from "node:fs"
import { get } from "node:http"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { Readable } from "node:stream"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { AccessControl } from "@chronik-effect/server/access/AccessControl.ts"
import { Context, Effect } from "effect"
import { expect, it, onTestFinished, vi } from "vitest"
import { commandLine } from "../support/CommandLine.ts"
import { type Fixture, prepare, SECRET } from "./matrix/Fixture.ts"
import { aclOf, type Grant } from "./matrix/Grants.ts"
import { ADMIN_KEY, METRICS_KEY, type SecuredNode } from "./matrix/SecuredNode.ts"

const clientOf = ({ adminUrl: address }: SecuredNode, user: string, password = `${user}-secret`) =>
  connectAdmin({ address, user, password })

/** The grants last until the test ends, or until the returned function is called. */
const grant = async (f: Fixture, grants: ReadonlyArray<Grant>, fields = {}) => {
  const acls = grants.map((one) => ({ ...aclOf(one, f), ...fields }))
  await Effect.runPromise(f.node.metadata.propose({ _tag: "CreateAcls", acls }))
  const revoke = async () => void (await Effect.runPromise(f.node.metadata.propose({ _tag: "DeleteAcls", acls })))
  onTestFinished(revoke)
  return revoke
}

const failure = (_tag: string, text: string) => ({ _tag, message: expect.stringContaining(text) })

/** Returns the status of a GET request, which stays open until the test ends. */
const statusOf = (node: SecuredNode, user: string, path: string, localAddress = "127.0.0.1") =>
  new Promise<number | undefined>((resolve, reject) => {
    const options = { auth: `${user}:${user}-secret`, agent: false, localAddress }
    const request = get(node.adminUrl + path, options, ({ statusCode }) => resolve(statusCode)).on("error", reject)
    onTestFinished(() => void request.destroy())
  })

const CASES: Readonly<Record<string, (node: SecuredNode) => Promise<void>>> = {
  "rejects a wrong password without a browser's prompt": async (node) => {
    expect(await clientOf(node, "guest").status()).toMatchObject({ principal: "User:guest" })
    const response = await fetch(`${node.adminUrl}/api/Status`, {
      headers: { authorization: `Basic ${btoa("root:x")}` }
    })
    expect([response.status, response.headers.get("www-authenticate")]).toEqual([401, "Bearer"])
    expect(await response.json()).toEqual({
      ...failure("Unauthorized", "password is wrong"),
      reason: { _tag: "password-rejected" }
    })
    await expect(clientOf(node, "guest", "").status()).rejects.toMatchObject(failure("InvalidInput", "set both"))
  },

  "opens /metrics for both keys and for a user who may describe the cluster": async (node) => {
    const keys = [METRICS_KEY, ADMIN_KEY, "wrong"].map((key) => node.adminWith(`Bearer ${key}`))
    const responses = await Promise.all(
      [...keys, ...["root", "guest"].map(node.adminAs)].map((one) => one.send("GET /metrics"))
    )
    expect(responses.map(({ status }) => status)).toEqual([200, 200, 401, 200, 403])
  },

  "shows in a record's way only the groups that the user may describe": async (node) => {
    const [f, guest] = [await prepare(node, ["topic", "record", "offset"]), clientOf(node, "guest")]
    const record = { topic: f.topic, partition: 0, offset: 0 }
    await grant(f, ["DESCRIBE cluster", "READ topic"])
    expect(JSON.stringify(await guest.recordWay(record))).not.toContain(f.group)
    const { groups, gaps } = await guest.recordWay({ ...record, group: f.group })
    expect([groups, gaps]).toEqual([[], [expect.stringContaining("No node reports an offset or a member")]])
    await grant(f, ["DESCRIBE group"])
    expect((await guest.recordWay(record)).groups).toMatchObject([{ group: f.group }])
  },

  "searches for a trace only the topics that the user may read, and names no other": async (node) => {
    const [f, guest] = [await prepare(node, ["topic", "record"]), clientOf(node, "guest")]
    await prepare(node, ["topic", "record"])
    await grant(f, ["DESCRIBE cluster", "READ topic"])
    const { searched, gaps } = await guest.traceWays({ traceId: "4bf92f3577b34da6a3ce929d0e0e4736" })
    expect([searched.topics, gaps]).toEqual([1, []])
  },

  "shows in a plan only what the user may describe": async (node) => {
    const [f, guest] = [await prepare(node, ["topic", "record", "offset", "schema"]), clientOf(node, "guest")]
    const { topic, group, subject } = f
    const denied = [expect.stringMatching(/^Could not check .*(AUTHORIZATION_FAILED|permission)/)]
    const ofSubject = await guest.plan({ call: "deleteSubject", subject })
    expect([ofSubject.basis, ofSubject.unknowns]).toEqual([{}, denied])
    await grant(f, ["ALTER_CONFIGS topic"])
    const blind = await guest.plan({ call: "alterConfigs", kind: "topic", name: topic, set: { "retention.ms": "1d" } })
    expect([blind.effects[1]?.count, blind.unknowns]).toEqual([undefined, denied])
    expect(blind.warnings).toEqual([`This change can delete records of ${topic}.`])
    expect((await guest.applyPlan({ ...blind, yes: true })).repeated).toBe(false)
    await expect(clientOf(node, "root").applyPlan({ ...blind, yes: true })).rejects.toMatchObject({
      code: "STALE_PLAN"
    })
    await grant(f, ["DELETE topic"])
    expect(JSON.stringify(await guest.plan({ call: "deleteTopic", topic }))).not.toContain(group)
    await grant(f, ["DESCRIBE group"])
    const plan = await guest.plan({ call: "deleteTopic", topic })
    expect(plan.effects).toMatchObject([{ topic }, { group }])
    await guest.applyPlan({ ...plan, yes: true })
  },

  "hides the configs, sizes and offsets that Kafka's protocol hides": async (node) => {
    const [f, guest] = [await prepare(node, ["topic", "record", "shareOffset"]), clientOf(node, "guest")]
    const { topic, group } = f
    await clientOf(node, "root").alterConfigs({ kind: "topic", name: topic, set: { "retention.ms": -1 } })
    await grant(f, ["DESCRIBE group"])
    expect((await guest.group({ group })).positions).toEqual([])
    await grant(f, ["DESCRIBE topic"])
    expect((await guest.group({ group })).positions).toMatchObject([{ topic }])
    expect((await guest.topic({ topic })).configs).toEqual({})
    expect(await guest.topics({ hideInternal: true })).toMatchObject({ topics: [{ topic, bytesHere: -1 }], hidden: 0 })
    expect(await guest.cluster()).toMatchObject({ topics: 1, unchecked: [1] })
    await expect(guest.jobs({ group })).rejects.toMatchObject(failure("Forbidden", 'The call needs "read"'))
    await expect(guest.discard({ group, all: true })).rejects.toMatchObject(
      failure("Forbidden", 'The call needs "read"')
    )
    await expect(guest.redrive({ group })).rejects.toMatchObject(failure("Forbidden", 'The call needs "read"'))
  },

  "hides a consumer group's offsets in a hidden topic, and says that lists are filtered": async (node) => {
    const [f, guest] = [await prepare(node, ["topic", "record", "offset"]), clientOf(node, "guest")]
    const { topic, group } = f
    const shown = async () => [await guest.group({ group }), ...(await guest.groups({ lag: true })).groups]
    await grant(f, ["DESCRIBE group"])
    expect(await shown()).toMatchObject([{ positions: [], isLagPartial: true }, { isLagPartial: true }])
    await grant(f, ["DESCRIBE topic"])
    expect(await shown()).toMatchObject([{ positions: [{ topic }] }, { group, lag: 0 }])
    expect(JSON.stringify(await shown())).not.toContain("isLagPartial")
    expect((await guest.status()).filteredLists).toContain("topics")
    expect((await clientOf(node, "root").status()).filteredLists).toBeUndefined()
  },

  "lists a group for a user who may describe the cluster, but its lag only if the user may describe the group": async (
    node
  ) => {
    const [f, guest] = [await prepare(node, ["topic", "record", "record", "offset"]), clientOf(node, "guest")]
    const lags = async () => (await guest.groups({ lag: true, search: f.group })).groups.map(({ lag }) => lag)
    await grant(f, ["DESCRIBE cluster", "DESCRIBE topic"])
    expect(await lags()).toEqual([undefined])
    await grant(f, ["DESCRIBE group"])
    expect(await lags()).toEqual([1])
  },

  "counts a share group's deliveries only in the topics that the user may describe": async (node) => {
    const [f, other] = [await prepare(node, ["topic", "record"]), await prepare(node, ["topic", "record"])]
    const [{ group }, guest] = [f, clientOf(node, "guest")]
    const topics = [f, other].map(({ topic }) => ({ topicName: topic, partitions: [{ startOffset: 0 }] }))
    await f.root("AlterShareGroupOffsets", { groupId: group, topics })
    const rejection = { acknowledgementBatches: [{ firstOffset: 0, lastOffset: 0, acknowledgeTypes: [3] }] }
    for (const { topic, topicId, shareFetch } of [f, other]) {
      const member = { groupId: group, memberId: topic }
      await f.root("ShareFetch", { ...shareFetch, ...member })
      await f.root("ShareAcknowledge", {
        ...member,
        shareSessionEpoch: -1,
        topics: [{ topicId, partitions: [rejection] }]
      })
    }
    const discarded = async () => {
      const [described, { groups }] = [await guest.group({ group }), await guest.groups({ lag: true, search: group })]
      return [described, ...groups, ...described.positions].map(({ deliveries }) => deliveries?.discarded)
    }
    await grant(f, ["DESCRIBE group"])
    expect(await discarded()).toEqual([0, 0])
    await grant(f, ["DESCRIBE topic"])
    expect(await discarded()).toEqual([1, 1, 1])
    await grant(other, ["DESCRIBE topic"])
    expect(await discarded()).toEqual([2, 2, 1, 1])
    expect((await guest.groups({ lag: true, topic: f.topic })).groups).toMatchObject([{ deliveries: { discarded: 1 } }])
  },

  "names no hidden group in the warning of a change": async (node) => {
    const f = await prepare(node, ["topic", "record", "record", "offset", "consumer"])
    await grant(f, ["DELETE topic"])
    const call = { _tag: "Request", id: "1", tag: "DeleteTopic", payload: { topic: f.topic }, headers: [] }
    const { body } = await node.adminAs("guest").send("POST /rpc", call)
    expect(body).toContain("may be a mistake. The node's log has the reasons.")
    expect(body).not.toContain(f.group)
  },

  "runs a command as the user of --user or CHRONIK_USER": async (node) => {
    using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-password-"))
    const file = join(folder.path, "password")
    writeFileSync(file, "guest-secret\n")
    const fibers = (...flags: Array<string>) =>
      commandLine("fibers", "--admin", node.adminUrl, "--password-file", file, ...flags)
    const denied = { code: 1, stderr: expect.stringContaining('User:guest lacks the permission "describe"') }
    expect(await fibers("--user", "guest")).toMatchObject(denied)
    vi.stubEnv("CHRONIK_USER", "guest")
    onTestFinished(() => void vi.unstubAllEnvs())
    expect(await fibers()).toMatchObject(denied)
    vi.stubEnv("CHRONIK_ADMIN_KEY", "outdated")
    expect(await fibers()).toMatchObject(denied)
    expect((await fibers("--admin-key-file", file)).stderr).toContain("not the admin key")
  },

  "applies the host of an ACL": async (node) => {
    const f = await prepare(node, ["topic", "record"])
    await grant(f, ["READ topic"], { host: "127.0.0.2" })
    const from = (host: string) => statusOf(node, "guest", `/api/Producers?topic=${f.topic}&partition=0`, host)
    expect([await from("127.0.0.1"), await from("127.0.0.2")]).toEqual([403, 200])
  },

  "names the user in the audit log": async (node) => {
    const [f, guest] = [await prepare(node), clientOf(node, "guest")]
    const audit = Context.get(node.services, AccessControl).audit!
    using denials = vi.spyOn(audit, "logDenial")
    using changes = vi.spyOn(audit, "logChange")
    await expect(guest.createTopic({ topic: f.topic })).rejects.toMatchObject(
      failure("Forbidden", '"create" on the topic')
    )
    await grant(f, ["CREATE topic"])
    await guest.createTopic({ topic: f.topic })
    const logged = [...denials.mock.calls, ...changes.mock.calls].map(([who, api]) => `${who.principal.name} ${api}`)
    expect(logged).toEqual(["guest admin.CreateTopic", "guest CreateTopics"])
  },

  "ends a stream when its ACL or its user is removed": async (node) => {
    const [f, root, user] = [await prepare(node, ["topic", "record"]), clientOf(node, "root"), "zoë"]
    await root.setPassword({ user, password: "pässword:€", iterations: 4_096 })
    const [client, principal] = [clientOf(node, user, "pässword:€"), `User:${user}`]
    await grant(f, ["READ topic"], { principal })
    const revoke = await grant(f, ["DESCRIBE cluster"], { principal })
    const readUntil = async (stream: AsyncIterable<unknown>, change: () => Promise<unknown>) => {
      const pending = [change]
      for await (const _ of stream) await pending.pop()?.()
    }
    await expect(readUntil(client.events({ last: 1 }), revoke)).rejects.toMatchObject(
      failure("Forbidden", '"describe" on the cluster')
    )
    const records = client.records({ topic: f.topic, from: "earliest", follow: true, search: SECRET })
    await expect(readUntil(records, () => root.deleteUser({ user }))).rejects.toMatchObject(
      failure("Unauthorized", "was removed")
    )
  },

  "makes a user wait for its quota, and does not take a throttled fetch for the end of a topic": async (node) => {
    const [f, root, slow] = [await prepare(node, ["topic"]), clientOf(node, "root"), clientOf(node, "slow")]
    const { topic } = f
    await root.setPassword({ user: "slow", password: "slow-secret", iterations: 4_096 })
    await root.alterQuotas({ entity: { user: "slow" }, set: { producer_byte_rate: 10, consumer_byte_rate: 10 } })
    await grant(f, ["ALL topic"], { principal: "User:slow" })
    const isWaiting = () => node.listener.waiting().some((one) => one.wait().stage === "throttle")
    const read = (signal: AbortSignal) => Readable.from(slow.records({ topic, signal })).toArray()
    for (const call of [
      (signal: AbortSignal) => slow.produce({ topic, records: [{ value: "x".repeat(10_000) }], signal }),
      (signal: AbortSignal) => Promise.all([read(signal), read(signal)])
    ]) {
      const controller = new AbortController()
      const outcome = call(controller.signal).catch(String)
      await expect.poll(isWaiting).toBe(true)
      controller.abort("still waiting")
      expect(await outcome).toBe("still waiting")
      await expect.poll(isWaiting).toBe(false)
    }
  },

  "closes a user's connections after each call": async (node) => {
    const before = node.listener.stats.connectionsOpen
    await clientOf(node, "root").cluster()
    await expect.poll(() => node.listener.stats.connectionsOpen).toBeLessThanOrEqual(before)
  },

  "limits each user, and still serves the others": async (node) => {
    await clientOf(node, "root").setPassword({ user: "greedy", password: "greedy-secret", iterations: 4_096 })
    await grant(await prepare(node), ["DESCRIBE cluster"], { principal: "User:greedy" })
    for (let i = 0; i < 16; i++) expect(await statusOf(node, "greedy", "/api/Events?last=1")).toBe(200)
    expect(await node.adminAs("greedy").send("GET /api/Status")).toEqual({
      status: 503,
      body: expect.stringContaining("per user")
    })
    expect(await statusOf(node, "guest", "/api/Status")).toBe(200)
  }
}

export function adminUserCases(node: () => SecuredNode): void {
  for (const [title, run] of Object.entries(CASES)) {
    // macOS has only one loopback address.
    const test = title === "applies the host of an ACL" ? it.skipIf(process.platform === "darwin") : it
    test(title, () => run(node()))
  }
}
