/** The two clients of `mirror`, whose errors name their cluster and its flags. */

import { type ClientError, type ClientErrorKind, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { type KafkaClientOptions, parseBootstrap } from "@chronik-effect/client/connection/ClientOptions.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { type CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { stderr } from "@chronik-effect/platform/terminal/Output.ts"
import type { TransferError } from "@chronik-effect/transfer/errors/TransferError.ts"
import { BrokenApis } from "@chronik-effect/transfer/mirror/source/BrokenApis.ts"
import { LOCKED_OUT } from "@chronik-effect/transfer/mirror/state/MirrorReason.ts"
import { onSide, type Side, sideOf } from "@chronik-effect/transfer/mirror/state/Sides.ts"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import type { Parsed } from "../../args/Command.ts"
import { withFlagAdvice } from "../../connect/FlagAdvice.ts"
import { bootstrapOf, clientOptionsOf, readBootstrap, runUntilSignal, timeoutOf } from "../../connect/WithClient.ts"

/** After this time without a response, nothing waits for a broker of the source except its own partitions. */
const SILENCE = { partOfTimeout: 1 / 6, msMin: 2_000 }
const FLAGS = {
  source: { address: "--from", prefix: "from-" },
  target: { address: "--bootstrap-server", prefix: "" }
} as const

/** Earlier versions hide open transactions, or create the topics that they are asked about. */
const REQUIRED = [
  [MetadataApi, 4],
  [ListOffsetsApi, 2],
  [FetchApi, 4]
] as const

function requireVersions({ address, offered }: Connection): Effect.Effect<void, ClientError> {
  const lacked = REQUIRED.filter(([{ key }, version]) => (offered.get(key)?.maxVersion ?? -1) < version)
  if (lacked.length === 0) return Effect.void
  const names = lacked.map(([{ name }, version]) => `${name} version ${version}`).join(" and ")
  return clientError("unsupported", `The broker ${address} lacks ${names}. Upgrade it to Kafka 2.1 or later.`)
}

function named(side: Side, error: ClientError): ClientError {
  if (error.cluster !== undefined) return error
  const cause = error.code === ErrorCode.KAFKA_STORAGE_ERROR ? ". Check whether a disk is full or has failed." : ""
  return onSide(side, error.with({ message: error.message + cause }))
}

/** Adds `side` to `reached` when the cluster has responded. */
function namedClient(side: Side, options: KafkaClientOptions, scope: Scope.Scope, reached: Set<Side>): KafkaClient {
  const withName = Effect.mapError((error: ClientError) => named(side, error))
  const brokenApis = new BrokenApis()
  class NamedClient extends KafkaClient {
    override retry: KafkaClient["retry"] = (attempt) =>
      super.retry((tries) => withName(Effect.mapError(attempt(tries), this.withPrincipal)))
    override annotate: KafkaClient["annotate"] = (error) => named(side, super.annotate(error))
    override metadata: KafkaClient["metadata"] = (...all) =>
      Effect.tap(withName(super.metadata(...all)), () => Effect.sync(() => reached.add(side)))
    override dedicated: KafkaClient["dedicated"] = (...all) => {
      const open = withName(Effect.tap(super.dedicated(...all), requireVersions))
      return side === "source" ? Effect.map(open, (connection) => brokenApis.watch(connection, open)) : open
    }
  }
  return new NamedClient(options, parseBootstrap(options.bootstrap)!, scope)
}

const HAS_REMEDY: ReadonlyArray<string> = ["login-required", "token-rejected", "token-unavailable"]

function withAdvice(error: ClientError, reached: ReadonlySet<Side>): string {
  const { kind, code, reason } = error
  const side = sideOf(error)
  const sentence = withFlagAdvice(error, FLAGS[side ?? "target"].prefix)
  if (code === ErrorCode.TOPIC_AUTHORIZATION_FAILED && side !== "target") return `${sentence} ${LOCKED_OUT}`
  if (side === undefined || HAS_REMEDY.includes(reason._tag)) return sentence
  // A cluster that has responded needs no other address or protocol.
  if (kind === "connect" && reached.has(side)) return sentence
  const { address } = FLAGS[side]
  const prefix = `--${FLAGS[side].prefix}`
  const advice: Partial<Record<ClientErrorKind, string>> = {
    connect: ` Check ${address}, and that the cluster is running.`,
    certificate: ` Check ${prefix}tls-ca or ${prefix}command-config.`,
    login: ` Check ${prefix}user and ${prefix}password-file, or ${prefix}command-config.`
  }
  return sentence + (advice[kind] ?? "")
}

export async function withClusters<A>(
  parsed: Parsed,
  inform: (line: string) => void,
  program: (
    source: KafkaClient,
    target: KafkaClient
  ) => Effect.Effect<A, ClientError | CliFailure | TransferError, Scope.Scope>
): Promise<A> {
  const address = parsed.flags.get("from")?.[0]
  if (address === undefined) throw usage("Pass the address of the source cluster with --from HOST:PORT.")
  const from = await clientOptionsOf(parsed, readBootstrap(address, "--from"), "from-")
  const to = await clientOptionsOf(parsed, bootstrapOf(parsed))
  // A closed pipe must not end a cutover halfway.
  stderr.onError(() => {})
  const leaveOutAfterMs = Math.max(SILENCE.msMin, SILENCE.partOfTimeout * timeoutOf(parsed))
  const reached = new Set<Side>()
  const onWaiting = (error: ClientError): void => inform(`Retrying. ${withAdvice(error, reached)}`)
  const run = Effect.flatMap(Effect.scope, (scope) =>
    program(
      namedClient("source", { ...from, onWaiting, leaveOutAfterMs }, scope, reached),
      namedClient("target", { ...to, onWaiting }, scope, reached)
    )
  )
  return runUntilSignal(run, (error) => withAdvice(error, reached))
}
