/** Clients whose requests arrive between the slices of a group coordinator's sweeps and scans. */

import { groupOffsets, setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { createTopic, deleteTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { connect } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { OFFSETS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import { Effect } from "effect"
import { Violation } from "../../check/Checker.ts"
import { uniform } from "../../kernel/Draw.ts"
import { type OperatedCluster, PATIENCE_MS } from "../operators/OperatedCluster.ts"
import { KAFKA_PORT, type ServerNode } from "../ServerNode.ts"
import { imageAt } from "../ServerWiping.ts"
import { addressOf } from "../SimTcpNetwork.ts"

const TOPIC = { name: "recreated", partitions: 1, replicationFactor: 3 }
const GROUPS = Array.from({ length: 60 }, (_, i) => `idle-${i}`)
const AT_ONCE = { concurrency: "unbounded" } as const
/** Too short for a false alarm. */
const CUT_MS = 20
const SCANS = 10

export class Groups {
  readonly #site: OperatedCluster
  readonly #random: Prng
  /** Each group's offset in the current topic. */
  readonly #offsets = new Map<string, number>()
  #requests = 0

  constructor(site: OperatedCluster) {
    this.#site = site
    this.#random = site.kernel.stream("groups")
  }

  /** Recreates a topic. Some groups read and commit while the coordinator removes the old topic's offsets. */
  sweep(): void {
    const some = () => this.#random.shuffle([...GROUPS]).slice(0, this.#random.between(1, 4))
    this.#withGroups((kafka) =>
      Effect.gen({ self: this }, function* (this: Groups) {
        yield* deleteTopic(kafka, TOPIC.name)
        this.#offsets.clear()
        yield* this.#untilTopicExists(false)
        yield* this.#check(kafka, some())
        yield* this.#create(kafka)
        yield* this.#commit(kafka, some())
        yield* Effect.sleep(uniform(this.#random, 0, 500))
        yield* this.#check(kafka, GROUPS)
      })
    )
  }

  /** Lists the groups while a member creates one, several times, because a scan is short. */
  scan(): void {
    this.#withGroups(() => Effect.replicateEffect(Effect.scoped(this.#scanOnce()), SCANS, { discard: true }))
  }

  /** The coordinator is cut off meanwhile, so it cannot commit the new group. */
  readonly #scanOnce = Effect.fnUntraced(function* (this: Groups) {
    const { network, nodes } = this.#site.cluster
    const { node } = this.#coordinator
    const open = connect({ host: addressOf(node), port: KAFKA_PORT, clientId: "groups", timeoutMs: PATIENCE_MS })
    const [lister, member] = [yield* open, yield* open]
    const groupId = `new-${this.#requests++}`
    let isCut = true
    for (const other of nodes) network.cut(node, other.node)
    const heal = Effect.sync(() => {
      isCut = false
      for (const other of nodes) network.mend(node, other.node)
    })
    const list = Effect.map(lister.request(ListGroupsApi, {}), ({ groups }) => {
      const ids = groups.map((group) => group.groupId)
      const wrong = GROUPS.find((id) => ids.filter((other) => other === id).length !== 1)
      if (wrong !== undefined) this.#site.fail(new Violation("scan-incomplete", `${wrong} is not listed once`))
      if (isCut && ids.includes(groupId)) this.#site.fail(new Violation("scan-uncommitted", `${groupId} is listed`))
    })
    const join = member.request(ConsumerGroupHeartbeatApi, {
      groupId,
      memberId: "m",
      memberEpoch: 0,
      rebalanceTimeoutMs: 1_000,
      subscribedTopicNames: [TOPIC.name],
      topicPartitions: []
    })
    yield* Effect.all([list, join, Effect.delay(heal, CUT_MS)], AT_ONCE)
  })

  get #coordinator(): ServerNode {
    const { cluster } = this.#site
    return cluster.node(imageAt(cluster.nodes[0]!)!.topic(OFFSETS_TOPIC)!.partitions[0]!.leader)
  }

  /** Gives every group an offset, and then runs a client. */
  #withGroups(client: (kafka: KafkaClient) => Effect.Effect<void, unknown>): void {
    this.#site.ask("the groups", (kafka) =>
      Effect.gen({ self: this }, function* (this: Groups) {
        if (this.#requests === 0) yield* this.#create(kafka)
        yield* this.#commit(
          kafka,
          GROUPS.filter((group) => !this.#offsets.has(group))
        )
        yield* client(kafka)
      })
    )
  }

  #create(kafka: KafkaClient): Effect.Effect<void, unknown> {
    return Effect.andThen(createTopic(kafka, TOPIC), this.#untilTopicExists(true))
  }

  #untilTopicExists(exists: boolean): Effect.Effect<void> {
    const knows = (node: ServerNode) => (imageAt(node)!.topic(TOPIC.name) !== undefined) === exists
    return Effect.repeat(Effect.sleep(1), { until: () => this.#site.cluster.nodes.every(knows) })
  }

  #commit(kafka: KafkaClient, groups: ReadonlyArray<string>): Effect.Effect<unknown, unknown> {
    const offset = this.#requests++
    for (const group of groups) this.#offsets.set(group, offset)
    const offsets = [{ topic: TOPIC.name, partition: 0, offset }]
    return Effect.forEach(groups, (group) => setGroupOffsets(kafka, group, offsets), AT_ONCE)
  }

  #check(kafka: KafkaClient, groups: ReadonlyArray<string>): Effect.Effect<unknown, unknown> {
    const check = (group: string) =>
      Effect.map(groupOffsets(kafka, group), ([found]) => {
        const expected = this.#offsets.get(group)
        if (found?.offset !== expected)
          this.#site.fail(new Violation("sweep-offset", `${group} has the offset ${found?.offset}, not ${expected}`))
      })
    return Effect.forEach(groups, check, AT_ONCE)
  }
}
