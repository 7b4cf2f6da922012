/** The processes that copy: `mirror` and MirrorMaker 2. */
import type { ChildProcess } from "node:child_process"
import { readFileSync, writeFileSync } from "node:fs"
import { delimiter, join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Progress } from "@chronik-effect/transfer/mirror/state/Mirror.ts"
import { Effect } from "effect"
import { KAFKA_VERSION, kafkaJars } from "../../kafka/Jars.ts"
import { hasExited, spawnLogged } from "../../support/Children.ts"
import { asProperties, type Candidate } from "../Candidates.ts"
import { PATHS } from "../Host.ts"

export interface Route {
  readonly source: Candidate
  readonly target: Candidate
  readonly folder: string
}

export interface Running {
  readonly child: ChildProcess
  readonly log: string
}

const WAIT_MS_MAX = 600_000

export const addressOf = ({ port }: Candidate): string => `127.0.0.1:${port}`

export const withClient = <A, E>(broker: Candidate, use: (client: KafkaClient) => Effect.Effect<A, E>): Promise<A> =>
  Effect.runPromise(
    Effect.scoped(Effect.flatMap(makeKafkaClient({ bootstrap: addressOf(broker), timeoutMs: WAIT_MS_MAX }), use))
  )

export async function waitFor({ child, log }: Running, holds: () => boolean | Promise<boolean>): Promise<void> {
  for (const endMs = performance.now() + WAIT_MS_MAX; !(await holds()); await pause(50)) {
    if (hasExited(child) || performance.now() > endMs)
      throw new Error(`The copy did not finish. Its log ends with:\n${readFileSync(log, "utf8").slice(-2_000)}`)
  }
}

/** Starts the bundle's `mirror`, or `mirror cutover`. */
export function startMirror({ source, target, folder }: Route, ...args: ReadonlyArray<string>): Running {
  const log = join(folder, args[0] === "cutover" ? "cutover.log" : "mirror.log")
  const command = [PATHS.bundle, "mirror", ...args, "--from", addressOf(source), "-b", addressOf(target), "--json"]
  const env = { ...process.env, NODE_COMPILE_CACHE: join(folder, "..", "compile-cache") }
  return { child: spawnLogged(process.execPath, command, log, { env }), log }
}

/** Waits for a report from after this call, because an earlier one may not know the latest records. */
export function untilVerified(mirror: Running): Promise<void> {
  const reports = (): ReadonlyArray<string> => readFileSync(mirror.log, "utf8").match(/^{"type":"progress".*\n/gm) ?? []
  const earlier = reports().length
  return waitFor(mirror, () => {
    const line = reports().slice(earlier).at(-1)
    if (line === undefined) return false
    const { copiedBytes, unavailable, lag, unverified } = JSON.parse(line) as Progress
    return copiedBytes > 0 && unavailable + lag + unverified === 0
  })
}

/** Starts MirrorMaker 2 with the JVM options of its script, and tuned for throughput. It keeps the source's codec. */
export async function startMirrorMaker(route: Route, topic: string, codec: string): Promise<Running> {
  const internal = ["config.storage", "offset.storage", "status.storage", "checkpoints.topic", "offset-syncs.topic"]
  const settings = {
    clusters: "source,target",
    "source.bootstrap.servers": addressOf(route.source),
    "target.bootstrap.servers": addressOf(route.target),
    "source->target.enabled": "true",
    topics: topic,
    "tasks.max": "2",
    "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
    "replication.factor": "1",
    ...Object.fromEntries(internal.map((name) => [`${name}.replication.factor`, "1"])),
    "heartbeats.topic.replication.factor": "1",
    "plugin.discovery": "service_load",
    "emit.heartbeats.enabled": "false",
    "offset-syncs.topic.location": "target",
    // With the default of 100, it would write a record for every 100 that it copies.
    "offset.lag.max": "10000",
    "source.consumer.isolation.level": "read_committed",
    "source.consumer.max.poll.records": "5000",
    "source.consumer.receive.buffer.bytes": "-1",
    "target.producer.send.buffer.bytes": "-1",
    "target.producer.batch.size": "262144",
    "target.producer.linger.ms": "50",
    "target.producer.enable.idempotence": "true",
    "target.producer.max.in.flight.requests.per.connection": "5",
    "target.producer.compression.type": codec
  }
  const [file, log] = [join(route.folder, "mm2.properties"), join(route.folder, "mm2.log")]
  writeFileSync(file, asProperties(settings).join("\n"))
  const own = ["connect-mirror", "connect-runtime"].map((name) => `org.apache.kafka:${name}:${KAFKA_VERSION}`)
  const artifacts = [...own, "org.slf4j:slf4j-simple:1.7.36"]
  const jars = await kafkaJars({ version: KAFKA_VERSION, artifacts, transitive: true })
  const jvm = ["-Xms256m", "-Xmx2g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35"]
  const main = ["-cp", jars.join(delimiter), "org.apache.kafka.connect.mirror.MirrorMaker", file]
  return { child: spawnLogged("java", [...jvm, ...main], log), log }
}
