/**
 * All virtual clients of a run: producers, consumers, metadata clients and the administrator, as many and as busy as
 * the options say. Each has its own random stream. `stop` prevents new operations, and those in progress run to
 * completion, so that each client's last outcome is known.
 */
import type { ClusterView } from "../check/Checker.ts"
import { Administrator } from "./Administrator.ts"
import type { ClientPort } from "./ClientPort.ts"
import { type ClientWorld, Connection, type WorkloadOptions } from "./Connection.ts"
import { MetadataClient } from "./MetadataClient.ts"
import { Producer } from "./Producer.ts"
import { Reader } from "./Reader.ts"

export interface Workload {
  readonly stop: () => void
  /** Returns the number of unfinished operations, which reaches 0 a bounded time after `stop`. */
  readonly pending: () => number
}

/** Client numbers begin above those of nodes. */
const FIRST_CLIENT = 1_000

/** Returns the names of the topics that the administrator creates and maintains. */
export const dataTopics = ({ topics }: Pick<WorkloadOptions, "topics">): ReadonlyArray<string> =>
  Array.from({ length: topics }, (_, i) => `t${i}`)

export const startWorkload = (
  world: ClientWorld,
  options: WorkloadOptions,
  port: ClientPort,
  view: ClusterView
): Workload => {
  const connections: Array<Connection> = []
  const connect = () => {
    const connection = new Connection(world, port, options, FIRST_CLIENT + connections.length)
    connections.push(connection)
    return connection
  }
  const names = dataTopics(options)
  const clients: ReadonlyArray<{ readonly pending: number }> = [
    new Administrator(connect(), names, view),
    ...Array.from({ length: options.producers }, () => new Producer(connect())),
    ...Array.from({ length: options.metadataClients }, () => new MetadataClient(connect(), names))
  ]
  for (let i = 0; i < options.consumers; i++) new Reader(connect())
  return {
    stop: () => {
      for (const connection of connections) connection.stopped = true
    },
    pending: () => clients.reduce((sum, client) => sum + client.pending, 0)
  }
}
