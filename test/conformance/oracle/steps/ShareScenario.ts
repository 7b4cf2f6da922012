/**
 * A share group on its own topic, and the share sessions of its members.
 *
 * A scenario stops at the first difference that can leave the brokers in different states.
 */
import { uuidFromBytes } from "@chronik-effect/core/base/Uuid.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { DeleteGroupsApi } from "@chronik-effect/core/protocol/messages/42_DeleteGroups.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { ShareFetchApi, type ShareFetchRequest } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import {
  ShareAcknowledgeApi,
  type ShareAcknowledgeRequest
} from "@chronik-effect/core/protocol/messages/79_ShareAcknowledge.ts"
import { DescribeShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/90_DescribeShareGroupOffsets.ts"
import { AlterShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/91_AlterShareGroupOffsets.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { ClusterModel, Topic } from "../ClusterModel.ts"
import type { AskOptions } from "../Run.ts"
import { isRegrouped } from "../rules/ShareGroups.ts"

export const [GAP, ACCEPT, RELEASE, REJECT, RENEW] = [0, 1, 2, 3, 4]
/** For a fetch that is certain to get records, but maybe not at once. */
export const WAIT = { maxWaitMs: 10_000 }

export interface Acknowledgement {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly acknowledgeTypes: ReadonlyArray<number>
}

export const range = (firstOffset: number, lastOffset: number, ...types: ReadonlyArray<number>): Acknowledgement => ({
  firstOffset,
  lastOffset,
  acknowledgeTypes: types
})

export class ShareScenario {
  readonly model: ClusterModel
  readonly topic: Topic
  readonly groupId: string
  readonly sessions: Array<ShareSession> = []
  diverged = false

  constructor(model: ClusterModel, topic: Topic, kind: string) {
    this.model = model
    this.topic = topic
    this.groupId = model.freshName(`share-${kind}`)
  }

  async ask<Req, Res>(api: Api<Req, Res>, value: Partially<Req>, options: AskOptions = {}): Promise<Res | undefined> {
    if (this.diverged) return undefined
    const { response, differences } = await this.model.run.ask(api, value, options)
    this.diverged = differences.some(
      (each) => /rrorCode$|acquiredRecords|^memberEpoch/.test(each.path) && !isRegrouped(each)
    )
    return response
  }

  newMemberId(): string {
    return uuidFromBytes(
      Uint8Array.from({ length: 16 }, () => this.model.random.below(256)),
      0
    )
  }

  session(): ShareSession {
    this.sessions.push(new ShareSession(this))
    return this.sessions.at(-1)!
  }

  async configure(settings: Readonly<Record<string, string>>): Promise<void> {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, configOperation: 0, value }))
    await this.ask(IncrementalAlterConfigsApi, {
      resources: [{ resourceType: 32, resourceName: this.groupId, configs }]
    })
    await this.model.barrier()
  }

  /** Appends one batch to partition 0. A transaction has the group's id. */
  async produce(count: number, producer?: Parameters<typeof buildBatch>[1]): Promise<void> {
    const record = { key: null, value: Buffer.from("job"), timestamp: this.model.run.startedMs - 200_000_000 }
    const records = buildBatch(
      Array.from({ length: count }, () => record),
      producer
    )
    const topicData = [{ name: this.topic.name, partitionData: [{ index: 0, records }] }]
    const transactionalId = producer === undefined ? null : this.groupId
    await this.ask(ProduceApi, { transactionalId, acks: -1, timeoutMs: 10_000, topicData }, { version: 11 })
  }

  /** Sets the start offset of all partitions, which creates the group if necessary. */
  async reset(startOffset: number): Promise<void> {
    const partitions = this.topic.partitions.map((_, partitionIndex) => ({ partitionIndex, startOffset }))
    await this.ask(AlterShareGroupOffsetsApi, {
      groupId: this.groupId,
      topics: [{ topicName: this.topic.name, partitions }]
    })
  }

  async describeOffsets(): Promise<void> {
    const topics = this.model.random.pick([null, [{ topicName: this.topic.name, partitions: [0] }]])
    await this.ask(DescribeShareGroupOffsetsApi, { groups: [{ groupId: this.groupId, topics }] })
  }
}

/** A member's share session, on its own connection. It reads partition 0. */
export class ShareSession {
  readonly scenario: ShareScenario
  readonly memberId: string
  epoch = 0
  /** The offsets that the member has acquired and not acknowledged. */
  readonly held = new Set<number>()

  constructor(scenario: ShareScenario) {
    this.scenario = scenario
    this.memberId = scenario.newMemberId()
  }

  #request(acknowledgementBatches: ReadonlyArray<Acknowledgement>): Partially<ShareAcknowledgeRequest> {
    const { groupId, topic } = this.scenario
    const topics = [{ topicId: topic.id, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
    return { groupId, memberId: this.memberId, shareSessionEpoch: this.epoch, topics }
  }

  async fetch(more: Partially<ShareFetchRequest> = {}, batches: ReadonlyArray<Acknowledgement> = []): Promise<void> {
    const limits = { minBytes: 1, maxBytes: 1_000_000, maxRecords: 500, batchSize: 500 }
    const request = { ...this.#request(batches), ...limits, ...more }
    const from = more.isRenewAck || more.shareAcquireMode ? 2 : 1
    const response = await this.scenario.ask(ShareFetchApi, request, { on: this.memberId, from })
    if (response?.errorCode === 0) this.epoch = request.shareSessionEpoch! + 1
    for (const { firstOffset, lastOffset } of response?.responses[0]?.partitions[0]?.acquiredRecords ?? []) {
      for (let offset = firstOffset; offset <= lastOffset; offset++) this.held.add(offset)
    }
  }

  async acknowledge(
    batches: ReadonlyArray<Acknowledgement>,
    more: Partially<ShareAcknowledgeRequest> = {}
  ): Promise<void> {
    const request = { ...this.#request(batches), ...more }
    const response = await this.scenario.ask(ShareAcknowledgeApi, request, {
      on: this.memberId,
      from: more.isRenewAck ? 2 : 1
    })
    if (response?.errorCode === 0) this.epoch = request.shareSessionEpoch! + 1
  }

  async disconnect(): Promise<void> {
    const { kafka, ours } = this.scenario.model.run
    await Promise.all([kafka.drop(this.memberId), ours.drop(this.memberId)])
  }
}

/** Returns a step that runs `body` with a new topic and group id. `kind` is part of the id, so that rules can match it. */
export const withShareGroup =
  (kind: string, body: (scenario: ShareScenario) => Promise<void>, partitions = 1) =>
  async (model: ClusterModel): Promise<void> => {
    const scenario = new ShareScenario(model, await model.createTopic(partitions, {}), kind)
    await body(scenario)
    for (const session of scenario.sessions) await session.disconnect()
    await model.run.ask(DeleteGroupsApi, { groupsNames: [scenario.groupId] })
    await model.deleteTopic(scenario.topic)
  }
