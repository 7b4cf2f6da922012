/**
 * `doctor`: follows the steps that a client takes, and explains how to fix the ones that fail.
 *
 * It changes nothing unless `--write` is given, and then deletes the topic that it created.
 */

import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { parseBootstrap } from "@chronik-effect/client/connection/ClientOptions.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { readPartition } from "@chronik-effect/client/consume/Fetch.ts"
import { warningsOf } from "@chronik-effect/client/health/ArchiveHealth.ts"
import { type ClusterHealth, clusterHealth } from "@chronik-effect/client/health/ClusterHealth.ts"
import { fewReplicasWarning } from "@chronik-effect/client/health/FewReplicas.ts"
import { makeProducer } from "@chronik-effect/client/produce/Produce.ts"
import { IS_MIRRORED, mirrorPhase } from "@chronik-effect/core/config/MirrorSource.ts"
import { subjectOf } from "@chronik-effect/core/config/RetentionChange.ts"
import { sharedAddresses } from "@chronik-effect/core/metadata/SharedAddresses.ts"
import { DescribeLogDirsApi } from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { openFilesMax } from "@chronik-effect/platform/runtime/Host.ts"
import { EXIT_FAILED, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, stdout, warn } from "@chronik-effect/platform/terminal/Output.ts"
import { importSources } from "@chronik-effect/transfer/import/ImportState.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { bootstrapOf, withClient } from "../../connect/WithClient.ts"
import { lagText } from "../../render/archive.ts"
import { describeProblem, NO_CONTROLLER, withFewReplicas } from "../../render/problems.ts"

interface Finding {
  readonly level: "ok" | "warning" | "problem"
  readonly text: string
}

const ok = (text: string): Finding => ({ level: "ok", text })
const warning = (text: string): Finding => ({ level: "warning", text })
const problem = (text: string): Finding => ({ level: "problem", text })

const LOOPBACK = /^(127\.|localhost$|::1$)/
const CLOCK_MS_MAX = 5_000
const FILES_MIN = 4_096
const FREE_SHARE_MIN = 0.1

/** Checks that every advertised address is reachable. */
const brokers = (client: KafkaClient, bootstrapAddresses: ReadonlyArray<{ readonly host: string }>) =>
  Effect.gen(function* () {
    const metadata = yield* client.metadata([])
    const findings: Array<Finding> = []
    const reachable: Array<number> = []
    for (const { nodeId, host, port } of metadata.brokers) {
      const reached = yield* Effect.result(Effect.scoped(client.dedicated({ host, port })))
      if (reached._tag === "Success") reachable.push(nodeId)
      const outside = bootstrapAddresses.some((address) => !LOOPBACK.test(address.host)) && LOOPBACK.test(host)
      if (reached._tag === "Failure") {
        findings.push(
          problem(
            `Broker ${nodeId} advertises ${host}:${port}, which is unreachable from here ` +
              `(${reached.failure.message}) Either the broker is down, or it needs an --advertised-addr that its ` +
              "clients can reach."
          )
        )
      } else if (outside) {
        findings.push(
          warning(
            `Broker ${nodeId} advertises the loopback address ${host}:${port}, which clients on other hosts ` +
              "cannot reach. Start it with --advertised-addr."
          )
        )
      } else findings.push(ok(`Broker ${nodeId} responds at its advertised address ${host}:${port}.`))
    }
    for (const { address, nodes } of sharedAddresses(metadata.brokers)) {
      findings.push(
        problem(
          `Brokers ${nodes.join(", ")} all advertise ${address}, so requests reach the wrong broker. Start ` +
            "each with its own --advertised-addr."
        )
      )
    }
    return { findings, answering: reachable }
  })

/**
 * The kinds of problem that are reported only as warnings, because the cluster keeps serving. The `brokers` check
 * already reports an unreachable broker as a problem.
 */
const WARNING_KINDS: ReadonlySet<string> = new Set(["down", "unreachable", "voters-changing"])

/** The number of problems shown per node and kind. A node that has lost its files has one problem per partition. */
const PROBLEMS_SHOWN_MAX = 5

