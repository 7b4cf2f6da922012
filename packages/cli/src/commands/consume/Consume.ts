/**
 * `consume`: prints a topic's records to stdout, up to the current end or continuously. It reads on its own, or as a
 * member of a consumer group that assigns partitions and stores offsets. `ConsumeShare.ts` reads in a share group.
 */

import { randomUUID } from "node:crypto"
import { fstatSync } from "node:fs"
import { groupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { unfinishedRestore } from "@chronik-effect/client/admin/LogBounds.ts"
import { END, readOffsets } from "@chronik-effect/client/admin/LogOffsets.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { StartAt } from "@chronik-effect/client/consume/FirstOffsets.ts"
import { GroupMember } from "@chronik-effect/client/consume/GroupMember.ts"
import { watchOpenTransactions } from "@chronik-effect/client/consume/OpenTransactions.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { command, nameOr } from "@chronik-effect/core/text/Command.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { readChoice, readInt } from "@chronik-effect/platform/input/Values.ts"
import { CliFailure, EXIT_FAILED, EXIT_LOSSES, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { stderr, warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet, warnIfOverridden } from "../../args/Flags.ts"
import type { RegistrySettings } from "../../connect/RegistrySettings.ts"
import { timeoutOf, withClient } from "../../connect/WithClient.ts"
import { templateOf } from "../../records/RecordFormat.ts"
import type { OutputFormat } from "../../records/RecordOutput.ts"
import { dryRunEnding } from "../../render/dryRun.ts"
import { HiddenRecords, READ_UNCOMMITTED_ADVICE, warnOfHidden } from "./ConsumeHidden.ts"
import { ConsumeOutput } from "./ConsumeOutput.ts"
import { type Committed, ConsumeRun } from "./ConsumeRun.ts"
import { resolveEpochMs, startOf } from "./ConsumeStart.ts"

/** The index of each name is its value in Kafka's protocol. */
const ISOLATION_LEVELS = ["read_uncommitted", "read_committed"] as const

const textOf = (parsed: Parsed, name: string): string | undefined => parsed.flags.get(name)?.[0]

const decodingOf = (parsed: Parsed, client: KafkaClient, settings: RegistrySettings | undefined) =>
  isSet(parsed, "no-decode") || isSet(parsed, "raw")
    ? Effect.undefined
    : Effect.flatMap(
        Effect.promise(() => import("./ConsumeDecoding.ts")),
        ({ openDecoding }) => openDecoding(parsed, client, settings)
      )

/** Checks the registry's flags at once. Variables and files are read when needed, as they may be meant for other commands. */
const registryFlagsOf = async (parsed: Parsed): Promise<RegistrySettings | undefined> =>
  [...parsed.flags.keys()].some((name) => name.startsWith("schema-registry-"))
    ? (await import("../../connect/RegistrySettings.ts")).registrySettingsOf(parsed)
    : undefined

const consumeAlone = Effect.fnUntraced(function* (
  run: ConsumeRun,
  partitions: ReadonlyArray<number>,
  start: StartAt,
  committed: Committed = []
) {
  yield* run.seek(partitions, start, committed)
  while (run.options.output.remaining > 0 && !(yield* run.isFinished))
    if (!run.isIdle) yield* Effect.andThen(run.ready, run.printSome)
})

/** Prints the records that the group would get, without joining it. */
const previewGroup = Effect.fnUntraced(function* (
  run: ConsumeRun,
  partitions: ReadonlyArray<number>,
  groupId: string,
  start: StartAt
) {
  const { client, topic } = run.options
  const committed = yield* groupOffsets(client, groupId)
  yield* Effect.catchIf(consumeAlone(run, partitions, start, committed), isOutOfRange, (error) =>
    outOfRangeFailure(error, groupId, topic)
  )
  stderr.print([`Group ${groupId} will commit the offsets after the printed records.`, dryRunEnding(1)])
})

const isOutOfRange = (error: ClientError | CliFailure): boolean =>
  error instanceof ClientError && error.code === ErrorCode.OFFSET_OUT_OF_RANGE

/** A shift by 0 moves only the offsets that are outside their logs. */
function outOfRangeFailure(cause: Error, groupId: string, topic: string): Effect.Effect<never, CliFailure> {
  const reset = command("chronik-effect group reset", nameOr(groupId, "GROUP"), {
    "--topic": topic,
    "--shift-by": 0,
    "--execute": true
  })
  const advice = `To continue at the nearest offset that exists, run "${reset}".`
  return Effect.fail(new CliFailure([cause.message, advice], EXIT_FAILED, { cause }))
}

const consumeInGroup = (run: ConsumeRun, groupId: string, start: StartAt, follow: boolean) =>
  Effect.gen(function* () {
    const { positions } = run
    const { client, topic, output } = run.options
    const member = new GroupMember(client, groupId, randomUUID(), topic)
    const commit = (partitions: Iterable<number>) =>
      member.commit(
        [...partitions].flatMap((partition) => {
          const offset = positions.get(partition)
          return offset === undefined ? [] : [{ partition, offset }]
        })
      )
    const body = Effect.gen(function* () {
      let nextHeartbeatMs = 0
      let joined = false
      while (output.remaining > 0) {
        if (performance.now() >= nextHeartbeatMs) {
          yield* commit(positions.keys())
          const { assigned, nextMs } = yield* member.heartbeat((lost) =>
            Effect.andThen(
              commit(lost),
              Effect.sync(() => {
                for (const partition of lost) run.drop(partition)
              })
            )
          )
          // A member that was removed from the group no longer owns its partitions.
          for (const partition of positions.keys()) if (!assigned.has(partition)) run.drop(partition)
          nextHeartbeatMs = performance.now() + nextMs
          const fresh = [...assigned].filter((partition) => !positions.has(partition))
          if (fresh.length > 0) yield* run.seek(fresh, start, yield* groupOffsets(client, groupId))
          joined ||= assigned.size > 0
        }
        if (!follow && joined && (yield* run.isFinished)) break
        // While it awaits a transaction, `isFinished` has paused already.
        if (run.isIdle && !follow && joined) continue
        yield* Effect.timeoutOption(run.ready, Math.max(1, nextHeartbeatMs - performance.now()))
        yield* run.printSome
      }
    })
    const finish = Effect.andThen(
      Effect.suspend(() => commit(positions.keys())),
      member.leave
    )
    // After Ctrl-C, also commit the printed records and leave, so that other members need not wait for the session
    // timeout.
    const tryToFinish = Effect.catch(finish, (error) =>
      Effect.sync(() => stderr.print(`Cannot commit the group's offsets: ${error.message}`))
    )
    // A member that stays would block "group reset" until its session ends.
    const tryToLeave = Effect.catch(member.leave, (error) =>
      Effect.sync(() => stderr.print(`Cannot leave the group: ${error.message}`))
    )
    yield* body.pipe(
      Effect.tapError((error) => (error instanceof CliFailure ? tryToLeave : Effect.void)),
      Effect.onInterrupt(() => tryToFinish),
      // The member must leave, because the reset that the error recommends needs an empty group.
      Effect.catchIf(isOutOfRange, (error) => Effect.andThen(tryToFinish, outOfRangeFailure(error, groupId, topic)))
    )
    yield* finish
  })

function outputFormatOf(parsed: Parsed): OutputFormat {
  const keySeparator =
    textOf(parsed, "key-separator")?.replaceAll("\\t", "\t") ?? (isSet(parsed, "keys") ? "\t" : undefined)
  const [json, raw, format] = [isSet(parsed, "json"), isSet(parsed, "raw"), textOf(parsed, "format")]
  if (format !== undefined && (json || raw || keySeparator !== undefined)) {
    throw usage("--format cannot be combined with --json, --raw, --keys or --key-separator.")
  }
  warnIfOverridden(parsed, { json: ["keys", "key-separator"] })
  return {
    json,
    keySeparator,
    delimiter: raw ? "" : "\n",
    template: format === undefined ? undefined : templateOf(format)
  }
}

const ADVICE: Readonly<Record<number, string>> = {
  [ErrorCode.CORRUPT_MESSAGE]:
    'A stored batch is damaged. For details, run "chronik-effect cluster status", or read the log of the broker.'
}

function rethrowWithAdvice(error: unknown): never {
  if (!(error instanceof CliFailure && error.cause instanceof ClientError)) throw error
  const advice = ADVICE[error.cause.code]
  throw advice === undefined ? error : new CliFailure([...error.lines, advice], error.exitCode, { cause: error.cause })
}

/** The flags that a share group cannot obey, each with the alternative. */
const NOT_WITH_SHARE = {
  from: 'Set the start offsets with "group reset --share".',
  partition: "The group assigns the partitions.",
  "isolation-level": 'Set share.isolation.level with "config alter group".'
}

async function consumeInShareGroup(parsed: Parsed, topic: string, form: OutputFormat, count: number): Promise<number> {
  const group = textOf(parsed, "group")
  if (group === undefined) throw usage("--share needs the ID of a share group. Specify it with --group.")
  for (const [flag, advice] of Object.entries(NOT_WITH_SHARE)) {
    if (parsed.flags.has(flag)) throw usage(`--${flag} cannot be combined with --share. ${advice}`)
  }
  const registry = await registryFlagsOf(parsed)
  const { consumeShared } = await import("./ConsumeShare.ts")
  const run = { group, topic, count, follow: isSet(parsed, "follow"), timeoutMs: timeoutOf(parsed) }
  const program = Effect.fnUntraced(function* (client: KafkaClient) {
    yield* Admin.findTopic(client, topic)
    const output = new ConsumeOutput(topic, form, yield* Effect.cached(decodingOf(parsed, client, registry)), count)
    yield* consumeShared(client, {
      ...run,
      isJson: form.json,
      isDryRun: isSet(parsed, "dry-run"),
      print: (partition, records) => output.print(partition, records)
    })
  })
  await withClient(parsed, program, [topic]).catch(rethrowWithAdvice)
  return 0
}

/** An empty partition gets no fetch, which would show that its records are still to come. */
const warnOfRestore = (client: KafkaClient, topic: string, partitions: ReadonlyArray<number>) =>
  Effect.map(unfinishedRestore(client, topic, partitions), (restore) => restore && warn(restore.message))

/**
 * A share group accepts a record once it is printed, and that cannot be undone. A pipe takes many records at once, and
 * does not tell which of them its reader has used, so the user must say how many that will be.
 */
function countOf(parsed: Parsed): number {
  const [count, group] = [textOf(parsed, "count"), textOf(parsed, "group")]
  if (count === "all") return Number.POSITIVE_INFINITY
  if (count !== undefined) return readInt(count, "--count", 0, 10 ** 15, "all or a number of records")
  const accepts = group !== undefined && isSet(parsed, "share") && !isSet(parsed, "dry-run")
  if (!accepts || isSet(parsed, "follow") || !fstatSync(1).isFIFO()) return Number.POSITIVE_INFINITY
  throw usage([
    `The output is a pipe, so share group ${group} would also accept records that its reader, such as "head", never reads. Nothing was consumed.`,
    "Add --count N to take N records, or --count all if the reader takes them all. To only look at the topic, leave out --group and --share."
  ])
}

export async function consume(parsed: Parsed): Promise<number> {
  const topic = parsed.arguments[0]!
  const follow = isSet(parsed, "follow")
  const groupId = textOf(parsed, "group")
  const from = startOf(textOf(parsed, "from") ?? "earliest")
  const remaining = countOf(parsed)
  const form = outputFormatOf(parsed)
  if (isSet(parsed, "share")) return consumeInShareGroup(parsed, topic, form, remaining)
  const level = readChoice(textOf(parsed, "isolation-level") ?? "read_committed", "--isolation-level", ISOLATION_LEVELS)
  const partitionText = textOf(parsed, "partition")
  const only =
    partitionText === undefined ? undefined : readInt(partitionText, "--partition", 0, 2 ** 31 - 1, "a partition")
  if (only !== undefined && groupId !== undefined)
    throw usage("--partition cannot be combined with --group, because the group assigns the partitions.")
  const registry = await registryFlagsOf(parsed)
  return withClient(
    parsed,
    (client) =>
      Effect.gen(function* () {
        const { topicId, partitions } = yield* Admin.findTopic(client, topic)
        const numbers = partitions.map(({ partitionIndex }) => partitionIndex)
        if (only !== undefined && !numbers.includes(only)) {
          return yield* Effect.fail(
            usage(
              `Topic ${topic} has no partition ${only}: it has ${plural(numbers.length, "partition")}, numbered from 0.`
            )
          )
        }
        const read = only === undefined ? numbers : [only]
        const isolationLevel = ISOLATION_LEVELS.indexOf(level)
        const needsEnds = !follow || from._tag === "Offset"
        const mayHide = !follow && level === "read_committed"
        const hiddenBeyond = yield* watchOpenTransactions(client, topic, mayHide ? read : [])
        const places = needsEnds ? read.map((partition) => ({ topic, partition })) : []
        const logs = yield* readOffsets(client, places, { end: { ...END, isolationLevel } })
        const ends = new Map(logs.map(({ end }, at) => [read[at]!, end]))
        const hidden = new HiddenRecords(client, ends, yield* hiddenBeyond([...ends]))
        if (!follow && [...ends.values()].every((end) => end === 0)) yield* warnOfRestore(client, topic, read)
        const start = resolveEpochMs(from, ends.values())
        const decoding = yield* Effect.cached(decodingOf(parsed, client, registry))
        const output = new ConsumeOutput(topic, form, decoding, remaining)
        const options = { client, topic, topicId, isolationLevel, isJson: form.json, output, hidden }
        const run = new ConsumeRun({ ...options, ends: follow ? undefined : ends })
        if (groupId === undefined) yield* consumeAlone(run, read, start)
        else if (isSet(parsed, "dry-run")) yield* previewGroup(run, read, groupId, start)
        else yield* consumeInGroup(run, groupId, start, follow)
        const missed = output.remaining > 0 ? hidden.ahead(run.positions) : []
        warnOfHidden(missed, form.json, READ_UNCOMMITTED_ADVICE)
        return missed.length > 0 ? EXIT_LOSSES : 0
      }),
    [topic]
  ).catch(rethrowWithAdvice)
}
