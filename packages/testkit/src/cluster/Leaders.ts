/** Finds and moves the leaders of a test cluster. */
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import { coordinatorPartition } from "@chronik-effect/core/coordinator/CoordinatorPartition.ts"
import type { MetadataImage, PartitionImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { OFFSETS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import type { AdminRequest } from "@chronik-effect/core/peer/PeerMessage.ts"
import { monotonicMicros } from "@chronik-effect/server/io/process/EventLoopTick.ts"
import { Effect } from "effect"
import type { Outcome } from "../operations/Wait.ts"
import { availableNodes, missingLeader, NO_MAJORITY, newestImage, unavailable } from "./Conditions.ts"
import type { TestCluster } from "./TestCluster.ts"
import type { Topology } from "./Topology.ts"

/** The controller may drop a request for an election without any change to the metadata. */
const REPEAT_REQUEST_MICROS = 250_000

function imageOf(topology: Topology): MetadataImage {
  const image = newestImage(topology)
  if (image === undefined) throw new Error("No node is running. Restart or resume one.")
  return image
}

/** Returns the partition, or a sentence that says why there is none. */
function findPartition(image: MetadataImage, name: string, number: number): PartitionImage | string {
  const topic = image.topic(name)
  if (topic === undefined) {
    const names = [...image.topics()].map((one) => one.name)
    return `The topic "${name}" does not exist.${didYouMean(name, names)}`
  }
  const last = topic.partitions.length - 1
  return topic.partitions[number] ?? `The topic "${name}" has no partition ${number}. Its last partition is ${last}.`
}

function partitionOf(topology: Topology, topic: string, number: number): PartitionImage {
  const found = findPartition(imageOf(topology), topic, number)
  if (typeof found === "string") throw new Error(found)
  return found
}

export function leaderOf(topology: Topology, topic: string, number: number): number {
  const { leader } = partitionOf(topology, topic, number)
  if (availableNodes(topology).some(({ id }) => id === leader)) return leader
  throw new Error(`${topic}-${number} has no leader now. To wait for one, call waitForLeader("${topic}", ${number}).`)
}

export function coordinatorOf(topology: Topology, group: string): number {
  const topic = imageOf(topology).topic(OFFSETS_TOPIC)
  if (topic === undefined) throw new Error(`The group "${group}" has no coordinator yet. Start a consumer first.`)
  return leaderOf(topology, OFFSETS_TOPIC, coordinatorPartition(group, topic.partitions.length))
}

export function controllerOf(topology: Topology): number {
  const majority = topology.majority()
  const controller = majority.find(({ view }) => view?.metadata.shared?.log.leads())
  if (controller !== undefined) return controller.id
  throw new Error(majority.length === 0 ? NO_MAJORITY : "The cluster is electing a controller.")
}

export const waitForLeader = (cluster: TestCluster, topic: string, number: number, timeoutMs: number | undefined) =>
  cluster.waitFor({
    what: `a leader of ${topic}-${number}`,
    timeoutMs,
    check: (): Outcome<number> => {
      const image = newestImage(cluster.topology)
      const found = image === undefined ? NO_MAJORITY : findPartition(image, topic, number)
      if (typeof found === "string") return { saw: found }
      const saw = missingLeader(cluster.topology, topic, found)
      return saw === undefined ? { value: found.leader } : { saw }
    }
  })

/** Returns the node that is to lead, and throws if it cannot. The default is the replica after the leader. */
function targetOf(topology: Topology, name: string, { replicas, leader }: PartitionImage, to?: number): number {
  const cannot = (reason: string) => new Error(`Cannot move the leader of ${name}. ${reason}`)
  const ids = availableNodes(topology).map(({ id }) => id)
  if (ids.length === 0) throw cannot(NO_MAJORITY)
  const placement = `Its replicas are on node${replicas.length > 1 ? "s" : ""} ${replicas.toSorted().join(", ")}.`
  const others = replicas.filter((id) => id !== leader && ids.includes(id)).sort()
  const target = to ?? others.find((id) => id > leader) ?? others[0]
  if (target === undefined) throw cannot(`No other replica is available. ${placement}`)
  if (!replicas.includes(target)) throw cannot(`Node ${target} has no replica of it. ${placement}`)
  const reason = unavailable(topology, topology.node(target))
  if (reason !== undefined) throw cannot(reason)
  return target
}

export interface Move {
  readonly topic: string
  readonly partition: number
  readonly to: number | undefined
  readonly timeoutMs: number | undefined
}

/** Does what an operator does: makes the node the preferred replica, and asks for a preferred leader election. */
export function moveLeader(cluster: TestCluster, { topic, partition, to, timeoutMs }: Move): Promise<number> {
  const { topology } = cluster
  const name = `${topic}-${partition}`
  const target = targetOf(topology, name, partitionOf(topology, topic, partition), to)
  let asked = { offset: -1, atMicros: 0 }
  const check = (): Outcome<number> | Effect.Effect<Outcome<number>> => {
    const found = partitionOf(topology, topic, partition)
    targetOf(topology, name, found, target)
    if (found.leader === target) {
      const saw = missingLeader(topology, topic, found)
      return saw === undefined ? { value: target } : { saw }
    }
    const waiting = { saw: `Node ${found.leader} leads it, and nodes ${found.isr.join(", ")} are in sync.` }
    const image = imageOf(topology)
    const controller = topology.node(target).view?.controller
    const isAsked = asked.offset === image.offset && monotonicMicros() - asked.atMicros < REPEAT_REQUEST_MICROS
    if (controller === undefined || isAsked || found.target.length > 0) return waiting
    asked = { offset: image.offset, atMicros: monotonicMicros() }
    const { topicId } = image.topic(topic)!
    const request: AdminRequest =
      found.replicas[0] === target
        ? { _tag: "ElectPreferred", topicId, partition }
        : { _tag: "Reassign", topicId, partition, target: [target, ...found.replicas.filter((id) => id !== target)] }
    return Effect.as(controller.request(request), waiting)
  }
  return cluster.waitFor({ what: `node ${target} to lead ${name}`, timeoutMs, check })
}
