/** Finds an admin port from a Kafka address. No credentials go to a port before it has said which node it is. */

import { lookup } from "node:dns/promises"
import { networkInterfaces } from "node:os"
import type { NodeClients } from "@chronik-effect/admin/NodeClient.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { parseBootstrap } from "@chronik-effect/client/connection/ClientOptions.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ifOffered } from "@chronik-effect/client/connection/Refusal.ts"
import { DescribeClusterApi } from "@chronik-effect/core/protocol/messages/60_DescribeCluster.ts"
import { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../args/Command.ts"
import { type NamedPort, type Protection, type Routes, routesOf } from "./AdminRoutes.ts"
import { withFlagAdvice } from "./FlagAdvice.ts"
import { isLoopbackHost } from "./RegistrySettings.ts"
import { bootstrapOf, clientOptionsOf, runUntilSignal } from "./WithClient.ts"

/** After this time without a response, the next address is tried too. */
const STAGGER_MS = 1_500
const PROBE_MS_MAX = 10_000

export interface Cluster {
  readonly clusterId: string
  /** The node that has responded comes first. */
  readonly ports: ReadonlyArray<NamedPort>
}

export interface Search {
  readonly timeoutMs: number
  /** Whether only the node at the given address will do. */
  readonly isOneNode: boolean
}

/** Returns undefined if the broker does not name admin ports. */
const askAt = (connection: Connection): Effect.Effect<Cluster | undefined, ClientError> =>
  Effect.map(ifOffered(connection.request(DescribeClusterApi, { includeAdminPorts: true })), (response) =>
    response === undefined || response.adminPorts.length === 0
      ? undefined
      : {
          clusterId: response.clusterId,
          ports: response.adminPorts.map(({ nodeId, kafkaHost, host, port }) => ({
            node: nodeId,
            kafkaHost,
            admin: port < 0 ? undefined : { host, port }
          }))
        }
  )

const ask = Effect.fnUntraced(function* (kafka: KafkaClient, isOneNode: boolean) {
  const first = yield* kafka.at({ _tag: "Any" }, askAt)
  if (isOneNode) return first && { ...first, ports: first.ports.slice(0, 1) }
  // During an upgrade, another node may know the field.
  return first ?? (yield* kafka.atResponding(askAt)).results.find((found) => found !== undefined)
})

const explain = (error: ClientError, bootstrap: string): string => {
  if (error.reason._tag === "http-port") return `${withFlagAdvice(error)} Pass an admin port with --admin.`
  const cause = error.kind === "connect" ? `${error.message} Is a broker running there?` : withFlagAdvice(error)
  return `Cannot ask ${bootstrap} for its admin port. ${cause} You can also pass the admin port with --admin.`
}

export async function describeCluster(parsed: Parsed, { timeoutMs, isOneNode }: Search): Promise<Cluster> {
  const bootstrap = bootstrapOf(parsed)
  const { onWaiting: _, ...usual } = await clientOptionsOf(parsed, bootstrap, "", timeoutMs)
  const options = { ...usual, waitForBroker: false, leaveOutAfterMs: STAGGER_MS }
  const cluster = await runUntilSignal(
    Effect.flatMap(makeKafkaClient(options), (kafka) => ask(kafka, isOneNode)),
    (error) => explain(error, bootstrap)
  )
  if (cluster !== undefined) return cluster
  throw new CliFailure(
    `The broker at ${bootstrap} does not name an admin port. If it runs chronik-effect 0.2.0, pass its admin port with --admin. Other brokers, such as Apache Kafka, do not support this command.`
  )
}

async function localHostsOf(hosts: ReadonlyArray<string>): Promise<ReadonlySet<string>> {
  const own = Object.values(networkInterfaces()).flatMap((list = []) => list.map(({ address }) => address))
  const isOwn = (address: string): boolean => isLoopbackHost(address) || own.includes(address)
  const check = (host: string): Promise<ReadonlyArray<string>> =>
    lookup(host, { all: true }).then(
      (found) => (found.every(({ address }) => isOwn(address)) ? [host] : []),
      // A name that does not resolve is not this host. Its probe reports the error.
      () => []
    )
  return new Set((await Promise.all([...new Set(hosts)].map(check))).flat())
}

export type Secrets = Pick<Protection, "usesTls" | "secret">

async function allRoutes(parsed: Parsed, { ports }: Cluster, secrets: Secrets): Promise<ReadonlyArray<Routes>> {
  const local = await localHostsOf(ports.flatMap(({ kafkaHost, admin }) => [kafkaHost, admin?.host ?? kafkaHost]))
  const protection: Protection = {
    ...secrets,
    // A variable or a file names a cluster for all commands, and the key may be meant for another node.
    namedHosts: (parseBootstrap(parsed.flags.get("bootstrap-server")?.[0] ?? "") ?? []).map(({ host }) => host),
    isLocal: (host) => isLoopbackHost(host) || local.has(host)
  }
  return ports.map((port) => routesOf(port, protection))
}

/** Returns the URL of the first admin port that responds as a node of the cluster. */
export async function findAdminPort(
  parsed: Parsed,
  cluster: Cluster,
  { identify }: NodeClients,
  secrets: Secrets
): Promise<string> {
  const routes = await allRoutes(parsed, cluster, secrets)
  const problems = new Map(routes.map((one) => [one.node, "obstacle" in one ? [one.obstacle] : []]))
  const done = new AbortController()
  const probe = async (node: number, url: string): Promise<string> => {
    const signal = AbortSignal.any([done.signal, AbortSignal.timeout(PROBE_MS_MAX)])
    const found = await identify(url, cluster.clusterId, signal)
    // A node of 0.2.0 does not say which it is. The first node has named the ports, so it is newer.
    if (found === node || (found === undefined && node !== routes[0]?.node)) return url
    const problem = typeof found === "string" ? found : "it belongs to another node, or the node is not ready"
    problems.get(node)?.push(`Cannot use ${url}: ${problem}.`)
    throw new Error(problem)
  }
  const probes: Array<Promise<string>> = []
  try {
    for (const one of routes) {
      for (const url of "urls" in one ? one.urls : []) {
        probes.push(probe(one.node, url))
        const staggered = new Promise<undefined>((resolve) => setTimeout(() => resolve(undefined), STAGGER_MS).unref())
        const found = await Promise.race([Promise.any(probes), staggered]).catch(() => undefined)
        if (found !== undefined) return found
      }
    }
    return await Promise.any(probes)
  } catch (error) {
    if (!(error instanceof AggregateError)) throw error
    throw new CliFailure([
      "Found no admin port that this command can use. If you know one, pass it with --admin.",
      ...[...problems].map(([node, texts]) => `Node ${node}: ${texts.join(" ")}`)
    ])
  } finally {
    done.abort()
  }
}
