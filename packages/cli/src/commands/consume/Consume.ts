/**
 * `consume`: prints a topic's records to stdout, up to the current end or continuously. It reads on its own, or as a
 * member of a consumer group that assigns partitions and stores offsets. `ConsumeShare.ts` reads in a share group.
 */

import { randomUUID } from "node:crypto"
import { fstatSync } from "node:fs"
import { groupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { unfinishedRestore } from "@chronik-effect/client/admin/LogBounds.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import { brokerError, ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { noRecordsError, recordsIn } from "@chronik-effect/client/consume/Fetch.ts"
import { GroupMember } from "@chronik-effect/client/consume/GroupMember.ts"
import { openTransactionAt, watchOpenTransactions } from "@chronik-effect/client/consume/OpenTransactions.ts"
import { type Range, type Read, readAt, readNext } from "@chronik-effect/client/consume/RangeReader.ts"
import { firstOffset, type StartAt } from "@chronik-effect/client/consume/TopicReader.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { command, nameOr } from "@chronik-effect/core/text/Command.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { readChoice, readInt } from "@chronik-effect/platform/input/Values.ts"
import { CliFailure, EXIT_FAILED, EXIT_LOSSES, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { stderr, warn } from "@chronik-effect/platform/terminal/Output.ts"
import { hasFramedPart } from "@chronik-effect/schemas/records/FramedParts.ts"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import type { Parsed } from "../../args/Command.ts"
import { isSet, warnIfOverridden } from "../../args/Flags.ts"
import type { RegistrySettings } from "../../connect/RegistrySettings.ts"
import { timeoutOf, withClient } from "../../connect/WithClient.ts"
import { templateOf } from "../../records/RecordFormat.ts"
import { type OutputFormat, writeRecords } from "../../records/RecordOutput.ts"
import { dryRunEnding } from "../../render/dryRun.ts"
import type { DecodeSome } from "./ConsumeDecoding.ts"
import { HiddenRecords, warnOfHidden } from "./ConsumeHidden.ts"
import { resolveEpochMs, type Start, startOf, startWarnings } from "./ConsumeStart.ts"

/** The maximum long-poll time of a fetch. It is short, because partitions are fetched one after another. */
const WAIT_MS = 100
const STALL_WARNING_MS = 10_000
const FETCH_BYTES = 4 * 1024 * 1024
/** The index of each name is its value in Kafka's protocol. */
const ISOLATION_LEVELS = ["read_uncommitted", "read_committed"] as const
const READ_UNCOMMITTED_ADVICE = "use --isolation-level read_uncommitted"

const textOf = (parsed: Parsed, name: string): string | undefined => parsed.flags.get(name)?.[0]

/** The state of a `consume` run. */
interface ConsumeState {
  readonly client: KafkaClient
  readonly topic: string
  /** The id of the topic that `ends` belong to. Undefined with `--follow`. */
  readonly topicId: string | undefined
  readonly isolationLevel: number
  readonly form: OutputFormat
  /** Looks for the schema registry on first use. It returns undefined if records are not decoded. */
  readonly decoding: Effect.Effect<DecodeSome | undefined>
  /** The next offset of each partition that is being read. */
  readonly positions: Map<number, number>
  /** The end offset of each partition. Undefined with `--follow`. */
  readonly ends: ReadonlyMap<number, number> | undefined
  readonly hidden: HiddenRecords
  /** When to warn about each partition that returns none of its records. Infinity after the warning. */
  readonly stalls: Map<number, number>
  /** With `--follow`: the reads that continue while the other partitions take their turns. */
  readonly reads: Map<number, { readonly from: number; readonly fiber: Fiber.Fiber<Read, ClientError> }>
  remaining: number
}

const printRecords = Effect.fnUntraced(function* (
  { topic, form, decoding }: Pick<ConsumeState, "topic" | "form" | "decoding">,
  partition: number,
  records: ReadonlyArray<ReadRecord>
) {
  const decodeSome = records.some(hasFramedPart) ? yield* decoding : undefined
  for (let from = 0; from < records.length;) {
    const decoded = decodeSome === undefined ? undefined : yield* decodeSome(records, from, partition)
    const slice = decoded === undefined ? records : records.slice(from, from + decoded.length)
    yield* Effect.tryPromise({ try: () => writeRecords(topic, partition, slice, form, decoded), catch: outputClosed })
    from += slice.length
  }
})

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

/** A partition that returns none of its records gets a warning. Unless it is followed, it must then advance or fail. */
const readSome = Effect.fnUntraced(function* (
  { client, topicId, isolationLevel, stalls, ends, form }: ConsumeState,
  range: Omit<Range, "topicId">,
  maxWaitMs: number
): Effect.fn.Return<Read, ClientError> {
  const { topic, partition, from } = range
  const options = { maxBytes: FETCH_BYTES, maxWaitMs, isolationLevel, skipsGap: true }
  const read = yield* client.atLeader(topic, partition, (connection) =>
    client.placement(topic).pipe(
      Effect.flatMap((found) => readAt(connection, [{ ...range, topicId: topicId ?? found.topicId }], options)),
      Effect.flatMap(([one]) => (one instanceof ClientError ? one : Effect.succeed(one!)))
    )
  )
  const dueMs = stalls.get(partition) ?? performance.now() + Math.min(STALL_WARNING_MS, client.timeoutMs)
  stalls.delete(partition)
  const hidden = read.state === "current" ? openTransactionAt(range, read.stableOffset, read.highWatermark) : []
  if (read.nextOffset > from || (ends === undefined && read.state !== "empty" && hidden.length === 0)) return read
  const isDue = performance.now() >= dueMs
  if (isDue && hidden.length > 0) warnOfHidden(hidden, form.json, READ_UNCOMMITTED_ADVICE)
  else if (isDue && read.state !== "throttled") warn(`Still waiting: ${noRecordsError(topic, partition, from).message}`)
  if (isDue && topicId !== undefined) return yield* readNext(client, { ...range, topicId }, options)
  stalls.set(partition, isDue ? Number.POSITIVE_INFINITY : dueMs)
  return read
})

/** Like `readSome`, but returns undefined while the partition has a silent leader or none. A later call gets the result. */
const readUnlessStuck = Effect.fnUntraced(function* (
  state: ConsumeState,
  range: Omit<Range, "topicId">,
  maxWaitMs: number
): Effect.fn.Return<Read | undefined, ClientError> {
  const { client, reads } = state
  const { topic, partition, from } = range
  const known = reads.get(partition)
  const fiber =
    known?.from === from ? known.fiber : yield* Effect.forkIn(readSome(state, range, maxWaitMs), client.scope)
  reads.set(partition, { from, fiber })
  const stuck = client.leaderAddress(topic, partition).pipe(
    // The read reports a lasting error.
    Effect.matchEffect({ onSuccess: (leader) => client.untilSilent(leader), onFailure: () => Effect.void }),
    Effect.andThen(Effect.sleep(maxWaitMs))
  )
  const read = yield* Effect.raceFirst(Fiber.join(fiber), Effect.as(stuck, undefined))
  if (read !== undefined) reads.delete(partition)
  return read
})

/** Fetches from one partition and prints the records. Returns whether there were any. */
const fetchPartition = (
  state: ConsumeState,
  partition: number,
  maxWaitMs: number
): Effect.Effect<boolean, ClientError | CliFailure> =>
  Effect.gen(function* () {
    const { topic, positions, ends } = state
    const from = positions.get(partition)!
    const range = { topic, partition, from, end: ends?.get(partition) ?? Number.POSITIVE_INFINITY }
    const read = yield* (ends === undefined ? readUnlessStuck : readSome)(state, range, maxWaitMs)
    if (read === undefined) return false
    if (read.state === "deleted") {
      const detail = `Offsets ${from} to ${read.nextOffset - 1} were deleted before they were read, by retention or on request`
      return yield* brokerError(ErrorCode.OFFSET_OUT_OF_RANGE, `Fetching ${topic}-${partition} at ${from}`, detail)
    }
    const records = recordsIn(read.batches, range)
    if (records instanceof ClientError) return yield* records
    const wanted = records.slice(0, state.remaining)
    yield* printRecords(state, partition, wanted)
    state.remaining -= wanted.length
    // Advance past the printed records, not the fetched ones: a group resumes from this position.
    positions.set(partition, wanted.length < records.length ? wanted.at(-1)!.offset + 1 : read.nextOffset)
    return wanted.length > 0
  })

/** Lets `consume orders | head` exit cleanly. */
const outputClosed = (error: unknown): CliFailure =>
  error instanceof Error && "code" in error && error.code === "EPIPE"
    ? new CliFailure("", 0)
    : new CliFailure(`Cannot write the records to stdout: ${error instanceof Error ? error.message : error}`)

const isAtEnd = ({ positions, ends }: ConsumeState, partition: number): boolean =>
  ends !== undefined && positions.get(partition)! >= ends.get(partition)!

const isFinished = (state: ConsumeState): Effect.Effect<boolean, ClientError> =>
  [...state.positions.keys()].every((partition) => isAtEnd(state, partition))
    ? Effect.map(state.hidden.poll(state.positions), (isWaiting) => !isWaiting)
    : Effect.succeed(false)

/** Fetches from each partition once. Long-polls only if no records arrived. */
const fetchAll = (state: ConsumeState): Effect.Effect<boolean, ClientError | CliFailure> =>
  Effect.gen(function* () {
    let gotRecords = false
    const open = [...state.positions.keys()].filter((partition) => !isAtEnd(state, partition))
    for (const partition of open) {
      if (state.remaining === 0) return true
      gotRecords = (yield* fetchPartition(state, partition, gotRecords || open.length > 1 ? 0 : WAIT_MS)) || gotRecords
    }
    if (!gotRecords && open.length > 1 && state.remaining > 0)
      gotRecords = yield* fetchPartition(state, open[0]!, WAIT_MS)
    return gotRecords
  })

type Committed = ReadonlyArray<{ readonly topic: string; readonly partition: number; readonly offset: number }>

/** Starts to read the partitions, at their committed offsets or else at `from`. */
const seek = Effect.fnUntraced(function* (
  { client, topic, isolationLevel, positions }: ConsumeState,
  partitions: ReadonlyArray<number>,
  from: StartAt,
  committed: Committed
): Effect.fn.Return<void, ClientError> {
  const starts: Array<Start> = []
  for (const partition of partitions) {
    const known = committed.find((one) => one.topic === topic && one.partition === partition)
    const offset = known?.offset ?? (yield* firstOffset(client, topic, partition, from, isolationLevel))
    positions.set(partition, offset)
    const mayFollowGap = known === undefined && from._tag === "Time" && from.timestampMs >= 0 && offset > 0
    const followsDeleted =
      mayFollowGap && offset === (yield* Admin.listOffset(client, topic, partition, Admin.EARLIEST))
    starts.push({ partition, offset, isCommitted: known !== undefined, followsDeleted })
  }
  for (const warning of startWarnings(topic, from, starts)) warn(warning)
})

const consumeAlone = (
  state: ConsumeState,
  partitions: ReadonlyArray<number>,
  start: StartAt,
  committed: Committed = []
) =>
  Effect.gen(function* () {
    yield* seek(state, partitions, start, committed)
    while (state.remaining > 0) {
      if (yield* isFinished(state)) return
      yield* fetchAll(state)
    }
  })

/** Prints the records that the group would get, without joining it. */
const previewGroup = Effect.fnUntraced(function* (
  state: ConsumeState,
  partitions: ReadonlyArray<number>,
  groupId: string,
  start: StartAt
) {
  const { client, topic } = state
  const committed = yield* groupOffsets(client, groupId)
  yield* Effect.catchIf(consumeAlone(state, partitions, start, committed), isOutOfRange, (error) =>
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

const consumeInGroup = (state: ConsumeState, groupId: string, start: StartAt, follow: boolean) =>
  Effect.gen(function* () {
    const { client, topic, positions } = state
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
      while (state.remaining > 0) {
        if (performance.now() >= nextHeartbeatMs) {
          yield* commit(positions.keys())
          const { assigned, nextMs } = yield* member.heartbeat((lost) =>
            Effect.andThen(
              commit(lost),
              Effect.sync(() => {
                for (const partition of lost) positions.delete(partition)
              })
            )
          )
          // A member that was removed from the group no longer owns its partitions.
          for (const partition of positions.keys()) if (!assigned.has(partition)) positions.delete(partition)
          nextHeartbeatMs = performance.now() + nextMs
          const fresh = [...assigned].filter((partition) => !positions.has(partition))
          if (fresh.length > 0) yield* seek(state, fresh, start, yield* groupOffsets(client, groupId))
          joined ||= assigned.size > 0
        }
        const gotRecords = positions.size > 0 && (yield* fetchAll(state))
        if (positions.size === 0)
          yield* Effect.sleep(Math.min(WAIT_MS, Math.max(1, nextHeartbeatMs - performance.now())))
        if (!follow && joined && !gotRecords && (yield* isFinished(state))) break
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
    const output = { topic, form, decoding: yield* Effect.cached(decodingOf(parsed, client, registry)) }
    yield* consumeShared(client, {
      ...run,
      isJson: form.json,
      isDryRun: isSet(parsed, "dry-run"),
      print: (partition, records) => printRecords(output, partition, records)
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
        const ends = new Map(
          yield* Effect.forEach(needsEnds ? read : [], (partition) =>
            Effect.map(
              Admin.listOffset(client, topic, partition, Admin.LATEST, isolationLevel),
              (end) => [partition, end] as const
            )
          )
        )
        const hidden = new HiddenRecords(client, ends, yield* hiddenBeyond([...ends]))
        if (!follow && [...ends.values()].every((end) => end === 0)) yield* warnOfRestore(client, topic, read)
        const start = resolveEpochMs(from, ends.values())
        const state: ConsumeState = {
          client,
          topic,
          topicId: follow ? undefined : topicId,
          isolationLevel,
          form,
          decoding: yield* Effect.cached(decodingOf(parsed, client, registry)),
          positions: new Map(),
          stalls: new Map(),
          reads: new Map(),
          ends: follow ? undefined : ends,
          hidden,
          remaining
        }
        if (groupId === undefined) yield* consumeAlone(state, read, start)
        else if (isSet(parsed, "dry-run")) yield* previewGroup(state, read, groupId, start)
        else yield* consumeInGroup(state, groupId, start, follow)
        const missed = state.remaining > 0 ? hidden.ahead(state.positions) : []
        warnOfHidden(missed, state.form.json, READ_UNCOMMITTED_ADVICE)
        return missed.length > 0 ? EXIT_LOSSES : 0
      }),
    [topic]
  ).catch(rethrowWithAdvice)
}
