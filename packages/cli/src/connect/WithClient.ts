/**
 * Runs a command with a Kafka client, and turns the client's errors into messages for the terminal.
 */

import { localBootstrap } from "@chronik-effect/admin/transport/LocalCluster.ts"
import { explainDenial } from "@chronik-effect/client/admin/Denials.ts"
import { type ClientError, deniedTypeOf } from "@chronik-effect/client/connection/ClientError.ts"
import { type KafkaClientOptions, parseBootstrap } from "@chronik-effect/client/connection/ClientOptions.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { CliFailure, EXIT_FAILED, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { stderr } from "@chronik-effect/platform/terminal/Output.ts"
import { TransferError } from "@chronik-effect/transfer/errors/TransferError.ts"
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type * as Scope from "effect/Scope"
import type { Parsed } from "../args/Command.ts"
import { readDuration } from "../args/Time.ts"
import { accessOf, clientConfigOf, given } from "./ClientAccess.ts"
import { settingAdvice, withFlagAdvice } from "./FlagAdvice.ts"
import type { FlagPrefix } from "./LoginFlags.ts"
import { explainUnknownTopic } from "./UnknownTopic.ts"

const DEFAULT_BOOTSTRAP = "127.0.0.1:9092"
const DEFAULT_TIMEOUT_SECONDS = "30"

export const givenBootstrap = (parsed: Parsed): string | undefined =>
  given(parsed, "bootstrap-server", "CHRONIK_BOOTSTRAP_SERVER") ??
  (clientConfigOf(parsed).properties.get("bootstrap.servers") || undefined)

export function readBootstrap(text: string, flag: string): string {
  if (parseBootstrap(text) !== undefined) return text
  throw usage(`${flag} must be a comma-separated list of HOST:PORT, such as 127.0.0.1:9092, but is "${text}".`)
}

export const bootstrapOf = (parsed: Parsed): string =>
  readBootstrap(givenBootstrap(parsed) ?? localBootstrap() ?? DEFAULT_BOOTSTRAP, "--bootstrap-server")

export function timeoutOf(parsed: Parsed): number {
  const text = parsed.flags.get("timeout")?.[0] ?? DEFAULT_TIMEOUT_SECONDS
  return readDuration(text, "--timeout", { unit: "seconds", minMs: 1_000, maxMs: 3_600_000 })
}

export async function clientOptionsOf(
  parsed: Parsed,
  bootstrap: string,
  prefix?: FlagPrefix,
  timeoutMs: number = timeoutOf(parsed)
): Promise<KafkaClientOptions> {
  const access = await accessOf(parsed, prefix)
  return {
    bootstrap,
    timeoutMs,
    clientId: "chronik-effect-cli",
    waitForBroker: true,
    advice: settingAdvice(prefix),
    onWaiting: (error) =>
      stderr.print(`Waiting up to ${timeoutMs / 1_000} s (--timeout): ${withFlagAdvice(error, prefix)}`),
    ...access
  }
}

/** `topics` are the topic names that the user gave, for a "Did you mean" message. */
export async function withClient<A>(
  parsed: Parsed,
  program: (client: KafkaClient) => Effect.Effect<A, ClientError | CliFailure | TransferError, Scope.Scope>,
  topics: ReadonlyArray<string> = []
): Promise<A> {
  const options = await clientOptionsOf(parsed, bootstrapOf(parsed))
  const explained = (client: KafkaClient) =>
    Effect.catch(
      program(client),
      (error): Effect.Effect<never, ClientError | CliFailure | TransferError> =>
        error instanceof TransferError
          ? Effect.fail(error)
          : isClientError(error) && deniedTypeOf(error.code) !== undefined
            ? Effect.flatMap(withCommandNeeds(client, parsed, error), Effect.fail)
            : explainUnknownTopic(client, topics, error)
    )
  return runUntilSignal(Effect.flatMap(makeKafkaClient(options), explained), (error) =>
    text(error, connectAdvice(parsed, options.bootstrap))
  )
}

/** Only a denial loads the table of permissions. */
const withCommandNeeds = (client: KafkaClient, parsed: Parsed, error: ClientError): Effect.Effect<ClientError> =>
  Effect.flatMap(
    Effect.promise(() => import("./CommandNeeds.ts")),
    ({ commandNeeds }) => explainDenial(client, commandNeeds(parsed), error)
  )

/** Runs `program` to completion. The first signal interrupts it and lets it clean up; the second exits immediately. */
export async function runUntilSignal<A>(
  program: Effect.Effect<A, ClientError | CliFailure | TransferError, Scope.Scope>,
  explain: (error: ClientError) => string
): Promise<A> {
  const abort = new AbortController()
  const onSignal = () => {
    if (abort.signal.aborted) process.exit(130)
    abort.abort()
  }
  process.on("SIGINT", onSignal)
  process.on("SIGTERM", onSignal)
  const exit = await Effect.runPromiseExit(Effect.scoped(program), { signal: abort.signal })
  process.off("SIGINT", onSignal)
  process.off("SIGTERM", onSignal)
  if (Exit.isSuccess(exit)) return exit.value
  if (Cause.hasInterruptsOnly(exit.cause))
    throw new CliFailure("Interrupted.", 130, { reason: { _tag: "interrupted" } })
  const error = fromTransfer(Cause.squash(exit.cause))
  if (error instanceof CliFailure) throw error
  throw isClientError(error) ? new CliFailure(explain(error), EXIT_FAILED, { cause: error }) : error
}

/** Turns a `TransferError` into the command's failure, and returns any other error unchanged. */
export const fromTransfer = (error: unknown): unknown =>
  error instanceof TransferError
    ? new CliFailure(error.lines, EXIT_FAILED, { cause: error.cause, reason: error.reason })
    : error

const isClientError = (error: unknown): error is ClientError =>
  error instanceof Error && "_tag" in error && error._tag === "ClientError"

const connectAdvice = (parsed: Parsed, bootstrap: string): string =>
  givenBootstrap(parsed) === undefined && localBootstrap() !== undefined
    ? 'A node of the running "cluster dev" is down. Start it with "chronik-effect cluster dev restart NODE".'
    : `Is a broker running at ${bootstrap}? Start one with "chronik-effect serve", or pass another address with --bootstrap-server.`

const text = (error: ClientError, advice: string): string =>
  error.kind === "connect" ? `${error.message} ${advice}` : withFlagAdvice(error)
