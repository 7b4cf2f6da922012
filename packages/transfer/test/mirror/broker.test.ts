/** What the broker and the other commands do with a mirrored topic. */

import { readFileSync, rmSync } from "node:fs"
import { join } from "node:path"
import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { AlterConfigsApi } from "@chronik-effect/core/protocol/messages/33_AlterConfigs.ts"
import { BatchBuilder, type BatchOptions } from "@chronik-effect/core/record/BatchBuilder.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Operation, PatternType, Permission, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { LogCleaner } from "@chronik-effect/server/storage/cleaning/LogCleaner.ts"
import { Retention } from "@chronik-effect/server/storage/cleaning/Retention.ts"
import { Context, Effect, Exit, Scope } from "effect"
import { afterAll, expect, it, onTestFinished } from "vitest"
import { temporaryDirectory } from "../../../../test/support/BrokerProcess.ts"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { listOffset } from "../../../../test/support/Offsets.ts"
import { openNode } from "../../../../test/support/OpenNode.ts"
import { Peer } from "../../../../test/support/raw/Peer.ts"
import {
  batchesIn,
  createTopic,
  fetchOne,
  produce,
  sequenced,
  type Topic,
  utf8
} from "../../../../test/support/raw/Requests.ts"
import { importBatches, placeholderFor } from "../../src/import/Importer.ts"
import { setImportSources, swapImportSources } from "../../src/import/ImportState.ts"
import { makeDirectoryStore } from "../../src/objects/DirectoryStore.ts"
import { batchAt, HandMadeArchive, START_MS, topicOf } from "../import/HandMadeArchive.ts"

const run = Effect.runPromise
const [MIRROR, CUTOVER] = ["mirror:c:t", "cutover:c:t"]
const MARK = { "import.source": MIRROR }

const node = await openNode({ "authorizer.class.name": "standard", "allow.everyone.if.no.acl.found": "true" }, "info")
const bootstrap = `127.0.0.1:${node.port}`
const scope = Scope.makeUnsafe()
const client = await run(Scope.provide(makeKafkaClient({ bootstrap }), scope))
const peer = await Peer.connect(node.port)
const folder = temporaryDirectory()
afterAll(async () => {
  peer[Symbol.dispose]()
  await run(Scope.close(scope, Exit.void))
  await node[Symbol.asyncDispose]()
  rmSync(folder, { recursive: true })
})

const cli = (...words: Array<string>) => commandLine(...words, "-b", bootstrap)
const propose = async (command: Command) => void (await run(node.metadata.propose(command)))
const configsOf = (name: string) => Object.fromEntries(node.metadata.image().topic(name)!.configs)
const swap = ({ name }: Topic, old: string, next: string) => run(swapImportSources(client, [[name, old, next]]))
const cutOver = (topic: Topic) => swap(topic, MIRROR, CUTOVER).then(() => swap(topic, CUTOVER, ""))
const write = ({ name, topicId }: Topic, batches: Array<Uint8Array>, source = MIRROR) => {
  const range = { offset: 0, endOffset: RecordBatch.endOffset(batches.at(-1)!, 0) }
  return run(importBatches(client, { topic: name, topicId, partition: 0, source }, batches, range))
}
const one = (baseOffset: number, key: string, value: string | null, timestamp: number, options: BatchOptions = {}) => {
  const builder = new BatchBuilder(options.deleteHorizon ? START_MS : undefined)
  builder.append({ key: utf8(key), value: value === null ? null : utf8(value), timestamp })
  return builder.finish({ baseOffset, ...options })
}

it("serves consumers, lets one wait that is ahead, and accepts producers only after the cutover", async () => {
  const topic = await createTopic(peer, "read", MARK)
  await write(topic, [batchAt([0, 1])])
  expect(batchesIn(await fetchOne(peer, topic))).toHaveLength(1)
  expect((await fetchOne(peer, topic, { offset: 3 })).errorCode).toBe(ErrorCode.OFFSET_NOT_AVAILABLE)
  expect(await produce(peer, topic, sequenced(1, 0))).toMatchObject({
    errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION,
    errorMessage: expect.stringMatching(/is mirrored.*mirror cutover/)
  })
  await cutOver(topic)
  for (const _ of ["first", "retry"]) expect((await produce(peer, topic, sequenced(1, 0))).baseOffset).toBe(2)
})

it("lets one of two concurrent swaps win, and applies nothing of the other", async () => {
  const topic = await createTopic(peer, "swap", MARK)
  const change = (value: string, retention: string) => [
    { _tag: "Set", op: 0, name: "import.source", value } as const,
    { _tag: "Set", op: 0, name: "retention.ms", value: retention } as const
  ]
  const proposals = [change(`${MIRROR}>${CUTOVER}`, "1"), change(`${MIRROR}>${MIRROR}`, "2")]
  await Promise.all(
    proposals.map((changes) => propose({ _tag: "AlterConfigs", resourceType: 2, resource: topic.topicId, changes }))
  )
  await swap(topic, MIRROR, CUTOVER)
  await expect(swap(topic, MIRROR, "")).rejects.toThrow(`is "${CUTOVER}", not "${MIRROR}"`)
  await expect(swap(topic, CUTOVER, "other")).rejects.toThrow("only to change the phase")
  expect(configsOf("swap")).toEqual({ "import.source": CUTOVER, "retention.ms": "1" })
  expect((await cli("doctor")).stdout).toMatch(/problem +Topic swap has an unfinished cutover/)
  await run(alterConfigs(client, { kind: "topic", name: "swap" }, change(`${CUTOVER}>`, "3")))
  expect(configsOf("swap")).toEqual({ "retention.ms": "3" })
})

