/**
 * `produce`: writes lines, files or JSON to one topic as records, in order. Every record is acknowledged before the
 * command exits.
 */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Acks } from "@chronik-effect/client/produce/Produce.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import type { RecordHeader } from "@chronik-effect/core/record/Records.ts"
import { command, flagText } from "@chronik-effect/core/text/Command.ts"
import { pairOf } from "@chronik-effect/core/text/Pair.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { makeSpreadTombstones } from "@chronik-effect/plans/kinds/Tombstones.ts"
import { makeWriteChecks, type WriteAllowances, type WriteRejection } from "@chronik-effect/plans/kinds/WriteChecks.ts"
import { rulesOnce, type Written } from "@chronik-effect/plans/kinds/WriteTarget.ts"
import { readChoice, readInt } from "@chronik-effect/platform/input/Values.ts"
import { CliFailure, EXIT_FAILED, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { stderr, warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet, warnIfOverridden } from "../../args/Flags.ts"
import { warnAboutFindings } from "../../connect/Confirm.ts"
import { withClient } from "../../connect/WithClient.ts"
import { encodingOf } from "../../records/ProduceEncoding.ts"
import type { InputFormat } from "../../records/RecordInput.ts"
import { printDryRun } from "../../render/dryRun.ts"
import { type Chunk, checkFiles, forEachChunk, highestPartition, STDIN } from "./Chunks.ts"
import { findOrCreate, openTopic, previewTopic, registryOf } from "./OpenTopic.ts"
import { makeSendRecords } from "./SendRecords.ts"

const textOf = (parsed: Parsed, name: string): string | undefined => parsed.flags.get(name)?.[0]
const bytesOf = (text: string | undefined): Uint8Array | undefined =>
  text === undefined ? undefined : new TextEncoder().encode(text.replaceAll("\\t", "\t"))

function inputFormatOf(parsed: Parsed): InputFormat {
  const headers: Array<RecordHeader> = (parsed.flags.get("header") ?? []).map((text) => {
    const pair = pairOf(text)
    if (pair === undefined) throw usage(`--header must be NAME=VALUE, such as source=shop, but is "${text}".`)
    return { key: pair[0], value: new TextEncoder().encode(pair[1]) }
  })
  const keySeparator = bytesOf(textOf(parsed, "key-separator"))
  if (keySeparator?.length === 0)
    throw usage('--key-separator is empty. Give the text between key and value, such as ":".')
  if (isSet(parsed, "tombstones") && isSet(parsed, "json") && !isSet(parsed, "whole"))
    throw usage('--tombstones cannot be combined with --json. In JSON, a tombstone has "value": null.')
  warnIfOverridden(
    parsed,
    isSet(parsed, "whole")
      ? { whole: ["json", "key-separator"] }
      : isSet(parsed, "json")
        ? { json: ["key-separator"] }
        : { "key-separator": ["key"] }
  )
  const key = textOf(parsed, "key")
  return {
    json: isSet(parsed, "json"),
    keySeparator,
    key: key === undefined ? null : new TextEncoder().encode(key),
    headers,
    tombstones: isSet(parsed, "tombstones")
  }
}

/** The progress of a run. */
interface Progress {
  written: number
  /** The end of the last chunk that was acknowledged completely. */
  upTo: string
  /** Records that were sent, but whose chunk is not acknowledged completely. */
  inFlight: number
  /** Whether a broker has stored any of those, or may have. */
  isPartial: boolean
}

const describeProgress = ({ written, upTo, inFlight, isPartial }: Progress, topic: string): string =>
  `${plural(written, "record")} written to ${topic}${written === 0 ? "" : `, up to and including ${upTo}`}.` +
  (isPartial ? ` The next ${plural(inFlight, "record")} may have been written, in part or in full.` : "")

/** The protocol has no request that only validates records. */
const UNCHECKED = {
  unknowns: ["Only a write shows whether the broker accepts each record, for example its size or a missing key."]
}

const ACKS: Readonly<Record<string, Acks>> = { all: -1, "-1": -1, "1": 1, "0": 0 }
const CODECS = { none: Codec.NONE, gzip: Codec.GZIP, snappy: Codec.SNAPPY, lz4: Codec.LZ4, zstd: Codec.ZSTD } as const

function deliveryOf(parsed: Parsed): { readonly acks: Acks; readonly codec: Codec } {
  const acks = ACKS[textOf(parsed, "acks") ?? "all"]
  if (typeof acks !== "number") throw usage(`--acks must be all, 1 or 0, but is "${textOf(parsed, "acks")}".`)
  const names = Object.keys(CODECS) as Array<keyof typeof CODECS>
  return { acks, codec: CODECS[readChoice(textOf(parsed, "compression") ?? "none", "--compression", names)] }
}

function partitionOf(parsed: Parsed): number | undefined {
  const text = textOf(parsed, "partition")
  return text === undefined ? undefined : readInt(text, "--partition", 0, 2 ** 31 - 1, "a partition")
}

const allowancesOf = (parsed: Parsed): WriteAllowances => ({
  allowExpired: isSet(parsed, "allow-expired"),
  allowUnencoded: isSet(parsed, "allow-unencoded")
})

/** If records were written, `describeProgress` says which. */
function rejected({ reason, message }: WriteRejection, { written }: Progress): CliFailure {
  const advice =
    reason._tag === "older-than-retention"
      ? "To write it anyway, add --allow-expired."
      : `To encode it, use ${flagText({ [reason.part === "key" ? "--key-schema" : "--schema"]: reason.subject })}. ` +
        "To write it as it is, add --allow-unencoded."
  return new CliFailure([`${message} ${advice}`, ...(written === 0 ? ["Nothing was written."] : [])], EXIT_FAILED, {
    reason
  })
}

function makeWarnOnce(): (message: string) => void {
  const printed = new Set<string>()
  return (message) => {
    if (!printed.has(message)) warn(message)
    printed.add(message)
  }
}

export async function produce(parsed: Parsed): Promise<number> {
  const topic = parsed.arguments[0]!
  const isDryRun = isSet(parsed, "dry-run")
  const format = inputFormatOf(parsed)
  const { acks, codec } = deliveryOf(parsed)
  const partition = partitionOf(parsed)
  const sources = parsed.flags.get("file") ?? [STDIN]
  const whole = isSet(parsed, "whole")
  const warnOnce = makeWarnOnce()
  const form = { ...format, encoding: await encodingOf(parsed, warnOnce) }
  const checked = (form.json || form.encoding !== undefined) && !whole ? sources : []
  const { highest, suspects, kept } = await Effect.runPromise(checkFiles(checked, form))
  const progress: Progress = { written: 0, upTo: "", inFlight: 0, isPartial: false }
  await withClient(
    parsed,
    (client) =>
      Effect.gen(function* () {
        const partitions = yield* (isDryRun ? previewTopic : openTopic)(client, topic)
        // The topic may gain partitions while the command runs. Asking for them would create a missing topic.
        const recount = isDryRun
          ? Effect.succeed(partitions)
          : Effect.map(findOrCreate(client, topic), ({ partitions }) => partitions.length)
        if (partition !== undefined && partition >= partitions) return yield* noPartition(topic, partition, partitions)
        if (highest >= partitions) yield* requirePartition(recount, topic, highest)
        const target = { topic, partitions, partition, rules: yield* rulesOnce(client, topic) }
        const onWritten = (): void => void Object.assign(progress, { isPartial: true })
        const send = isDryRun
          ? undefined
          : yield* makeSendRecords(client, { ...target, acks, codec, warnOnce, onWritten })
        const checks = yield* makeWriteChecks({
          ...target,
          ...allowancesOf(parsed),
          registry: registryOf(parsed, client)
        })
        const check = (records: ReadonlyArray<Written>) =>
          Effect.mapError(checks(records), (one) => rejected(one, progress))
        const spread = makeSpreadTombstones(client, target)
        warnAboutFindings(yield* check(suspects))
        const sendChunk = Effect.fnUntraced(function* ({ records, end }: Chunk) {
          const needed = highestPartition(records)
          if (needed >= partitions) yield* requirePartition(recount, topic, needed)
          const findings = yield* check(records)
          progress.inFlight = records.length
          if (partition !== undefined && records.some((one) => (one.partition ?? partition) !== partition))
            warnOnce('--partition has no effect on the records that have a "partition" field.')
          if (send !== undefined) for (const slice of yield* spread(records)) yield* send(slice)
          warnAboutFindings(findings)
          Object.assign(progress, {
            written: progress.written + records.length,
            upTo: end,
            inFlight: 0,
            isPartial: false
          })
        })
        for (const path of sources) {
          const { chunks, warnings = [] } = kept.get(path) ?? {}
          for (const warning of warnings) warn(warning)
          yield* chunks ? Effect.forEach(chunks, sendChunk) : forEachChunk({ path, form, whole }, sendChunk)
        }
      }),
    [topic]
  ).catch((error: unknown) => {
    if (!(error instanceof CliFailure) || isDryRun || progress.written + progress.inFlight === 0) throw error
    throw new CliFailure([...error.lines, describeProgress(progress, topic)], error.exitCode, { cause: error })
  })
  if (isDryRun) printDryRun(parsed, [`${plural(progress.written, "record")} will be written to ${topic}.`], UNCHECKED)
  else if (!isSet(parsed, "quiet")) stderr.print(`${plural(progress.written, "record")} written to ${topic}.`)
  return 0
}

const noPartition = (topic: string, partition: number, count: number): Effect.Effect<never, CliFailure> =>
  Effect.fail(
    usage(`Topic ${topic} has no partition ${partition}: it has ${plural(count, "partition")}, numbered from 0.`)
  )

const requirePartition = (
  partitionCount: Effect.Effect<number, ClientError>,
  topic: string,
  partition: number
): Effect.Effect<void, ClientError | CliFailure> =>
  Effect.flatMap(partitionCount, (partitions) =>
    partition < partitions
      ? Effect.void
      : Effect.fail(
          new CliFailure(
            `The input names partition ${partition}, but topic ${topic} has only ` +
              `${plural(partitions, "partition")}. Add partitions with ` +
              `"${command("chronik-effect topic alter", topic, { "--partitions": partition + 1 })}".`
          )
        )
  )
