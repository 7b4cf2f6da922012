import { checkAdmission } from "@chronik-effect/core/metadata/Admission.ts"
import type { Command, RegisterNode } from "@chronik-effect/core/metadata/Command.ts"
import { membershipCommand } from "@chronik-effect/core/metadata/DesiredMembership.ts"
import {
  awaitingFormerDirectory,
  claimDetails,
  claimOf,
  historyOf,
  reviewDirectory,
  withFormerDirectories
} from "@chronik-effect/core/metadata/DirectoryChange.ts"
import { emptyImage, type MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { rebuildState } from "@chronik-effect/core/metadata/Rebuild.ts"
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import { withTopic } from "@chronik-effect/core/metadata/ReplayConfigs.ts"
import { decodeSnapshot, encodeSnapshot } from "@chronik-effect/core/metadata/Snapshot.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { expect, it } from "vitest"

const start = (count: number): number => count * 2 ** 20

const registration = (nodeId: number, directoryId: string, count: number): RegisterNode => ({
  _tag: "RegisterNode",
  nodeId,
  incarnation: start(count),
  directoryId,
  endpoints: [],
  rack: null
})

const after = (image: MetadataImage, ...commands: ReadonlyArray<Command>): MetadataImage =>
  commands.reduce(
    (one, command) =>
      replay(one, command._tag === "RegisterNode" ? withFormerDirectories(one, command) : command, one.offset).image,
    image
  )

const topic = (name: string, replicas: ReadonlyArray<number>, count = 1): Command => {
  const partitions = Array.from({ length: count }, () => ({ replicas, isr: replicas, leader: replicas[0]! }))
  return { _tag: "CreateTopic", name, topicId: name, internal: false, partitions, configs: [] }
}

const NODES = after(emptyImage("c"), ...[1, 2, 3, 4, 5].map((node) => registration(node, `d${node}`, 5)))

const CLAIM = {
  directoryId: "new",
  incarnation: start(100),
  registeredAs: null,
  lastCopies: [],
  acceptedLoss: [],
  isEphemeral: false
}
const review = (image: MetadataImage, claim = {}) => reviewDirectory(image, 1, { ...CLAIM, ...claim })
const ORIGINAL = { directoryId: "d1", registeredAs: start(5) }
const unsafe = (text: string) => ({ _tag: "Unsafe", reason: expect.stringContaining(text) })
const lastCopy = (text: string) => unsafe(`last copy of ${text}.`)

it.each([
  [1, 0],
  [2, 1],
  [3, 1],
  [4, 2],
  [5, 2]
])("of %i replicas, lets %i be replaced before the others have been copied", (count, spare) => {
  const replicas = [1, 2, 3, 4, 5].slice(0, count)
  const losing = (others: number) =>
    after(NODES, topic("t", replicas), ...replicas.slice(1, 1 + others).map((node) => registration(node, "x", 6)))
  if (spare > 0) expect(review(losing(spare - 1))).toBeUndefined()
  expect(review(losing(spare))).toEqual(lastCopy("t:0"))
})

it("counts a replica that is down, unless its node is being removed", () => {
  const down = after(NODES, topic("t", [1, 2]), { _tag: "FenceNode", nodeId: 2, incarnation: start(5), fenced: true })
  expect(review(down)).toBeUndefined()
  expect(review(after(down, membershipCommand(2, "leaving")))).toEqual(lastCopy("t:0"))
})

it("does not count a learner, or the partner in a set of two that is not confirmed", () => {
  const op = { topicId: "t", partition: 0, expectedEpoch: 0, election: null, isr: null, removing: null }
  const change = (expectedConfigVersion: number, adding: ReadonlyArray<number>): Command => ({
    _tag: "PartitionOps",
    ops: [{ ...op, expectedConfigVersion, replicas: [1, 2], adding, target: [1, 2] }]
  })
  const copying = after(NODES, topic("t", [1]), change(0, [2]))
  expect(review(copying)).toEqual(lastCopy("t:0"))
  const counted = after(copying, change(1, []))
  expect(counted.topic("t")!.partitions[0]!.adding).toEqual([])
  expect(review(counted)).toEqual(lastCopy("t:0"))
  const three = { ...op, replicas: [1, 2, 3], target: [1, 2, 3] }
  const grown = after(
    NODES,
    topic("t", [1, 2]),
    { _tag: "PartitionOps", ops: [{ ...three, expectedConfigVersion: 0, adding: [3] }] },
    { _tag: "PartitionOps", ops: [{ ...three, expectedConfigVersion: 1, adding: [] }] }
  )
  expect(review(grown), "a majority needs no confirmation").toBeUndefined()
})

it("needs every partition to be named, and prints a flag that does", () => {
  const image = after(NODES, topic("b", [1]), topic("a", [1], 2), topic("safe", [1, 2, 3]))
  expect(review(image, { acceptedLoss: ["a:0", "b"] })).toEqual(lastCopy("a:0,a:1,b:0"))
  for (const acceptedLoss of [
    ["a", "b:0"],
    ["a:0", "a:1", "b:0"]
  ])
    expect(review(image, { acceptedLoss })).toBeUndefined()
  expect(
    review(after(NODES, ...["mail", "logs", "audit", "orders", "cart", "jobs"].map((name) => topic(name, [1]))))
  ).toEqual(lastCopy("audit:0,cart:0,jobs:0,logs:0,mail:0,orders:0"))
  expect(review(after(image, topic("many", [1], 7)))).toEqual(unsafe("many:6"))
  expect(review(after(image, topic("many", [1], 8)))).toMatchObject({
    reason: expect.stringMatching(/ --accept-data-loss a,b,many$/)
  })
})

it("makes a new directory continue the start count", () => {
  for (const incarnation of [start(1), start(5), start(5) + 1])
    expect(review(NODES, { incarnation })).toEqual({ _tag: "Behind", starts: 5 })
  expect(review(NODES, { incarnation: start(6) })).toBeUndefined()
})

it("remembers a former directory across restarts and snapshots", () => {
  const replaced = after(NODES, topic("t", [1]), registration(1, "new", 6), registration(1, "new", 7))
  const image = decodeSnapshot(encodeSnapshot(replaced))
  expect(review(image, { ...ORIGINAL, incarnation: start(6) })).toEqual({ _tag: "Behind", starts: 7 })
  expect(review(image, ORIGINAL)).toBeUndefined()
  expect(review(image, { ...ORIGINAL, registeredAs: start(4) })).toEqual(unsafe("It is an outdated copy"))
  expect(review(image, { ...ORIGINAL, registeredAs: start(4), acceptedLoss: ["t"] })).toBeUndefined()
  expect(review(image, { ...ORIGINAL, directoryId: "foreign" })).toEqual(unsafe("no record of it"))
})

it("protects no ephemeral directory, and lets none replace a durable one", () => {
  const on = (isEphemeral: boolean) =>
    after(NODES, topic("t", [1]), { ...registration(1, "d1", 6), ...claimDetails({ ...CLAIM, isEphemeral }) })
  expect(review(on(true))).toBeUndefined()
  expect(review(on(false), { isEphemeral: true })).toEqual(lastCopy("t:0"))
  const ofEarlierRelease = after(NODES, topic("t", [1]))
  expect(review(ofEarlierRelease, { isEphemeral: true })).toBeUndefined()
  for (const isEphemeral of [false, true]) {
    const claim = { ...CLAIM, isEphemeral }
    expect(claimOf({ ...registration(1, "new", 100), ...claimDetails(claim) })).toEqual(claim)
  }
})

it("takes back the original and the latest directory after many empty ones", () => {
  const later = Array.from({ length: 20 }, (_, i) => registration(1, `empty${i}`, 6 + i))
  const image = after(NODES, ...later)
  expect(image.brokers.get(1)!.formerDirectories).toHaveLength(8)
  expect(review(image, ORIGINAL)).toBeUndefined()
  expect(review(image, { directoryId: "empty18", registeredAs: start(24) })).toBeUndefined()
  const withLastCopy = after(NODES, ...later.slice(0, 10), topic("t", [1]), ...later.slice(10))
  expect(review(withLastCopy, { directoryId: "empty9", registeredAs: start(14) })).toEqual(unsafe("outdated copy"))
})

it("takes back a directory that an earlier release has replaced, if its replica still counts", () => {
  const before = after(NODES, topic("t", [1]))
  const { image } = replay(before, registration(1, "new", 6), before.offset)
  expect(review(after(image, topic("later", [1, 2])), ORIGINAL)).toBeUndefined()
})

it("does not take the directory that a node leaves for a copy of a returning one's records", () => {
  const image = after(NODES, registration(1, "new", 6), topic("t", [1, 2]))
  expect(review(image, ORIGINAL)).toBeUndefined()
  const down = after(image, { _tag: "FenceNode", nodeId: 2, incarnation: start(5), fenced: true })
  expect(review(down, ORIGINAL)).toEqual(unsafe("would delete its old records of t:0,"))
})

it("reviews a registration again, and does not store the accepted loss", () => {
  const image = after(NODES, topic("t", [1]))
  const command = registration(1, "new", 6)
  expect(checkAdmission(image, command)).toMatchObject({ errorCode: ErrorCode.INVALID_REGISTRATION })
  const accepting = { ...command, ...claimDetails({ ...CLAIM, acceptedLoss: ["other", "t"] }) }
  expect(checkAdmission(image, accepting)).toBeUndefined()
  expect(JSON.stringify(withFormerDirectories(image, accepting))).not.toContain("other")
})

it.each([false, true])("protects old files after a later election and a snapshot, if unclean was %s", (unclean) => {
  const op = { topicId: "t", partition: 1, election: null, replicas: null, adding: null, isr: null, removing: null }
  const change = (expectedEpoch: number, expectedConfigVersion: number, fields: object): Command => ({
    _tag: "PartitionOps",
    ops: [{ ...op, target: null, expectedEpoch, expectedConfigVersion, ...fields }]
  })
  const replaced = after(NODES, topic("t", [1, 2, 3], 2), registration(1, "new", 6))
  const rebuilt = after(
    replaced,
    change(0, 0, { election: { leader: 2, directoryId: "d2", leaderEpoch: 1, unclean } }),
    change(1, 0, { replicas: [2, 3], isr: [2, 3] }),
    change(1, 1, { replicas: [1, 2, 3], adding: [1] }),
    change(1, 2, { adding: [] }),
    change(1, 3, { election: { leader: 1, directoryId: "new", leaderEpoch: 2, unclean: false } })
  )
  const image = decodeSnapshot(encodeSnapshot(rebuilt))
  expect(image.topic("t")).toEqual(rebuilt.topic("t"))
  const { leader, logId } = image.topic("t")!.partitions[1]!
  expect(leader).toBe(1)
  expect(review(image, ORIGINAL)).toEqual(unclean ? unsafe("would delete its old records of t:1,") : undefined)
  const later = after(image, registration(1, "later", 7), registration(1, "new", 8))
  expect(review(later, { directoryId: "later", registeredAs: start(7) })).toBeUndefined()
  const stateSince = ({ offset }: MetadataImage) =>
    rebuildState(image, { node: 1, directoryId: "new" }, new Set([logId]), offset)
  expect([stateSince(replaced), stateSince(rebuilt)]).toEqual([unclean ? "source-lost" : "whole", "whole"])
})

it("finds an unclean election in a snapshot of an earlier release", () => {
  const image = after(NODES, topic("t", [1]))
  const before = image.topic("t")!
  const partitions = [{ ...before.partitions[0]!, unclean: true }]
  const read = decodeSnapshot(encodeSnapshot(image.with(withTopic(image, { ...before, partitions }))))
  expect(read.topic("t")!.partitions[0]!.uncleanAt).toBe(image.offset)
})

it("does not say that a returning directory has records of an only replica that was created later", () => {
  const objection = review(after(NODES, registration(1, "new", 6), topic("t", [1])), ORIGINAL)
  expect(objection).toEqual(lastCopy("t:0"))
  expect(objection).not.toEqual(unsafe("its old records"))
})

const ON_ORIGINAL = { node: 1, directoryId: "d1" }
const logIdOf = (image: MetadataImage, name: string): number => image.topic(name)!.partitions[0]!.logId

it("a directory learns from its metadata when it registered, and which last copies it has", () => {
  const image = after(NODES, topic("only", [1]), topic("other", [2]), topic("safe", [1, 2, 3]))
  const history = { registeredAs: start(5), lastCopies: [logIdOf(image, "only")] }
  expect(historyOf(image, ON_ORIGINAL)).toEqual(history)
  expect(historyOf(after(image, registration(1, "new", 6)), ON_ORIGINAL)).toEqual(history)
  for (const node of [2, 9])
    expect(historyOf(image, { ...ON_ORIGINAL, node })).toEqual({ registeredAs: null, lastCopies: [] })
})

it("a partition waits for a former directory only if no other replica has its records", () => {
  const before = after(NODES, topic("only", [1]), topic("other", [2]), topic("safe", [1, 2, 3]))
  const image = after(before, registration(1, "new", 6), topic("later", [1]))
  expect(awaitingFormerDirectory(image, { node: 1, directoryId: "new" })).toMatchObject([{ topic: "only" }])
})

it("lets a node restart on its directory, a new node join, and a removed one learn of its removal", () => {
  const image = after(NODES, topic("t", [1]))
  expect(review(image, { ...ORIGINAL, incarnation: start(1) })).toBeUndefined()
  expect(reviewDirectory(image, 9, CLAIM)).toBeUndefined()
  const used = { ...CLAIM, ...ORIGINAL }
  expect(reviewDirectory(image, 9, used)).toBeUndefined()
  expect(reviewDirectory(image, 9, used, true)).toEqual(unsafe("no record of it"))
  expect(reviewDirectory(after(image, membershipCommand(9, "gone")), 9, used, true)).toBeUndefined()
  expect(review(after(image, membershipCommand(1, "gone")))).toEqual(lastCopy("t:0"))
})

it("protects a last copy that the cluster has given up, and no log that the node never had", () => {
  const down: Command = { _tag: "FenceNode", nodeId: 2, incarnation: start(5), fenced: true }
  const image = after(NODES, registration(1, "new", 6), topic("t", [2]), down)
  expect(review(image, ORIGINAL)).toBeUndefined()
  const removed = { ...CLAIM, ...ORIGINAL, lastCopies: [logIdOf(image, "t")] }
  expect(reviewDirectory(image, 9, removed)).toEqual(unsafe("would delete its old records of t:0,"))
})

it("asks for one risk at a time, repeats the accepted ones, and names each risk that the flag would accept", () => {
  const down: Command = { _tag: "FenceNode", nodeId: 3, incarnation: start(5), fenced: true }
  const image = after(NODES, topic("old", [1]), registration(1, "new", 6), topic("new", [1]))
  const outdated = { ...ORIGINAL, registeredAs: start(4) }
  const reasonOf = (claim: object, one = image) => (review(one, claim) as { reason: string }).reason
  expect(reasonOf(outdated)).toMatch(/^Node 1 last ran .* --accept-data-loss new:0$/)
  expect(reasonOf({ ...outdated, acceptedLoss: ["new"] })).toMatch(
    /^It is an outdated .* --accept-data-loss new:0,old:0$/
  )
  const both = after(image, topic("pair", [1, 2]), topic("waiting", [1, 3]), registration(2, "x", 6), down)
  expect(reasonOf(ORIGINAL, both)).toMatch(
    /^The node would delete its old records of pair:0, .* another risk\. Node 1 last ran/
  )
})

it("lists each former directory once, with its last copies, and never the present one", () => {
  const image = after(NODES, topic("t", [1]), registration(1, "new", 6), registration(1, "new", 7))
  const formerOf = (one: MetadataImage) => one.brokers.get(1)!.formerDirectories
  expect(formerOf(NODES) ?? []).toEqual([])
  expect(formerOf(image)).toMatchObject([{ directoryId: "d1", lastCopies: [logIdOf(image, "t")] }])
  expect(formerOf(after(image, registration(1, "d1", 8)))).toMatchObject([{ directoryId: "new", lastCopies: [] }])
})

it("keeps the first and the latest directory even if all others have last copies", () => {
  const used = Array.from({ length: 7 }, (_, i) => [registration(1, `used${i}`, 6 + i), topic(`t${i}`, [1])])
  const image = after(NODES, ...used.flat(), registration(1, "empty", 20), registration(1, "last", 21))
  const ids = image.brokers.get(1)!.formerDirectories!.map(({ directoryId }) => directoryId)
  expect([ids.length, ids[0], ids.at(-1)]).toEqual([8, "d1", "empty"])
})

it("accepts a loss for one registration only, and never without the flag", () => {
  const accepting = { ...registration(1, "new", 6), ...claimDetails({ ...CLAIM, acceptedLoss: ["t"] }) }
  expect(accepting).toMatchObject({ directoryKind: "durable", acceptedLoss: ["t"] })
  expect(withFormerDirectories(NODES, accepting).acceptedLoss).toEqual([])
  expect(withFormerDirectories(emptyImage("c"), accepting)).toMatchObject({ acceptedLoss: [], formerDirectories: [] })
  expect(claimOf(registration(1, "new", 6)).acceptedLoss).toEqual([])
})