it("imports only into a topic with the request's source", async () => {
  const topic = await createTopic(peer, "fenced", MARK)
  await expect(write(topic, [batchAt([5])], CUTOVER)).rejects.toThrow("does not name this mirror")
  await cutOver(topic)
  for (const source of [MIRROR, CUTOVER, ""])
    await expect(write(topic, [batchAt([5])], source)).rejects.toThrow("does not name this mirror")
})

it("needs Alter on the cluster to import, and to set or remove the source", async () => {
  const [topic, plain] = [await createTopic(peer, "owned", MARK), await createTopic(peer, "plain")]
  const cluster = {
    resourceType: ResourceType.CLUSTER,
    resourceName: "kafka-cluster",
    patternType: PatternType.LITERAL,
    principal: "User:ANONYMOUS",
    host: "*"
  }
  const acls = [
    { ...cluster, operation: Operation.ALL, permission: Permission.ALLOW },
    { ...cluster, operation: Operation.ALTER, permission: Permission.DENY }
  ]
  await propose({ _tag: "CreateAcls", acls })
  onTestFinished(() => propose({ _tag: "DeleteAcls", acls }))
  const reason = "needs Alter on the cluster"
  await expect(write(topic, [batchAt([5])])).rejects.toThrow(reason)
  await expect(swap(plain, "", MIRROR)).rejects.toThrow(reason)
  await expect(run(setImportSources(client, [["owned", undefined]]))).rejects.toThrow(reason)
  const replace = async (value: string) => {
    const resources = [{ resourceType: 2, resourceName: "owned", configs: [{ name: "import.source", value }] }]
    return (await peer.call(AlterConfigsApi, 2, { resources })).responses[0]!.errorMessage
  }
  expect([await replace(""), await replace(MIRROR)]).toEqual([expect.stringContaining(reason), null])
  expect(configsOf("owned")).toEqual(MARK)
})

it("compacts imported batches within max.compaction.lag.ms, and keeps their offsets", async () => {
  const limits = { "segment.ms": "1", "max.compaction.lag.ms": "1", "min.cleanable.dirty.ratio": "1" }
  const topic = await createTopic(peer, "compacted", { ...MARK, ...limits, "cleanup.policy": "compact" })
  await write(topic, [
    batchAt([3, 4, 5]),
    placeholderFor(batchAt([6, 7])),
    one(10, "3", "new", START_MS),
    one(11, "5", null, START_MS, { deleteHorizon: true }),
    // An offset this far away starts a new segment.
    batchAt([2 ** 31])
  ])
  await run(Context.get(node.services, LogCleaner).round)
  const shapes = batchesIn(await fetchOne(peer, topic)).map((batch) =>
    [RecordBatch.baseOffset, RecordBatch.endOffset, RecordBatch.recordsCount].map((field) => field(batch, 0)).join(" ")
  )
  expect(shapes.slice(0, 3)).toEqual(["3 6 1", "6 8 1", "10 11 1"])
  const { stdout } = await cli("consume", "compacted")
  expect(stdout).toBe(`4\nnew\n${2 ** 31}\n`)
})

it("applies retention only after the cutover, by the records' own times", async () => {
  const topic = await createTopic(peer, "aged", { ...MARK, "retention.ms": "86400000" })
  await write(topic, [one(0, "k", "old", 1_000), placeholderFor(one(1, "k", "", 1_000)), batchAt([5])])
  const start = () =>
    run(Effect.andThen(Context.get(node.services, Retention).round, listOffset(client, "aged", 0, Admin.EARLIEST)))
  expect(await start()).toBe(0)
  await cutOver(topic)
  expect(await start()).toBe(5)
  expect(node.errors.join()).not.toMatch(/Topic aged (now deletes|is no longer)/)
})

it("describes a mirrored topic, and warns if it is opened by hand", async () => {
  await createTopic(peer, "left", MARK)
  expect((await cli("topic", "describe", "left")).stdout).toContain("The topic is mirrored")
  expect((await cli("doctor")).stdout).toMatch(/ok .*left.* is mirrored/)
  const warning = "left is no longer mirrored, but had no cutover"
  expect((await cli("config", "alter", "topic", "left", "--unset", "import.source", "--yes")).stderr).toContain(warning)
  expect(node.errors.join()).toContain(warning)
})

it("restores a mirrored topic as a writable one, and never into one", async () => {
  await write(await createTopic(peer, "saved", MARK), [batchAt([2]), placeholderFor(batchAt([3]))])
  const [backup, archive] = [join(folder, "backup"), join(folder, "archive")]
  const stderr = expect.stringContaining("Topic saved is mirrored")
  expect(await cli("backup", backup, "--topic", "saved")).toMatchObject({ code: 1, stderr })
  expect(await cli("backup", backup)).toMatchObject({ code: 0, stderr })
  expect(readFileSync(join(backup, "manifest.json"), "utf8")).not.toContain(MIRROR)
  await new HandMadeArchive(makeDirectoryStore(archive)).add(
    [topicOf("saved", { configs: MARK })],
    [{ topicId: "saved", batches: [batchAt([2])] }]
  )
  for (const [name, from] of Object.entries({ backup, archive })) {
    expect((await cli("restore", from, "--topic", "saved")).stderr).toContain("already exists and is mirrored")
    expect(await cli("restore", from, "--topic", `saved=${name}`)).toMatchObject({ code: 0 })
    expect(configsOf(name)["import.source"]).toBeUndefined()
  }
})
