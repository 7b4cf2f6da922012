import { deleteGroup, groupOffsets, setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { listQuotas } from "@chronik-effect/client/admin/QuotaAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { RetryMsMax } from "@chronik-effect/client/connection/Retry.ts"
import { concatBytes, readInt16 } from "@chronik-effect/core/base/Bytes.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { command } from "@chronik-effect/core/text/Command.ts"
import { type Connect, connectSocket } from "@chronik-effect/platform/net/NetClient.ts"
import { startCluster } from "@chronik-effect/testkit/index.ts"
import { Effect, Exit, Scope } from "effect"
import { afterAll, expect, it, onTestFinished } from "vitest"
import { makePlan } from "../../../cli/src/commands/mirror/MirrorPlan.ts"
import { requireCurrentLeaders } from "../../src/mirror/source/StaleBrokers.ts"
import { cutOver, startMirror } from "./Commands.ts"
import { narrowed, run, startPair } from "./Pair.ts"

const [cluster, pair] = await Promise.all([
  startCluster({ nodes: 3, config: { "offsets.topic.num.partitions": 1 } }),
  startPair()
])
afterAll(() => Promise.all([cluster.close(), pair.close()]))
const [admin, target] = [await pair.connect(cluster), await pair.connect(pair.target)]
await run(groupOffsets(admin, "any"))
// The mirror sends its metadata requests to node 1, and all groups are on node 2.
await cluster.moveLeader("__consumer_offsets", 0, 2)

/** No request ever times out, so a mirror that waits for a silent node fails its test. */
const setUp = async (suffix: string) => {
  const [healthy, stuck] = [`healthy${suffix}`, `stuck${suffix}`]
  await run(createTopic(admin, { name: healthy, assignments: [[3]] }))
  await run(createTopic(admin, { name: stuck, assignments: [[1, 2, 3]] }))
  const silent: { nodes: Array<number>; apiKey?: number } = { nodes: [] }
  const held: Array<() => void> = []
  const connect: Connect = (options, handlers) =>
    Effect.map(connectSocket(options, handlers), (socket) => {
      let isHeld = false
      const write: typeof socket.write = (parts, sent) => {
        const isApi = silent.apiKey === undefined || readInt16(concatBytes(parts), 4) === silent.apiKey
        isHeld ||= isApi && silent.nodes.some((id) => cluster.node(id).port === options.port)
        if (isHeld) held.push(() => handlers.closed("it was reset"))
        else socket.write(parts, sent)
      }
      return { ...socket, write }
    })
  const scope = Scope.makeUnsafe()
  onTestFinished(() => run(Scope.close(scope, Exit.void)))
  const open = async (selected = suffix) => {
    const options = { bootstrap: cluster.bootstrap, timeoutMs: 3_600_000, leaveOutAfterMs: 1_000, connect }
    return narrowed(pair, selected).open({ source: await run(Scope.provide(makeKafkaClient(options), scope)) })
  }
  const heal = () => {
    silent.nodes = []
    for (const reset of held.splice(0)) reset()
  }
  const expectFollowed = async (topic: string) => {
    await cluster.produce(topic, { value: "v" })
    await run(setGroupOffsets(admin, topic, [{ topic, partition: 0, offset: 1 }]))
    await expect.poll(() => run(groupOffsets(target, topic))).toMatchObject([{ topic, offset: 1 }])
  }
  return { healthy, stuck, silent, open, heal, expectFollowed }
}

it("copies and verifies other partitions, groups and new topics beside a silent broker, and resumes after it", async () => {
  const { healthy, stuck, silent, open, heal, expectFollowed } = await setUp("-a")
  await using running = startMirror(await open())
  await running.caughtUp()
  silent.nodes = [1]
  await expectFollowed(healthy)
  await run(createTopic(admin, { name: "new-a", assignments: [[2]] }))
  await expectFollowed("new-a")
  await running.until({ unavailable: 1, isLagKnown: false, isCaughtUp: false, unverified: 0 })
  await running.reported(/source's broker 1 wait for it/)
  heal()
  await expectFollowed(stuck)
  await running.caughtUp()
})

it("shows the lag of a broker whose fetches hang, and follows the partition to its next leader", async () => {
  const { healthy, stuck, silent, open, expectFollowed } = await setUp("-b")
  Object.assign(silent, { nodes: [1], apiKey: FetchApi.key })
  await run(createTopic(admin, { name: "stays-b", assignments: [[1]] }))
  await using running = startMirror(await open())
  for (const lag of [1, 2]) {
    await cluster.produce(stuck, { value: "v" })
    await running.until({ lag, isLagKnown: true, isCaughtUp: false })
  }
  await expectFollowed(healthy)
  await cluster.moveLeader(stuck, 0, 2)
  await running.caughtUp()
})

it("plans, copies and cuts over a topic although another broker is silent from the start", async () => {
  const { healthy, silent, open, expectFollowed } = await setUp("-c")
  silent.nodes = [1]
  const mirror = await open()
  expect(await run(makePlan(mirror, [], { user: undefined, command }))).toMatchObject({
    problems: []
  })
  await using _ = startMirror(mirror)
  await expectFollowed(healthy)
  expect(await cutOver(await open(healthy))).toMatchObject({ topics: [healthy], groups: 1 })
})

it("copies records while the coordinator is silent, but is not caught up without the groups", async () => {
  const { healthy, silent, open, heal } = await setUp("-d")
  await cluster.produce(healthy, { value: "v" })
  await run(setGroupOffsets(admin, healthy, [{ topic: healthy, partition: 0, offset: 1 }]))
  silent.nodes = [2]
  await using running = startMirror(await open())
  await running.reported(/source's broker 2 wait for it/)
  await running.until({ lag: 0, unverified: 0, isLagKnown: true })
  expect(running.reports.filter(({ isCaughtUp }) => isCaughtUp)).toEqual([])
  heal()
  await running.caughtUp()
  expect(await run(groupOffsets(target, healthy))).toMatchObject([{ offset: 1 }])
})

it("reads settings at another broker while the controller is silent", async () => {
  const { silent, open } = await setUp("-g")
  silent.nodes = [cluster.controller()]
  expect(await run(listQuotas((await open()).source))).toEqual([])
})

it("does not trust a leader whose other replicas are all silent", async () => {
  const { stuck, silent, open } = await setUp("-e")
  const { source } = await open()
  silent.nodes = [2, 3]
  const check = Effect.provideService(requireCurrentLeaders(source, [{ name: stuck }]), RetryMsMax, 0)
  await expect(run(check)).rejects.toThrow("did not respond in time")
})

it("copies the other groups while one has no coordinator", async () => {
  const { healthy, open, expectFollowed } = await setUp("-f")
  await run(setGroupOffsets(admin, "lost-f", [{ topic: healthy, partition: 0, offset: 0 }]))
  await using running = startMirror(await open())
  await running.caughtUp()
  await running.stop()
  await run(deleteGroup(admin, "lost-f"))
  const fault = cluster.faults.on("OffsetFetch", { group: "lost-f" }).error("COORDINATOR_NOT_AVAILABLE")
  onTestFinished(() => void fault.remove())
  await using again = startMirror(await open())
  await expectFollowed(healthy)
  await again.reported(/COORDINATOR_NOT_AVAILABLE/)
})

it("continues at the next leader of a frozen broker, in the source and in the target", async () => {
  await using frozen = await startCluster({ nodes: 3 })
  const scope = Scope.makeUnsafe()
  onTestFinished(() => run(Scope.close(scope, Exit.void)))
  const connect = () =>
    run(Scope.provide(makeKafkaClient({ bootstrap: frozen.bootstrap, timeoutMs: 3_600_000 }), scope))
  await run(createTopic(await connect(), { name: "from-h", assignments: [[1, 2, 3]] }))
  await run(createTopic(admin, { name: "to-i", partitions: 3, replicationFactor: 3 }))
  await using from = startMirror(await narrowed(pair, "-h").open({ source: await connect() }))
  await using to = startMirror(await narrowed(pair, "-i").open({ source: admin, target: await connect() }))
  await Promise.all([from.caughtUp(), to.caughtUp()])
  await frozen.pause(1)
  await frozen.produce("from-h", { value: "v" })
  for (const partition of [0, 1, 2]) await cluster.produce("to-i", { value: "v", partition })
  await expect.poll(() => pair.target.topic("from-h").records()).toHaveLength(1)
  await expect.poll(() => frozen.topic("to-i").records()).toHaveLength(3)
  await Promise.all([from.caughtUp(), to.caughtUp()])
})