export const problemFindings = (problems: ClusterHealth["problems"]): ReadonlyArray<Finding> =>
  [...Map.groupBy(problems, ({ node, kind }) => `${node}/${kind}`).values()].flatMap((alike) => {
    const { node, kind } = alike[0]!
    const lines = alike.slice(0, PROBLEMS_SHOWN_MAX).map(describeProblem)
    const more = alike.length - lines.length
    if (more > 0) lines.push(`Node ${node}, ${kind}: ${more} more. "cluster status --json" lists all of them.`)
    return lines.map(WARNING_KINDS.has(kind) ? warning : problem)
  })

const health = ({ controller, problems, trouble }: ClusterHealth): ReadonlyArray<Finding> => [
  ...(controller < 0 ? [problem(NO_CONTROLLER)] : []),
  ...problemFindings(problems),
  ...Array.from(
    Map.groupBy(trouble, ({ topic }) => topic),
    ([topic, partitions]) => {
      const leaderless = partitions.filter(({ leader }) => leader < 0).length
      const rejecting = partitions.filter(({ rejectsWrites }) => rejectsWrites).length
      if (leaderless > 0)
        return problem(
          `Topic ${topic} has ${plural(leaderless, "partition")} without a leader, because brokers are down.`
        )
      if (rejecting > 0)
        return problem(
          `Topic ${topic} has ${plural(rejecting, "partition")} rejecting writes. "cluster status" has the details.`
        )
      return warning(
        `Topic ${topic} has ${plural(partitions.length, "partition")} with replicas that are lagging or down.`
      )
    }
  )
]

export const replicaFindings = (cluster: ClusterHealth): ReadonlyArray<Finding> =>
  Array.from(
    Map.groupBy(withFewReplicas(cluster), ({ replicas }) => replicas.length),
    ([count, partitions]) =>
      warning(
        fewReplicasWarning([...new Set(partitions.map(({ topic }) => topic))].sort(), count, cluster.nodes.length)
      )
  )

const archiveFindings = ({ archive }: ClusterHealth): ReadonlyArray<Finding> => {
  const { status = null, problems = [] } = archive ?? {}
  const level = problems.length > 0 || status?.lagMs === null ? warning : ok
  return [
    ...(status === null ? [] : [level(lagText(status))]),
    ...problems.map(problem),
    ...warningsOf(status).map(warning)
  ]
}

const unfinishedRestore = (topic: string): Finding =>
  problem(
    `The restore of topic ${topic} is unfinished, so clients cannot use it. If "restore" is not running, run it ` +
      "again, or delete the topic."
  )

const importFindings = (sources: ReadonlyMap<string, string>): ReadonlyArray<Finding> =>
  [...Map.groupBy(sources.keys(), (topic) => mirrorPhase(sources.get(topic)))].flatMap(([phase, topics]) => {
    if (phase === undefined) return topics.map(unfinishedRestore)
    return phase === "mirror"
      ? ok(`${subjectOf(topics)} ${IS_MIRRORED} It follows its source only while "mirror" runs.`)
      : problem(`${subjectOf(topics)} has an unfinished cutover. If "mirror cutover" is not running, run it again.`)
  })

const gigabytes = (bytes: number): string => `${(bytes / 1024 ** 3).toFixed(1)} GiB`

const disks = (client: KafkaClient, nodes: ReadonlyArray<number>): Effect.Effect<ReadonlyArray<Finding>, ClientError> =>
  Effect.map(
    Effect.forEach(nodes, (node) =>
      client.atBroker(node, (connection) => connection.request(DescribeLogDirsApi, { topics: null }))
    ),
    (responses) =>
      responses.flatMap(({ results }, i) =>
        results.flatMap(({ logDir, totalBytes, usableBytes }) => {
          // Kafka brokers before 3.3 do not report disk sizes.
          if (!(totalBytes > 0)) return []
          const free = `${gigabytes(usableBytes)} of ${gigabytes(totalBytes)} are free for ${logDir} on node ${nodes[i]}`
          return usableBytes / totalBytes < FREE_SHARE_MIN
            ? [
                warning(
                  `${free}. A broker with a full disk rejects writes. Lower retention.ms of large topics, or add ` +
                    "disk space."
                )
              ]
            : [ok(`${free}.`)]
        })
      )
  )

