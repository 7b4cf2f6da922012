/** The private calls against a real node: their results, metrics and audit lines. */

import { groupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { writeInt64 } from "@chronik-effect/core/base/Bytes.ts"
import { type MirrorPhase, mirrorSource } from "@chronik-effect/core/config/MirrorSource.ts"
import { desiredMembershipOf } from "@chronik-effect/core/metadata/DesiredMembership.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { apiName, apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { ElectLeadersApi } from "@chronik-effect/core/protocol/messages/43_ElectLeaders.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { AlterMembershipApi } from "@chronik-effect/core/protocol/private/AlterMembership.ts"
import { AnnouncementApi } from "@chronik-effect/core/protocol/private/Announcement.ts"
import { CheckImportBacklogApi } from "@chronik-effect/core/protocol/private/CheckImportBacklog.ts"
import { CommitMirrorOffsetsApi } from "@chronik-effect/core/protocol/private/CommitMirrorOffsets.ts"
import { ImportBatchesApi } from "@chronik-effect/core/protocol/private/ImportBatches.ts"
import { privateApis } from "@chronik-effect/core/protocol/private/PrivateApis.ts"
import { ResetPartitionApi } from "@chronik-effect/core/protocol/private/ResetPartition.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import { AccessControl } from "@chronik-effect/server/access/AccessControl.ts"
import { Measures } from "@chronik-effect/server/observe/Measures.ts"
import { Context, Effect, Exit, Scope } from "effect"
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest"
import { commandLine } from "../support/CommandLine.ts"
import { type OpenNode, openNode } from "../support/OpenNode.ts"
import { Peer } from "../support/raw/Peer.ts"
import { batchOf, createTopic } from "../support/raw/Requests.ts"

const run = Effect.runPromise
const source = mirrorSource("mirror", "a:b", "id")
const CONFIG = { "authorizer.class.name": "standard", "allow.everyone.if.no.acl.found": "true" }

describe("a node", () => {
  const scope = Scope.makeUnsafe()
  let node: OpenNode
  let client: KafkaClient
  let connection: Connection
  let topicId: string

  beforeAll(async () => {
    node = await openNode(CONFIG)
    using peer = await Peer.connect(node.port)
    await createTopic(peer, "t", { "import.source": source }, 2)
    topicId = node.metadata.image().topic("t")!.topicId
    client = await run(Scope.provide(makeKafkaClient({ bootstrap: `127.0.0.1:${node.port}` }), scope))
    await run(groupOffsets(client, "g"))
    connection = await run(Scope.provide(client.dedicated({ host: "127.0.0.1", port: node.port }), scope))
    expect([...connection.offeredPrivately.keys()]).toEqual([...privateApis.keys()])
  })
  afterAll(async () => {
    await run(Scope.close(scope, Exit.void))
    await node[Symbol.asyncDispose]()
    expect(node.errors).toEqual([])
  })

  const measured = () =>
    Context.get(node.services, Measures)
      .requests()
      .map(([key]) => apiName(key))
  const watchAudit = () => {
    const spy = vi.spyOn(Context.get(node.services, AccessControl).audit!, "logChange")
    return () => spy.mock.lastCall?.slice(1)
  }

  it("shows other clients only Kafka's APIs", async () => {
    using peer = await Peer.connect(node.port)
    const response = await peer.call(AnnouncementApi, 3, { clientSoftwareName: "other", clientSoftwareVersion: "1" })
    expect(response.apiKeys.map(({ apiKey }) => apiKey)).toEqual([...apis.keys()])
    expect(response.privateApiKeys).toEqual([])
  })

  it("imports pipelined batches in order, once, and only from the topic's source", async () => {
    const target = { topicId, partition: 1, source, timeoutMs: 60_000 }
    const send = async (offset: number, from = source) => {
      const records = batchOf(["v"])
      writeInt64(records, 0, offset)
      return errorName(
        (await run(connection.request(ImportBatchesApi, { ...target, source: from, records }))).errorCode
      )
    }
    expect(await Promise.all([send(0), send(1), send(2)])).toEqual(["NONE", "NONE", "NONE"])
    expect([await send(2), await send(3, "other")]).toEqual(["OFFSET_OUT_OF_RANGE", "INVALID_TOPIC_EXCEPTION"])
    expect(await run(connection.request(ImportBatchesApi, target))).toMatchObject({ errorCode: 0, endOffset: 3 })
    expect(await run(connection.request(CheckImportBacklogApi, target))).toMatchObject({ errorCode: 0 })
    expect(measured()).toContain("Produce")
  })

  it("imports into each partition of a list on its own, also compressed batches", async () => {
    using peer = await Peer.connect(node.port)
    await createTopic(peer, "list", { "import.source": source }, 4)
    const id = node.metadata.image().topic("list")!.topicId
    const part = (partition: number, baseOffset: number, codec: Codec, from = source) => {
      const records = buildBatch([{ value: Buffer.alloc(999) }], { baseOffset, codec, compress })
      return { topicId: id, partition, source: from, timeoutMs: 60_000, records }
    }
    const send = async (...[first, ...more]: ReadonlyArray<ReturnType<typeof part>>) => {
      const response = await run(connection.request(ImportBatchesApi, { ...first, more }))
      return [response, ...response.more].map(({ errorCode, endOffset }) => `${errorName(errorCode)} ${endOffset}`)
    }
    const { GZIP, NONE } = Codec
    const first = send(part(0, 5, GZIP), part(1, 0, GZIP), part(2, 0, NONE, "other"), part(3, 0, GZIP))
    const pipelined = send(part(3, 1, NONE), part(0, 0, NONE))
    expect(await first).toEqual(["OFFSET_OUT_OF_RANGE -1", "NONE 1", "INVALID_TOPIC_EXCEPTION -1", expect.any(String)])
    expect(await pipelined).toEqual(["NONE 2", "NONE 1"])
    expect(await send(...Array.from({ length: 101 }, () => part(2, 0, NONE)))).toEqual(["INVALID_REQUEST -1"])
    expect(await peer.call(ImportBatchesApi, 0, part(2, 0, GZIP))).toMatchObject({ errorCode: 0, endOffset: 1 })
  })

  it("authorizes each topic of an import", async () => {
    using peer = await Peer.connect(node.port)
    const parts = []
    for (const name of ["mine", "theirs"]) {
      await createTopic(peer, name, { "import.source": source }, 1)
      const { topicId } = node.metadata.image().topic(name)!
      parts.push({ topicId, source, timeoutMs: 60_000, records: batchOf(["v"]) })
    }
    const words = "acl add other write --topic theirs --yes".split(" ")
    expect(await commandLine(...words, "-b", `127.0.0.1:${node.port}`)).toMatchObject({ code: 0 })
    expect(await run(connection.request(ImportBatchesApi, { ...parts[0], more: parts.slice(1) }))).toMatchObject({
      endOffset: 1,
      more: [{ errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }]
    })
  })

  it("replaces only the expected offset, and only for the topic's phase and source cluster", async () => {
    const audited = watchAudit()
    const commit = async (expectedOffset: number, offset: number, phase: MirrorPhase = "mirror", cluster = "a:b") => {
      const unknown = { partitionIndex: 9, offset: 77, expectedOffset: 77, metadata: "" }
      const topics = [
        { name: "t", partitions: [unknown, { partitionIndex: 1, offset, expectedOffset, metadata: "m" }] }
      ]
      const response = await run(
        connection.request(CommitMirrorOffsetsApi, { groupId: "g", phase, sourceClusterId: cluster, topics })
      )
      return errorName(response.topics[0]!.partitions[1]!.errorCode)
    }
    const large = 2 ** 40 + 5
    expect([await commit(-1, large), await commit(-1, large)]).toEqual(["NONE", "NONE"])
    expect(await commit(4, 7)).toBe("STALE_MEMBER_EPOCH")
    expect(await commit(5, 7)).toBe("STALE_MEMBER_EPOCH")
    expect(await commit(large, 7, "cutover")).toBe("INVALID_TOPIC_EXCEPTION")
    for (const other of ["c", "a"]) expect(await commit(large, 7, "mirror", other)).toBe("INVALID_TOPIC_EXCEPTION")
    expect(await run(groupOffsets(client, "g"))).toMatchObject([{ partition: 1, offset: large, metadata: "m" }])
    expect(await commit(large, -1)).toBe("NONE")
    expect(await run(groupOffsets(client, "g"))).toEqual([])
    expect(audited()).toEqual(["OffsetCommit", "group g, t", "UNKNOWN_TOPIC_OR_PARTITION, partly done", true])
    expect(measured()).toContain("OffsetCommit")
  })

  it("does not reset an intact partition", async () => {
    const audited = watchAudit()
    expect(await run(connection.request(ResetPartitionApi, { topic: "t", partition: 0, execute: true }))).toMatchObject(
      {
        errorCode: ErrorCode.ELECTION_NOT_NEEDED,
        description: expect.stringContaining("is not lost"),
        isRepair: false,
        restartOffset: -1
      }
    )
    expect(audited()).toEqual(["ElectLeaders", expect.stringMatching(/^t\b/), "ELECTION_NOT_NEEDED", false])
  })

  it("validates and stores a membership", async () => {
    const audited = watchAudit()
    const alter = (nodeId: number, membership: string, validateOnly = false) =>
      run(connection.request(AlterMembershipApi, { nodeId, membership, validateOnly }))
    expect((await alter(7, "gone")).errorMessage).toContain("but is gone")
    for (const nodeId of [-1, 2 ** 40]) expect((await alter(nodeId, "voter")).errorCode).toBe(ErrorCode.INVALID_REQUEST)
    expect((await alter(7, "observer", true)).errorCode).toBe(ErrorCode.NONE)
    expect(desiredMembershipOf(node.metadata.image(), 7)).toBeUndefined()
    await alter(7, "observer")
    expect(desiredMembershipOf(node.metadata.image(), 7)).toBe("observer")
    expect(audited()).toEqual(["IncrementalAlterConfigs", "broker 7 (cluster.standing)", "done", false])
  })

  describe("rejects the Kafka request to which a client of 0.2.0 falls back after a lost connection", () => {
    it.each([source, "backlog"])("for an import from %s", async (transactionalId) => {
      const records = transactionalId === source ? batchOf(["v"]) : null
      const topicData = [{ name: "t", topicId, partitionData: [{ index: 0, records }] }]
      const { responses } = await run(connection.request(ProduceApi, { transactionalId, acks: -1_000, topicData }))
      expect(responses[0]!.partitionResponses).toMatchObject([{ errorCode: ErrorCode.INVALID_REQUIRED_ACKS }])
    })

    it("for a mirror's commit", async () => {
      const member = { generationIdOrMemberEpoch: -1_000, memberId: mirrorSource("mirror", "a:b", "") }
      const topics = [{ name: "t", partitions: [{ partitionIndex: 0, committedOffset: 5, committedLeaderEpoch: 3 }] }]
      const response = await run(connection.requestIn(OffsetCommitApi, 9, { groupId: "g", ...member, topics }))
      expect(response.topics[0]!.partitions).toMatchObject([{ errorCode: ErrorCode.INVALID_REQUEST }])
      expect(await run(groupOffsets(client, "g"))).toEqual([])
    })

    it.each([100, 101])("for a reset, with the election type %i", async (electionType) => {
      const topicPartitions = [{ topic: "t", partitions: [0] }]
      const { errorCode } = await run(connection.request(ElectLeadersApi, { electionType, topicPartitions }))
      expect(errorCode).toBe(ErrorCode.INVALID_REQUEST)
    })

    it.each([1, 8])("for the membership of node %i", async (nodeId) => {
      const before = desiredMembershipOf(node.metadata.image(), nodeId)
      const configs = [{ name: "cluster.standing", configOperation: 0, value: "leaving" }]
      const resources = [{ resourceType: 4, resourceName: String(nodeId), configs }]
      const { responses } = await run(connection.request(IncrementalAlterConfigsApi, { resources }))
      expect(responses).toMatchObject([{ errorCode: ErrorCode.INVALID_REQUEST }])
      expect(desiredMembershipOf(node.metadata.image(), nodeId)).toBe(before)
    })
  })
})
