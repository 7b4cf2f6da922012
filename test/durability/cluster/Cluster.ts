/**
 * Operator requests to a running cluster: topics, leaders and lagging replicas.
 */

import { type ClusterStatus, clusterStatus, electPreferred } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { initProducerId } from "@chronik-effect/client/produce/Produce.ts"
import { Effect } from "effect"
import { type Contact, clientOptions, clusterOf } from "../../support/cluster/Contact.ts"
import { NODES, type Nodes } from "../../support/cluster/Nodes.ts"
import { giveUp } from "../../support/stalls/Stalls.ts"
import { Writer } from "./Writer.ts"

export const ask = <A, E>(
  contact: Contact,
  question: (client: KafkaClient) => Effect.Effect<A, E>,
  timeoutMs = 30_000
): Promise<A> =>
  Effect.runPromise(
    Effect.scoped(
      Effect.flatMap(makeKafkaClient({ ...clientOptions(contact), clientId: "operator", timeoutMs }), question)
    )
  )

export const makeTopic = (
  { operator }: Nodes,
  name: string,
  partitions: number,
  configs: ReadonlyArray<readonly [string, string]> = [["min.insync.replicas", "2"]]
): Promise<unknown> =>
  ask(operator, (client) =>
    createTopic(client, { name, partitions, replicationFactor: NODES, configs: new Map(configs) })
  )

/** Creates a writer for each partition of a topic, with `paceMs` between its records. */
export const makeWriters = (
  { application, processes }: Nodes,
  topic: string,
  partitions: number,
  paceMs: number
): Promise<ReadonlyArray<Writer>> =>
  ask(application, (client) =>
    Effect.gen(function* () {
      const { topicId } = yield* client.topic(topic)
      const writers: Array<Writer> = []
      for (let partition = 0; partition < partitions; partition++) {
        const producer = yield* initProducerId(client)
        const nodes = processes.map(({ port }) => ({ port, login: application.login }))
        writers.push(new Writer({ topic, topicId, partition }, nodes, producer, paceMs))
      }
      return writers
    })
  )

export const statusOf = (contact: Contact, timeoutMs?: number): Promise<ClusterStatus> =>
  ask(contact, clusterStatus, timeoutMs)

/** Whether every node is up and every replica is in sync. */
const isHealthy = ({ nodes, partitions, moves }: ClusterStatus): boolean =>
  nodes.length === NODES &&
  nodes.every(({ alive }) => alive) &&
  (moves ?? []).length === 0 &&
  partitions.every(({ leader, replicas, inSync }) => leader > 0 && inSync.length === replicas.length)

const LOOK_MS = 150
/** Each look has a new client, whose login costs more than its requests. */
const SECURED_LOOK_MS = 500

const isBalanced = ({ partitions }: ClusterStatus): boolean =>
  partitions.every(({ leader, replicas }) => leader === replicas[0])

export const untilHealthy = (contact: Contact, deadlineMs: number): Promise<ClusterStatus> =>
  until(contact, deadlineMs, isHealthy)

/**
 * Waits until the cluster is healthy and every partition has its preferred leader. Requests the election instead of
 * waiting for the controller.
 */
export const balanced = async (contact: Contact, deadlineMs: number): Promise<ClusterStatus> => {
  await untilHealthy(contact, deadlineMs)
  await ask(contact, electPreferred)
  return until(contact, deadlineMs, (status) => isHealthy(status) && isBalanced(status))
}

const until = async (
  contact: Contact,
  deadlineMs: number,
  isReached: (status: ClusterStatus) => boolean
): Promise<ClusterStatus> => {
  const since = performance.now()
  for (;;) {
    const status = await statusOf(contact)
    if (isReached(status)) return status
    if (performance.now() - since > deadlineMs) {
      return giveUp(`the cluster is not healthy ${deadlineMs} ms after the last fault: ${describeStatus(status)}`)
    }
    await new Promise((next) => setTimeout(next, clusterOf(contact).login ? SECURED_LOOK_MS : LOOK_MS))
  }
}

export const describeStatus = ({ controller, nodes, partitions }: ClusterStatus): string => {
  const alive = nodes.map(({ node, alive: lives }) => (lives ? node : `(${node})`)).join(" ")
  const behind = partitions.filter(({ leader, inSync, replicas }) => leader < 0 || inSync.length < replicas.length)
  const lines = behind.map(
    ({ topic, partition, leader, inSync }) => `${topic}-${partition} led by ${leader}, in sync ${inSync.join(" ")}`
  )
  return `nodes ${alive}, controller ${controller}; ${lines.length === 0 ? "all in sync" : lines.slice(0, 20).join("; ")}`
}

/** Waits until the cluster is healthy, and returns the index of a partition's leader. */
export const leaderOf = async (nodes: Nodes, topic: string, partition: number, deadlineMs: number): Promise<number> => {
  const { partitions } = await untilHealthy(nodes.operator, deadlineMs)
  return partitions.find((one) => one.topic === topic && one.partition === partition)!.leader - 1
}

/** Returns each node's view of the cluster. */
export const viewsOf = ({ bootstraps, operator }: Nodes): Promise<ReadonlyArray<string>> =>
  Promise.all(
    bootstraps.map((bootstrap) =>
      statusOf({ ...operator, bootstrap }, 3_000).then(describeStatus, (error) => `no response (${error})`)
    )
  )
