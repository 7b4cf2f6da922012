/**
 * Runs a command with a Kafka client, and turns the client's errors into messages for the terminal.
 */

import type { ClientError } from "@chronik-effect/client/ClientError.ts"
import { type KafkaClient, makeKafkaClient, parseBootstrap } from "@chronik-effect/client/KafkaClient.ts"
import { toConfigUnit } from "@chronik-effect/core/config/Quantity.ts"
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type * as Scope from "effect/Scope"
import { localBootstrap } from "../admin/LocalCluster.ts"
import type { Parsed } from "../args/Command.ts"
import { CliFailure, EXIT_FAILED, usage } from "../CliFailure.ts"
import { stderr } from "../render/Output.ts"
import { readInt } from "../settings/Setting.ts"
import { accessOf } from "./ClientAccess.ts"
import { explainUnknownTopic } from "./UnknownTopic.ts"

const DEFAULT_BOOTSTRAP = "127.0.0.1:9092"
const DEFAULT_TIMEOUT_SECONDS = "30"
const SKIP_BROKER_AFTER_MS = 2_000

/** An empty variable counts as unset. */
const givenBootstrap = (parsed: Parsed): string | undefined =>
  parsed.flags.get("bootstrap-server")?.[0] ?? (process.env.CHRONIK_BOOTSTRAP_SERVER || undefined)

export function bootstrapOf(parsed: Parsed): string {
  const text = givenBootstrap(parsed) ?? localBootstrap() ?? DEFAULT_BOOTSTRAP
  if (parseBootstrap(text) === undefined) {
    throw usage(
      `--bootstrap-server must be a comma-separated list of HOST:PORT, such as 127.0.0.1:9092, but is "${text}".`
    )
  }
  return text
}

export function timeoutOf(parsed: Parsed): number {
  const text = parsed.flags.get("timeout")?.[0] ?? DEFAULT_TIMEOUT_SECONDS
  return 1_000 * readInt(toConfigUnit("timeout.seconds", text), "--timeout", 1, 3_600, "a number of seconds")
}

/**
 * Runs `program` to completion. The first signal interrupts it and lets it clean up; the second exits immediately. `topics` are the
 * topic names that the user gave, for a "Did you mean" message.
 */
export async function withClient<A>(
  parsed: Parsed,
  program: (client: KafkaClient) => Effect.Effect<A, ClientError | CliFailure, Scope.Scope>,
  topics: ReadonlyArray<string> = []
): Promise<A> {
  const bootstrap = bootstrapOf(parsed)
  const access = await accessOf(parsed)
  const abort = new AbortController()
  const onSignal = () => {
    if (abort.signal.aborted) process.exit(130)
    abort.abort()
  }
  process.on("SIGINT", onSignal)
  process.on("SIGTERM", onSignal)
  const timeoutMs = timeoutOf(parsed)
  const onWaiting = (error: ClientError) =>
    stderr.print(`Waiting up to ${timeoutMs / 1_000} s (--timeout): ${error.message}`)
  const options = {
    bootstrap,
    timeoutMs,
    clientId: "chronik-effect-cli",
    waitForBroker: true,
    passOverMs: SKIP_BROKER_AFTER_MS,
    onWaiting,
    ...access
  }
  const explained = (client: KafkaClient) =>
    Effect.catch(program(client), (error) => explainUnknownTopic(client, topics, error))
  const exit = await Effect.runPromiseExit(Effect.scoped(Effect.flatMap(makeKafkaClient(options), explained)), {
    signal: abort.signal
  })
  process.off("SIGINT", onSignal)
  process.off("SIGTERM", onSignal)
  if (Exit.isSuccess(exit)) return exit.value
  if (Cause.hasInterruptsOnly(exit.cause)) throw new CliFailure("Interrupted.", 130)
  const error = Cause.squash(exit.cause)
  if (error instanceof CliFailure) throw error
  throw isClientError(error)
    ? new CliFailure(text(error, connectAdvice(parsed, bootstrap), access.login === undefined), EXIT_FAILED, {
        cause: error
      })
    : error
}

const isClientError = (error: unknown): error is ClientError =>
  error instanceof Error && "_tag" in error && error._tag === "ClientError"

const connectAdvice = (parsed: Parsed, bootstrap: string): string =>
  givenBootstrap(parsed) === undefined && localBootstrap() !== undefined
    ? 'A node of the running "cluster dev" is down. Start it with "chronik-effect cluster dev restart NODE".'
    : `Is a broker running at ${bootstrap}? Start one with "chronik-effect serve", or pass another address with --bootstrap-server.`

function text({ kind, message }: ClientError, advice: string, anonymous: boolean): string {
  if (kind === "closed" && anonymous) return `${message} The broker may require authentication. If so, pass --user.`
  if (kind === "connect") return `${message} ${advice}`
  return message.endsWith(".") ? message : `${message}.`
}
