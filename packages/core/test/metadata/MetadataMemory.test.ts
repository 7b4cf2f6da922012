import { expect, test } from "vitest"
import { MemoryAccount } from "../../src/memory/MemoryAccount.ts"
import { type Command, ConfigOp, ConfigResource } from "../../src/metadata/Command.ts"
import { additionOf, MetadataMemory, STILL_LOADING } from "../../src/metadata/MetadataMemory.ts"
import { replayAll, topicIdOf } from "./Arbitrary.ts"

const register = (nodeId: number): Command => ({
  ...{ _tag: "RegisterNode", nodeId, incarnation: 1, directoryId: `dir${nodeId}`, rack: null },
  endpoints: [{ listener: "PLAINTEXT", host: "h", port: 9000 + nodeId, securityProtocol: "PLAINTEXT" }]
})
const fence = (nodeId: number, fenced: boolean): Command => ({ _tag: "FenceNode", nodeId, incarnation: 1, fenced })
const create = (name: string, replicas = [1, 2], internal = false): Command => ({
  ...{ _tag: "CreateTopic", name, topicId: topicIdOf(0), internal, configs: [] },
  partitions: [{ replicas, isr: replicas, leader: 1 }]
})
const password = (mechanism: 1 | 2): Command => {
  const key = new Uint8Array(32)
  const credential = { salt: key, storedKey: key, serverKey: key, iterations: 4_096 }
  return { _tag: "AlterScramCredentials", user: "alice", changes: [{ mechanism, credential }] }
}
const configure = (resourceType: ConfigResource, resource: string, name = "a"): Command => ({
  ...{ _tag: "AlterConfigs", resourceType, resource },
  changes: [{ name, op: ConfigOp.SET, value: "1" }]
})
const QUOTA: Command = {
  _tag: "AlterClientQuotas",
  entity: [["user", "alice"]],
  changes: [{ key: "producer_byte_rate", value: 1 }]
}
const { TOPIC, GROUP, CLIENT_METRICS } = ConfigResource

test.for<readonly [string, ReadonlyArray<Command>, Command, string | undefined]>([
  ["a topic", [], create("t"), "entry"],
  ["an internal topic", [], create("t", [1], true), undefined],
  ["a queue's topic", [], create("queue.wait.t"), "growth"],
  ["a user", [], password(1), "entry"],
  ["a user's second mechanism", [password(1)], password(2), undefined],
  ["a quota", [], QUOTA, "entry"],
  ["a topic's config", [create("t")], configure(TOPIC, topicIdOf(0)), undefined],
  ["a group's config", [], configure(GROUP, "g"), "growth"],
  ["a subscription", [], configure(CLIENT_METRICS, "s"), "entry"],
  ["a subscription's config", [configure(CLIENT_METRICS, "s")], configure(CLIENT_METRICS, "s", "b"), "growth"]
])("the claim of %s", ([, before, command, claim]) => {
  expect(additionOf(replayAll(before), command)?.claim).toBe(claim)
})

test("a replica takes more with each peer, and other nodes hold only the partition's metadata", () => {
  const bytesOn = (node: number, replicas: Array<number>): number =>
    additionOf(replayAll([]), create("t", replicas))!.footprint.bytesOn(node)
  expect(bytesOn(1, [1, 2, 3])).toBeGreaterThan(bytesOn(1, [1, 2]))
  expect(bytesOn(3, [1, 2])).toBeLessThan(bytesOn(1, [1]) / 2)
})

test("a cluster node leaves room for a second image, but not for second replicas", () => {
  const image = replayAll([register(1), password(1), create("t", [1])])
  const [alone, withPeers] = [false, true].map((hasPeers) => {
    const ledger = new MemoryAccount({ limitBytes: 100_000 }).open()
    new MetadataMemory(ledger, 1, image, hasPeers)
    return ledger.measure()
  })
  expect(withPeers!.users).toBe(2 * alone!.users!)
  expect(withPeers!.partitions! - alone!.partitions!).toBe(3_102)
})

test("another node's lack of room stops an entry, but neither growth nor anything after that node's failure", () => {
  const image = replayAll([register(1), register(2), fence(2, false)])
  const memory = new MetadataMemory(new MemoryAccount({ limitBytes: 100_000 }).open(), 1, image)
  const problemOf = (command: Command, on = image) => memory.problem(on, additionOf(on, command)!)?.message
  memory.reported(image, 2, { metadataBytesMax: 1_000 })
  expect(problemOf(create("t"))).toContain('the limit "memory" of node 2 is full')
  expect(problemOf(create("queue.retry.t"))).toBeUndefined()
  expect(problemOf(create("t"), replayAll([fence(2, true)], image))).toBeUndefined()
  memory.forgetReports()
  expect(problemOf(create("t"))).toBeUndefined()
})

const withShard = (leader: number, live: ReadonlyArray<number>) =>
  replayAll([
    ...[1, 2, 3].map(register),
    ...[1, 2, 3].map((node) => fence(node, !live.includes(node))),
    {
      ...{ _tag: "CreateTopic", name: "__consumer_offsets", topicId: topicIdOf(1), internal: true, configs: [] },
      partitions: [{ replicas: [2, 3], isr: [2, 3], leader }]
    }
  ])

test.for([
  ["its leader has not reported", 2, [1, 2, 3], undefined, true],
  ["its leader has not counted it", 2, [1, 2, 3], { countedShards: 0 }, true],
  ["its leader has counted it", 2, [1, 2, 3], { countedShards: 1 }, false],
  ["only a fenced node has counted it", 3, [1, 3], { countedShards: 1 }, true],
  ["it waits for a replica to return", -1, [1, 3], undefined, true],
  ["none of its replicas is live", -1, [1], undefined, false],
  ["none of its live replicas can lead", -1, [1, 2, 3], undefined, false]
] as const)("whether a large addition waits for a shard if %s", ([, leader, live, report, waits]) => {
  const image = withShard(leader, live)
  const memory = new MetadataMemory(new MemoryAccount({ limitBytes: 100_000 }).open(), 1, image)
  if (report !== undefined) memory.reported(image, 2, report)
  expect(memory.problem(image, additionOf(image, create("t"))!)).toBe(waits ? STILL_LOADING : undefined)
})

test("small additions share one allowance while a shard is in no report, and the next time has a new one", () => {
  const image = withShard(2, [1, 2, 3])
  const memory = new MetadataMemory(new MemoryAccount({ limitBytes: 1_000_000 }).open(), 1, image)
  const addition = additionOf(image, create("t"))!
  for (let round = 0; round < 2; round++) {
    memory.reported(image, 2, { countedShards: 0 })
    expect(memory.problem(image, addition)).toBeUndefined()
    memory.hold(image, addition)
    expect(memory.problem(image, addition)).toBe(STILL_LOADING)
    memory.reported(image, 2, { countedShards: 1 })
  }
})
