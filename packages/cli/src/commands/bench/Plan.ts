/**
 * The plan of a benchmark run. It is read from the command line and validated before connecting.
 */

import type { Acks } from "@chronik-effect/client/produce/Produce.ts"
import { flagText } from "@chronik-effect/core/text/Command.ts"
import { readChoice, readInt } from "@chronik-effect/platform/input/Values.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import type { Parsed } from "../../args/Command.ts"
import { readDuration } from "../../args/Time.ts"

export const MODES = ["produce", "consume", "round-trip", "metadata"] as const
export type Mode = (typeof MODES)[number]

export const PAYLOADS = ["text", "json", "random", "zeros"] as const
export type Payload = (typeof PAYLOADS)[number]

const CODECS = ["none", "gzip", "snappy", "lz4", "zstd"] as const
const ACKS = ["all", "1", "0"] as const

export type KeyPattern =
  | { readonly kind: "none" }
  | { readonly kind: "sequence" }
  | { readonly kind: "random"; readonly distinct: number }
  | { readonly kind: "fixed"; readonly text: string }

export interface Plan {
  readonly modes: ReadonlyArray<Mode>
  readonly concurrency: number
  readonly recordBytes: number
  readonly batchRecords: number
  readonly partitions: number
  readonly replicationFactor: number | undefined
  /** An existing topic, or undefined if the run creates its own. */
  readonly topic: string | undefined
  readonly durationMs: number
  readonly warmUpMs: number
  readonly acks: Acks
  readonly idempotent: boolean
  readonly compression: (typeof CODECS)[number]
  /** Kafka's codec id of `compression`. */
  readonly codec: 0 | 1 | 2 | 3 | 4
  /**
   * Records per second across all connections. Undefined means a closed loop: each connection sends its next batch when
   * the response arrives.
   */
  readonly rate: number | undefined
  readonly key: KeyPattern
  readonly payload: Payload
  readonly fetchBytes: number
  readonly preloadRecords: number
  readonly seed: number
  /** Whether the senders share one batching producer. It is never false, so that the JSON output omits it. */
  readonly sharedProducer: true | undefined
}

/** Kafka's default request size limit. The request's other fields also count toward it. */
const BATCH_BYTES_MAX = 100 * 1024 * 1024

export function readPlan(parsed: Parsed): Plan {
  const text = (name: string): string | undefined => parsed.flags.get(name)?.[0]
  const int = (name: string, fallback: number, min: number, max: number, what: string): number => {
    const given = text(name)
    return given === undefined ? fallback : readInt(given, `--${name}`, min, max, what)
  }
  const duration = (name: string, fallback: string, minMs: number): number =>
    readDuration((text(name) ?? fallback).trim() || "0", `--${name}`, { unit: "seconds", minMs, maxMs: 86_400_000 })
  const codecName = readChoice(text("compression") ?? "none", "--compression", CODECS)
  const acks = readChoice(text("acks") === "-1" ? "all" : (text("acks") ?? "all"), "--acks", ACKS)
  const idempotent = text("idempotent") === "true"
  if (idempotent && acks !== "all")
    throw usage("--idempotent requires --acks all, because sequence numbers depend on acknowledgments.")
  const rate = text("rate")
  const plan: Plan = {
    modes: (text("mode") ?? "produce").split(",").map((mode) => readChoice(mode, "--mode", MODES)),
    concurrency: int("concurrency", 64, 1, 10_000, "a number of connections"),
    recordBytes: int("record-size", 1_024, VALUE_BYTES_MIN, BATCH_BYTES_MAX, "the size of a record's value"),
    batchRecords: int("batch-size", 1, 1, 1_000_000, "a number of records"),
    partitions: int("partitions", 16, 1, 100_000, "a number of partitions"),
    replicationFactor:
      text("replication-factor") === undefined
        ? undefined
        : int("replication-factor", 1, 1, 1_000, "a replication factor"),
    topic: text("topic"),
    durationMs: duration("duration", "10s", 100),
    warmUpMs: duration("warm-up", "2s", 0),
    acks: acks === "all" ? -1 : acks === "1" ? 1 : 0,
    idempotent,
    compression: codecName,
    codec: CODECS.indexOf(codecName) as Plan["codec"],
    rate: rate === undefined ? undefined : readInt(rate, "--rate", 1, 1_000_000_000, "a rate in records per second"),
    key: readKey(text("key") ?? "none"),
    payload: readChoice(text("payload") ?? "text", "--payload", PAYLOADS),
    fetchBytes: int("fetch-size", 1_048_576, 1_024, 1 << 30, "a number of bytes"),
    preloadRecords: int("preload", 100_000, 0, 1_000_000_000, "a number of records"),
    seed: int("seed", 1, 0, Number.MAX_SAFE_INTEGER, "a seed"),
    sharedProducer: text("shared-producer") === "true" || undefined
  }
  if (plan.recordBytes * plan.batchRecords > BATCH_BYTES_MAX) {
    throw usage(
      `${flagText({ "--record-size": plan.recordBytes })} times ${flagText({ "--batch-size": plan.batchRecords })} exceeds the request size ` +
        `limit of ${BATCH_BYTES_MAX} bytes. Lower one of them.`
    )
  }
  if (plan.sharedProducer) checkShared(plan)
  return plan
}

function checkShared({ modes, acks, batchRecords }: Plan): void {
  const other = modes.find((mode) => mode !== "produce" && mode !== "round-trip")
  if (other !== undefined)
    throw usage(
      `--shared-producer does not apply to ${flagText({ "--mode": other })}, which measures no producer. Run that mode separately.`
    )
  if (acks === 0)
    throw usage("--shared-producer requires --acks all or 1, because each sender waits for its acknowledgment.")
  if (batchRecords > 1)
    throw usage(
      "--shared-producer forms its own batches. Remove --batch-size, and raise --concurrency for larger batches."
    )
}

function readKey(text: string): KeyPattern {
  if (text === "none" || text === "sequence") return { kind: text }
  if (text === "random") return { kind: "random", distinct: 1_000_000 }
  const colon = text.indexOf(":")
  const head = text.slice(0, colon)
  if (head === "random") {
    return {
      kind: "random",
      distinct: readInt(text.slice(colon + 1), "The key count in --key", 1, 1_000_000_000, "a number of keys")
    }
  }
  if (head === "fixed" && colon + 1 < text.length) return { kind: "fixed", text: text.slice(colon + 1) }
  throw usage(`--key must be none, sequence, random, random:N or fixed:TEXT, but is "${text}".`)
}

export const VALUE_BYTES_MIN = 20
