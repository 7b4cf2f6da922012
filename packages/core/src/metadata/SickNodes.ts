/**
 * Nodes that are alive but cannot store records, because their disk is full or stalled.
 *
 * A sick node is not fenced, so it keeps serving reads of partitions that no other node can lead. The controller notes the problem in
 * the node's registration, as an endpoint that no client is sent to. Older releases keep endpoints that they do not know, so all
 * nodes apply the note alike. A restart registers the node without it.
 */
import type { RegisterNode } from "./Command.ts"
import type { BrokerImage, PartitionImage } from "./MetadataImage.ts"
import { countedReplicas, isLive, majorityOf } from "./Replicas.ts"

export const DISK_PROBLEMS = ["full", "stalled"] as const
export type DiskProblem = (typeof DISK_PROBLEMS)[number]

type Brokers = ReadonlyMap<number, BrokerImage>

const LISTENER = "chronik-disk"

export const diskProblemOf = (broker: BrokerImage | undefined): DiskProblem | undefined => {
  const note = broker?.endpoints.find(({ listener }) => listener === LISTENER)
  return note && DISK_PROBLEMS.find((problem) => problem === note.host)
}

export const isSick = (brokers: Brokers, node: number): boolean => diskProblemOf(brokers.get(node)) !== undefined

/** Neither fenced nor sick. */
export const storesRecords = (broker: BrokerImage): boolean => !broker.fenced && diskProblemOf(broker) === undefined

/** Repeats the node's registration with or without the note. Like any registration, it also lifts a fence. */
export const noteDiskProblem = (broker: BrokerImage, problem: DiskProblem | undefined): RegisterNode => {
  const { nodeId, incarnation, directoryId, rack } = broker
  const endpoints = broker.endpoints.filter(({ listener }) => listener !== LISTENER)
  if (problem !== undefined)
    endpoints.push({ listener: LISTENER, host: problem, port: 0, securityProtocol: "PLAINTEXT" })
  return { _tag: "RegisterNode", nodeId, incarnation, directoryId, endpoints, rack }
}

/** Whether a majority of the partition's replicas can store records without the nodes that `isOut` names. Only then does a new leader help. */
export const isWritableWithout = (
  brokers: Brokers,
  partition: PartitionImage,
  isOut: (node: number) => boolean
): boolean => {
  const counted = countedReplicas(partition)
  const healthy = counted.filter((one) => !isOut(one.node) && isLive(brokers, one) && !isSick(brokers, one.node))
  return healthy.length >= majorityOf(counted.length)
}