/** Checks this host's open file limit, which also applies to a broker that runs here. */
const limits = (): ReadonlyArray<Finding> => {
  const files = openFilesMax() ?? Number.POSITIVE_INFINITY
  return files < FILES_MIN
    ? [
        warning(
          `The open file limit on this host is ${files}, and a broker needs one file per connection and ` +
            "segment. Raise the limit (ulimit -n)."
        )
      ]
    : []
}

/** Writes a record, reads it back, and checks the broker's clock. */
const roundTrip = (client: KafkaClient): Effect.Effect<ReadonlyArray<Finding>, ClientError> =>
  Effect.gen(function* () {
    const name = `chronik-doctor-${Date.now().toString(36)}`
    const configs = new Map([["message.timestamp.type", "LogAppendTime"]])
    yield* Admin.createTopic(client, { name, partitions: 1, configs })
    const visit = Effect.gen(function* () {
      const producer = yield* makeProducer(client)
      const before = Date.now()
      const { baseOffset, logAppendTimeMs } = yield* producer.send(name, 0, [{ value: new Uint8Array([1]) }])
      const took = Date.now() - before
      const read = yield* readPartition(client, name, 0, baseOffset, baseOffset + 1)
      if (read.length !== 1) return [problem("A record was acknowledged but cannot be read.")]
      const skew = Math.round(logAppendTimeMs - before - took / 2)
      const written = ok(`A record was written in ${took} ms and read back.`)
      return Math.abs(skew) < CLOCK_MS_MAX
        ? [written]
        : [
            written,
            warning(
              `The broker's clock is ${Math.abs(skew)} ms ${skew > 0 ? "ahead of" : "behind"} this host's ` +
                "clock, which affects retention and timestamp lookups. Synchronize both with NTP."
            )
          ]
    })
    return yield* Effect.ensuring(
      visit,
      Effect.catch(Admin.deleteTopic(client, name), ({ message }) =>
        Effect.sync(() => warn(`The temporary topic ${name} may still exist. ${message}`))
      )
    )
  })

export async function doctor(parsed: Parsed): Promise<number> {
  const [address] = parsed.arguments
  const flags = address === undefined ? parsed.flags : new Map([...parsed.flags, ["bootstrap-server", [address]]])
  const bootstrap = bootstrapOf({ ...parsed, flags })
  const bootstrapAddresses = parseBootstrap(bootstrap)
  if (bootstrapAddresses === undefined) throw usage(`The address must be HOST:PORT, but is "${bootstrap}".`)
  const findings = await withClient({ ...parsed, flags }, (client) =>
    Effect.gen(function* () {
      yield* client.atAny(() => client.metadata([]))
      const { findings, answering: reachable } = yield* brokers(client, bootstrapAddresses)
      const cluster = yield* clusterHealth(client)
      return [
        ok(`A broker responds at ${bootstrap}.`),
        ...findings,
        ...health(cluster),
        ...(cluster.warnings ?? []).map(warning),
        ...replicaFindings(cluster),
        ...archiveFindings(cluster),
        ...importFindings(yield* importSources(client, yield* Admin.listTopics(client))),
        ...(yield* disks(client, reachable)),
        ...(bootstrapAddresses.some(({ host }) => LOOPBACK.test(host)) ? limits() : []),
        ...(isSet(parsed, "write") ? yield* roundTrip(client) : [])
      ]
    })
  )
  if (isSet(parsed, "json")) print(JSON.stringify(findings))
  else {
    const { paint } = stdout
    const colours = { ok: "green", warning: "yellow", problem: "red" } as const
    for (const { level, text } of findings) print(`${paint(colours[level], level.padEnd(7))}  ${text}`)
  }
  return findings.some(({ level }) => level === "problem") ? EXIT_FAILED : 0
}
