/** A full budget of producers makes room on every replica, and causes no duplicate. */
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { clusterHealth } from "@chronik-effect/client/health/ClusterHealth.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import { expect, it, vi } from "vitest"
import { playScene, type Scene } from "./scenes/Scene.ts"

const TOPIC = "clicks"
const BUDGET = 20
const IDLE_MS = 20_000

it.each([1, 3])("%i nodes forget idle producers, and only those", (nodes) => {
  const play = (scene: Scene): void => {
    scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, partitions: 1 }))
    const ids = scene.cluster.nodes.map(({ node }) => node)
    scene.until("all replicas exist", () => ids.every((node) => scene.partition(node, TOPIC) !== undefined))
    const storeOf = (node: number) => scene.partition(node, TOPIC)!.store
    for (const node of ids) Object.assign(storeOf(node).context.producerBudget, { max: BUDGET })
    const send = (producerId: number, baseSequence = 0) => {
      const leader = scene.leaderOf(TOPIC)
      const record = { timestamp: 1, value: new Uint8Array(1) }
      const records = buildBatch([record], { producerId, producerEpoch: 0, baseSequence })
      const topicId = storeOf(leader).identity.topicId
      const request = {
        acks: -1,
        timeoutMs: 5_000,
        topicData: [{ name: TOPIC, topicId, partitionData: [{ index: 0, records }] }]
      }
      const { responses } = scene.finish(
        "the write",
        Effect.flatMap(scene.connection(leader), (to) => to.request(ProduceApi, request))
      )
      return responses[0]!.partitionResponses[0]!
    }
    for (let id = 0; id < BUDGET; id++) expect(send(id).baseOffset).toBe(id)
    // Between two heartbeats, a leader may doubt its state, and then has the client retry.
    const codes = Array.from({ length: 5 }, () => {
      scene.pass(10)
      return send(100).errorCode
    })
    expect(new Set(codes).difference(new Set([ErrorCode.NOT_LEADER_OR_FOLLOWER]))).toEqual(
      new Set([ErrorCode.POLICY_VIOLATION])
    )
    scene.pass(IDLE_MS / 2)
    expect(scene.ask("the health", clusterHealth).warnings).toContainEqual(
      expect.stringContaining(`Topic ${TOPIC} has the most producer states (${BUDGET})`)
    )

    const uncommitted = ids.map((node) => vi.spyOn(storeOf(node).listener, "highWatermark").mockReturnValue(0))
    scene.pass(IDLE_MS)
    for (const node of ids) expect(storeOf(node).producers.size, "with uncommitted batches").toBe(BUDGET)
    for (const spy of uncommitted) spy.mockRestore()
    scene.pass(IDLE_MS / 4)
    for (const node of ids) expect([0, 1, 2].map((id) => storeOf(node).producers.epochOf(id))).toEqual([-1, -1, 0])
    const crashed = scene.cluster.node(scene.leaderOf(TOPIC))
    crashed.crash("lost")
    if (nodes === 1) crashed.start()
    scene.until("a node is ready", () => nodes > 1 || scene.cluster.serves)
    expect(send(BUDGET - 1), "a retry").toMatchObject({ errorCode: 0, baseOffset: BUDGET - 1 })
    expect(send(0, 1), "a forgotten producer").toMatchObject({ errorCode: 0, baseOffset: BUDGET })
    expect(send(100), "a new producer").toMatchObject({ errorCode: 0, baseOffset: BUDGET + 1 })
  }
  const broker = { "producer.id.min.idle.ms": String(IDLE_MS), "log.retention.ms": "-1" }
  playScene({ name: "idle producers", nodes, broker, play })
})
