/**
 * `doctor`: follows the steps that a client takes, and explains how to fix the ones that fail.
 *
 * It changes nothing unless `--write` is given, and then deletes the topic that it created.
 */

import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import { ifAllowed } from "@chronik-effect/client/admin/Permitted.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import { ClientError, lacksOf } from "@chronik-effect/client/connection/ClientError.ts"
import { parseBootstrap } from "@chronik-effect/client/connection/ClientOptions.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { wasDropped } from "@chronik-effect/client/connection/PortMismatch.ts"
import { type ClusterHealth, clusterHealth } from "@chronik-effect/client/health/ClusterHealth.ts"
import { groupHealth } from "@chronik-effect/client/health/GroupHealth.ts"
import { checkExposure } from "@chronik-effect/client/jobs/ExposureCheck.ts"
import { readPage } from "@chronik-effect/client/jobs/Pages.ts"
import { BatchingProducer } from "@chronik-effect/client/produce/BatchingProducer.ts"
import { withCauses } from "@chronik-effect/core/conditions/Causes.ts"
import { importReasons } from "@chronik-effect/core/conditions/ClusterConditions.ts"
import { type Condition, conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import { isLow } from "@chronik-effect/core/conditions/SettingConditions.ts"
import { mirrorPhase } from "@chronik-effect/core/config/MirrorSource.ts"
import { FOLLOWER_LAG_MS_MAX } from "@chronik-effect/core/node/HealthReport.ts"
import { DescribeLogDirsApi } from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import { grantText, lackOf, onTopic } from "@chronik-effect/core/security/Denial.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { openFilesMax } from "@chronik-effect/platform/runtime/Host.ts"
import { CliFailure, EXIT_FAILED, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, stdout, warn } from "@chronik-effect/platform/terminal/Output.ts"
import { importMarks } from "@chronik-effect/transfer/import/ImportState.ts"
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { bootstrapOf, withClient } from "../../connect/WithClient.ts"
import { lagText } from "../../render/archive.ts"
import { dryRunEnding } from "../../render/dryRun.ts"
import { renderCodes, renderDiagnosis } from "../../render/problems.ts"
import { type Check, checked, conditionFindings, type Finding, levelOf } from "./Findings.ts"
import { conditionsIfFull } from "./FullNode.ts"

const LOOPBACK = /^(127\.|localhost$|::1$)/
const CLOCK_MS_MAX = 5_000
const FILES_MIN = 4_096
const GROUPS_SHOWN_MAX = 5
const TOPIC_PREFIX = "chronik-doctor-"

type Address = { readonly host: string }

interface Broker {
  readonly nodeId: number
  readonly host: string
  readonly port: number
}

const isClosed = (error: unknown): boolean => error instanceof ClientError && wasDropped(error)

const unreachable = (at: { readonly node: number; readonly address: string }, error: ClientError): Finding =>
  checked("problem", {
    _tag: "address-unreachable",
    ...at,
    cause: error.message,
    ...(isClosed(error) && { isClosed: true })
  })

/** Checks that every advertised address is reachable. */
const brokers = (client: KafkaClient, bootstrapAddresses: ReadonlyArray<Address>) =>
  Effect.gen(function* () {
    const metadata = yield* client.metadata([])
    const findings: Array<Finding> = []
    const reachable: Array<Broker> = []
    // Each silent address takes a whole timeout.
    const attempts = yield* Effect.forEach(
      metadata.brokers,
      (broker) => Effect.result(Effect.scoped(client.dedicated(broker))),
      { concurrency: "unbounded" }
    )
    for (const [index, { nodeId, host, port }] of metadata.brokers.entries()) {
      const reached = attempts[index]!
      if (reached._tag === "Success") reachable.push({ nodeId, host, port })
      const outside = bootstrapAddresses.some((address) => !LOOPBACK.test(address.host)) && LOOPBACK.test(host)
      const advertised = { node: nodeId, address: `${host}:${port}` }
      if (reached._tag === "Failure") findings.push(unreachable(advertised, reached.failure))
      else if (outside) findings.push(checked("warning", { _tag: "address-is-loopback", ...advertised }))
      else findings.push(checked("ok", { _tag: "address-responds", ...advertised }))
    }
    return { findings, answering: reachable }
  })

/** A partition that changes its leader or its replicas has these conditions for a moment. */
const MAY_PASS: ReadonlySet<string> = new Set([
  "leaderless",
  "rejecting-writes",
  "under-replicated",
  "group-lag-unknown"
])

/** Looks a second time if no failure explains the trouble of a partition. */
const lasting = <A extends Pick<ClusterHealth, "conditions">>(
  check: Effect.Effect<A, ClientError>
): Effect.Effect<A, ClientError> =>
  Effect.flatMap(check, (first) =>
    first.conditions.some(({ code, causedBy }) => MAY_PASS.has(code) && causedBy === undefined)
      ? Effect.delay(check, FOLLOWER_LAG_MS_MAX)
      : Effect.succeed(first)
  )

const archiveLag = ({ archive }: ClusterHealth): ReadonlyArray<Finding> => {
  if (!archive?.status) return []
  const { status, problems } = archive
  const level = problems.length > 0 || status.lagMs === null ? "warning" : "ok"
  return [{ level, text: lagText(status), reason: { _tag: "archive-status", lagMs: status.lagMs } }]
}

/** What a check has found: the results of its own attempts, and lasting conditions. */
type Found = ReadonlyArray<Finding | Condition>

const imports = Effect.fnUntraced(function* (client: KafkaClient): Effect.fn.Return<Found, ClientError> {
  const { sources, open } = yield* importMarks(client, yield* Admin.listTopics(client))
  const topics = [...sources.keys()].filter((topic) => mirrorPhase(sources.get(topic)) === "mirror")
  return [
    ...(topics.length === 0 ? [] : [checked("ok", { _tag: "mirrored", topics })]),
    ...importReasons({ sources, open }).map((reason) => conditionOf(reason))
  ]
})

/** Connects to the address, because a node that has lost its controller since then no longer lists itself. */
const disks = (
  client: KafkaClient,
  { nodeId: node, host, port }: Broker,
  conditions: ReadonlyArray<Condition>
): Effect.Effect<Found> =>
  Effect.flatMap(client.dedicated({ host, port }), (to) =>
    ifAllowed(askingFirst(to.request(DescribeLogDirsApi, { topics: null })), { results: [] })
  ).pipe(
    Effect.scoped,
    Effect.match({
      onFailure: (error) => [unreachable({ node, address: `${host}:${port}` }, error)],
      onSuccess: ({ results }) =>
        results.flatMap(({ logDir, totalBytes, usableBytes }): Found => {
          // Kafka brokers before 3.3 do not report disk sizes.
          if (!(totalBytes > 0)) return []
          const space = { node, freeBytes: usableBytes, totalBytes, directory: logDir }
          const reported = conditions.find((one) => one.code === "low-disk-space" && one.node === node)?.reason
          const expiringBytes = Number(reported?.expiringBytes) || undefined
          return isLow(space)
            ? [conditionOf({ _tag: "low-disk-space", ...space, expiringBytes }, node)]
            : [checked("ok", { _tag: "disk-space", ...space })]
        })
    })
  )

/** Checks this host's open file limit, which also applies to a broker that runs here. */
const limits = (): ReadonlyArray<Finding> => {
  const files = openFilesMax() ?? Number.POSITIVE_INFINITY
  return files < FILES_MIN ? [checked("warning", { _tag: "low-open-file-limit", files })] : []
}

/** Writes a record, reads it back, and checks the broker's clock. A dry run only validates the topic's creation. */
const roundTrip = (client: KafkaClient, isDryRun: boolean): Effect.Effect<ReadonlyArray<Finding>, ClientError> =>
  Effect.gen(function* () {
    const name = `${TOPIC_PREFIX}${Date.now().toString(36)}`
    const configs = new Map([["message.timestamp.type", "LogAppendTime"]])
    yield* Admin.createTopic(client, { name, partitions: 1, configs }, isDryRun)
    if (isDryRun) return []
    const visit = Effect.gen(function* () {
      const producer = new BatchingProducer(client, client.scope, { idempotent: false })
      const before = Date.now()
      const { offset, appendTimeMs } = yield* producer.send(name, { value: new Uint8Array([1]) }, { create: false })
      const took = Date.now() - before
      const read = yield* readPage(client, { topic: name, partition: 0, from: offset, end: offset + 1 })
      if (read.records.length !== 1) return [checked("problem", { _tag: "record-unreadable" })]
      const brokerAheadMs = Math.round(appendTimeMs - before - took / 2)
      const written = checked("ok", { _tag: "record-read-back", writeMs: took })
      return Math.abs(brokerAheadMs) < CLOCK_MS_MAX
        ? [written]
        : [written, checked("warning", { _tag: "clock-differs-from-broker", brokerAheadMs })]
    })
    return yield* Effect.ensuring(
      visit,
      Effect.catch(Admin.deleteTopic(client, name), ({ message }) =>
        Effect.sync(() => warn(`The temporary topic ${name} may still exist. ${message}`))
      )
    )
  })

/** An ACL for the topic that a denial names would not help, because the next run has another one. */
function withPrefixGrant({ principal }: KafkaClient, error: ClientError): ClientError {
  if (!lacksOf(error).some(({ resource }) => resource.startsWith(TOPIC_PREFIX))) return error
  const lacks = (["CREATE", "WRITE", "READ", "DELETE"] as const).map((name) => lackOf(onTopic(name, TOPIC_PREFIX)))
  const needed = `The test needs four permissions on the topics whose names start with "${TOPIC_PREFIX}".`
  return error.with({ message: `${error.statement} ${needed} ${grantText(principal, lacks, "prefixed")}` })
}

/** Runs every check. One that fails becomes a finding, and hides no other. */
const examine = Effect.fnUntraced(function* (client: KafkaClient, addresses: ReadonlyArray<Address>, parsed: Parsed) {
  const failures: Array<Finding> = []
  const attempt = <A>(check: Check, run: Effect.Effect<A, ClientError>): Effect.Effect<A | undefined> =>
    run.pipe(
      // A node may send a report that this release cannot parse.
      Effect.catchDefect((defect) => Effect.fail({ message: Cause.pretty(Cause.die(defect)) })),
      Effect.catch(({ message: cause }) =>
        Effect.sync(() => void failures.push(checked("problem", { _tag: "check-failed", check, cause })))
      )
    )
  const [advertised, cluster, imported = [], groups, exposed] = yield* Effect.all(
    [
      attempt("addresses", brokers(client, addresses)),
      attempt("health", lasting(clusterHealth(client))),
      attempt("imports", imports(client)),
      attempt("groups", lasting(groupHealth(client))),
      checkExposure(client)
    ],
    { concurrency: "unbounded" }
  )
  const reported = cluster?.conditions ?? []
  const space = yield* Effect.forEach(advertised?.answering ?? [], (broker) => disks(client, broker, reported))
  const write = Effect.mapError(roundTrip(client, isSet(parsed, "dry-run")), (error) => withPrefixGrant(client, error))
  const written = isSet(parsed, "write") ? yield* attempt("write", write) : []
  // Kafka's own requests also cover every log directory of Apache Kafka.
  const direct = [...imported, ...space.flat()]
  const foundDirectly = new Set(direct.filter(isCondition).map(placeOf))
  return [
    ...(advertised?.findings ?? []),
    ...(cluster === undefined ? [] : archiveLag(cluster)),
    ...reported.filter((condition) => !foundDirectly.has(placeOf(condition))),
    ...direct,
    ...(groups?.conditions ?? []),
    ...(groups?.notes.map(
      ({ reason, message: text, isExpected }): Finding => ({ level: isExpected ? "ok" : "note", text, reason })
    ) ?? []),
    ...exposed.map(({ reason, message: text }): Finding => ({ level: "warning", text, reason })),
    ...(addresses.some(({ host }) => LOOPBACK.test(host)) ? limits() : []),
    ...(written ?? []),
    ...failures
  ]
})

const isCondition = (found: Finding | Condition): found is Condition => "message" in found
const placeOf = ({ code, node, reason }: Condition): string => `${code}/${node}/${reason.topic}`

const COLORS = { ok: "green", note: "dim", warning: "yellow", problem: "red" } as const

const labeled = (level: Finding["level"] | undefined, text: string): string =>
  `${level === undefined ? " ".repeat(7) : stdout.paint(COLORS[level], level.padEnd(7))}  ${text}`

/** Examines the cluster as a client, and turns to the admin port if a node closes the connection. */
async function examineOrAsk(parsed: Parsed, bootstrap: string, addresses: ReadonlyArray<Address>): Promise<Found> {
  const isLocal = addresses.some(({ host }) => LOOPBACK.test(host))
  let found: Found
  try {
    found = await withClient(parsed, (client) =>
      Effect.andThen(
        client.retry(() => client.metadata([])),
        examine(client, addresses, parsed)
      )
    )
  } catch (error) {
    const reported = error instanceof CliFailure && isClosed(error.cause) ? await conditionsIfFull(parsed, isLocal) : []
    if (reported.length === 0) throw error
    return [checked("problem", { _tag: "bootstrap-closes", bootstrap }), ...reported]
  }
  const reported = found.some(({ reason }) => reason.isClosed) ? await conditionsIfFull(parsed, isLocal) : []
  const known = new Set(found.filter(isCondition).map(placeOf))
  return [
    checked("ok", { _tag: "bootstrap-responds", bootstrap }),
    ...found,
    ...reported.filter((one) => !known.has(placeOf(one)))
  ]
}

/** Shows the first findings of each level, and counts the rest. */
const groupLines = (findings: ReadonlyArray<Finding>): ReadonlyArray<string> =>
  [...Map.groupBy(findings, ({ level }) => level)].flatMap(([level, alike]) => {
    const texts = alike.slice(0, GROUPS_SHOWN_MAX).map(({ text }) => text)
    const more = alike.length - texts.length
    if (more > 0) texts.push(`${plural(more, "more case")} like this, which --json lists.`)
    return texts.map((text) => labeled(level, text))
  })

export async function doctor(parsed: Parsed): Promise<number> {
  const [address] = parsed.arguments
  const asked =
    address === undefined ? parsed : { ...parsed, flags: new Map([...parsed.flags, ["bootstrap-server", [address]]]) }
  const bootstrap = bootstrapOf(asked)
  const addresses = parseBootstrap(bootstrap)
  if (addresses === undefined) throw usage(`The address must be HOST:PORT, but is "${bootstrap}".`)
  const found = await examineOrAsk(asked, bootstrap, addresses)
  const own = found.flatMap((one) => (isCondition(one) ? [] : one))
  const conditions = withCauses(found.filter(isCondition))
  const findings = [...own, ...conditionFindings(conditions)]
  if (isSet(parsed, "json")) print(JSON.stringify(findings))
  else {
    // A check often fails because of a condition, which therefore comes first.
    const {
      passed = [],
      groups = [],
      failed = []
    } = Object.groupBy(own, ({ reason }) =>
      reason._tag === "check-failed" ? "failed" : "group" in reason && "state" in reason ? "groups" : "passed"
    )
    print([
      ...passed.map(({ level, text }) => labeled(level, text)),
      ...groupLines(groups),
      ...renderDiagnosis(conditions, (severity, text) => labeled(severity ? levelOf(severity) : undefined, text)),
      ...failed.map(({ level, text }) => labeled(level, text)),
      ...renderCodes(conditions.map(({ code }) => code))
    ])
    if (isSet(parsed, "write") && isSet(parsed, "dry-run"))
      print(["A record will be written to a temporary topic, and read back.", dryRunEnding(1)])
  }
  return findings.some(({ level }) => level === "problem") ? EXIT_FAILED : 0
}
