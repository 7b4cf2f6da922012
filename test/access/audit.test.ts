import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { redriveLogOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { WriteTxnMarkersApi } from "@chronik-effect/core/protocol/messages/27_WriteTxnMarkers.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { AlterUserScramCredentialsApi } from "@chronik-effect/core/protocol/messages/51_AlterUserScramCredentials.ts"
import { RegistryPort } from "@chronik-effect/server/network/RegistryPort.ts"
import { Context, Effect } from "effect"
import { expect, it, vi } from "vitest"
import { openNode } from "../support/OpenNode.ts"
import { Peer } from "../support/raw/Peer.ts"
import { batchOf, createTopic, produce, sequenced } from "../support/raw/Requests.ts"
import { IN_TIME } from "../support/Time.ts"

interface Line {
  readonly message: string
  readonly annotations?: Readonly<Record<string, string>>
}

const auditOf = (node: { readonly errors: ReadonlyArray<string> }) =>
  node.errors
    .map((line) => JSON.parse(line) as Line)
    .filter(({ annotations }) => annotations?.log === "audit")
    .map(({ message }) => message)

it("logs who changed what and who was denied, but no secrets", async () => {
  const config = { "authorizer.class.name": "standard", "allow.everyone.if.no.acl.found": "true" }
  await using node = await openNode(config, "info")
  using peer = await Peer.connect(node.port)
  const audit = () => auditOf(node)
  const topic = await createTopic(peer, "orders")
  await peer.call(IncrementalAlterConfigsApi, 1, {
    resources: [
      {
        resourceType: 2,
        resourceName: "orders",
        configs: [{ name: "retention.ms", configOperation: 0, value: "7654321" }]
      }
    ]
  })
  const salted = { iterations: 4096, salt: Buffer.from("salty-salt"), saltedPassword: Buffer.from("pass-word") }
  await peer.call(AlterUserScramCredentialsApi, 0, { upsertions: [{ name: "alice", mechanism: 1, ...salted }] })
  const acl = { resourceType: 2, patternType: 3, resourceName: "orders", principal: "User:bob", host: "*" }
  await Effect.runPromise(
    node.metadata.propose({ _tag: "CreateAcls", acls: [{ ...acl, operation: 4, permission: 3 }] })
  )
  for (let times = 0; times < 3; times++) {
    expect((await produce(peer, topic, batchOf(["v"]))).errorCode).toBe(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  }
  await vi.waitFor(() => expect(audit()).toHaveLength(4), IN_TIME)
  expect(audit()).toEqual([
    "audit: User:ANONYMOUS from 127.0.0.1: CreateTopics orders: done",
    "audit: User:ANONYMOUS from 127.0.0.1: IncrementalAlterConfigs topic orders (retention.ms): done",
    "audit: User:ANONYMOUS from 127.0.0.1: AlterUserScramCredentials alice (SCRAM-SHA-256): done",
    "audit: User:ANONYMOUS from 127.0.0.1 was denied WRITE on TOPIC orders (Produce)"
  ])
  for (const secret of ["7654321", "salty-salt", "pass-word"]) expect(node.errors.join("\n")).not.toContain(secret)
})

it("logs auto-created topics, offset resets and markers, and does not log a validation as done", async () => {
  await using node = await openNode({ "audit.log.enable": "true" }, "info")
  using peer = await Peer.connect(node.port)
  await peer.call(CreateTopicsApi, 5, {
    topics: [{ name: "draft", numPartitions: 1, replicationFactor: 1 }],
    validateOnly: true
  })
  await peer.call(MetadataApi, 12, { topics: [{ name: "orders" }], allowAutoTopicCreation: true })
  const topics = [{ name: "orders", partitions: [{ partitionIndex: 0, committedOffset: 0 }] }]
  await peer.call(FindCoordinatorApi, 3, { key: "billing" })
  const commit = async () =>
    (await peer.call(OffsetCommitApi, 8, { groupId: "billing", topics })).topics[0]!.partitions[0]!.errorCode
  await vi.waitFor(async () => expect(await commit()).toBe(ErrorCode.NONE), IN_TIME)
  await commit()
  await peer.call(WriteTxnMarkersApi, 1, {
    markers: [{ producerId: 7, topics: [{ name: "orders", partitionIndexes: [0] }] }]
  })
  const succeeded = () =>
    auditOf(node)
      .filter((line) => /: (done|validated only)$/.test(line))
      .map((line) => line.split("127.0.0.1: ")[1])
  await vi.waitFor(
    () =>
      expect(succeeded()).toEqual([
        "CreateTopics draft: validated only",
        "Metadata orders (created automatically): done",
        "OffsetCommit group billing, orders: done",
        "WriteTxnMarkers abort of producer 7 in orders: done"
      ]),
    IN_TIME
  )
})

it("authorizes a topic by its id, not by the name sent with it, and escapes line breaks in names", async () => {
  const config = { "authorizer.class.name": "standard", "allow.everyone.if.no.acl.found": "true" }
  await using node = await openNode(config, "info")
  using peer = await Peer.connect(node.port)
  for (const name of ["open", "salaries"]) await createTopic(peer, name)
  const describe = async (topic: { readonly name: string; readonly topicId?: string }) =>
    (await peer.call(MetadataApi, 12, { topics: [topic], allowAutoTopicCreation: false })).topics[0]!
  const { topicId } = await describe({ name: "salaries" })
  expect(await describe({ name: "", topicId })).toMatchObject({ name: "salaries", errorCode: ErrorCode.NONE })
  const acl = {
    resourceType: 2,
    patternType: 4,
    resourceName: "sal",
    principal: "User:bob",
    host: "*",
    operation: 4,
    permission: 3
  }
  await Effect.runPromise(node.metadata.propose({ _tag: "CreateAcls", acls: [acl] }))
  expect(await describe({ name: "open", topicId })).toMatchObject({
    name: null,
    errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED
  })
  await describe({ name: "sal\naudit: forged\u2028" })
  const escaped = "was denied DESCRIBE on TOPIC sal\\u{a}audit: forged\\u{2028} (Metadata)"
  await vi.waitFor(() => expect(auditOf(node).at(-1)).toContain(escaped), IN_TIME)
})

it("audit.log.enable is case-insensitive", async () => {
  await using node = await openNode({ "audit.log.enable": "TRUE" }, "info")
  using peer = await Peer.connect(node.port)
  await createTopic(peer, "orders")
  await vi.waitFor(() => expect(auditOf(node)).toHaveLength(1), IN_TIME)
})

it("logs a change in an external registry, but no check", async () => {
  await using registry = await openNode({ "schema.registry.enable": "true", "schema.registry.port": "0" })
  const config = {
    "audit.log.enable": "true",
    "schema.registry.url": Context.get(registry.services, RegistryPort)!.url
  }
  const key = "the-admin-key-of-this-test"
  await using node = await openNode(config, "info", undefined, {
    admin: { host: "127.0.0.1", port: 0, exactly: true, key: Buffer.from(key) }
  })
  const admin = connectAdmin({ address: `127.0.0.1:${node.report.admin!.port}`, key })
  await admin.registerSchema({ subject: "s", schema: '"int"' })
  await admin.checkSchema({ subject: "s", schema: '"long"' })
  await admin.deleteSubject({ subject: "s" })
  const lines = ["POST /subjects/s/versions", "DELETE /subjects/s"].map(
    (line) => `audit: Node:1 from 127.0.0.1: SchemaRegistry ${line}: ok`
  )
  await vi.waitFor(() => expect(auditOf(node)).toEqual(lines), IN_TIME)
})

it("logs the error of marks that were not written", async () => {
  await using node = await openNode({ "audit.log.enable": "true" }, "info")
  using peer = await Peer.connect(node.port)
  const topic = await createTopic(peer, redriveLogOf("mail"))
  for (const sequence of [0, 5]) await produce(peer, topic, sequenced(7, sequence))
  await vi.waitFor(() => expect(auditOf(node)).toHaveLength(3), IN_TIME)
  expect(auditOf(node).map((line) => line.split(": ").at(-1))).toEqual([
    "done",
    "written",
    "OUT_OF_ORDER_SEQUENCE_NUMBER"
  ])
})

it("logs the error of an admin call that has failed", async () => {
  const key = "the-admin-key-of-this-test"
  await using node = await openNode({ "audit.log.enable": "true" }, "info", undefined, {
    admin: { host: "127.0.0.1", port: 0, exactly: true, key: Buffer.from(key) }
  })
  const admin = connectAdmin({ address: `127.0.0.1:${node.report.admin!.port}`, key })
  await expect(admin.syncArchive()).rejects.toThrow("has no archive")
  await expect(admin.devOrder({ node: 2, action: "kill" })).rejects.toThrow("Only the nodes of")
  await vi.waitFor(() => expect(auditOf(node)).toHaveLength(2), IN_TIME)
  expect(auditOf(node)).toEqual([
    "audit: Node:1 from 127.0.0.1: admin.SyncArchive the archive: InvalidInput",
    "audit: Node:1 from 127.0.0.1: admin.DevOrder kill node 2: InvalidInput"
  ])
})
