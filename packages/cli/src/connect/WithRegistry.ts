/** Finds the schema registry for a command, and turns its errors into messages for the terminal. */

import { describeConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { isForbidden } from "@chronik-effect/client/admin/Permitted.ts"
import { type BearerLogin, fetchBearerToken } from "@chronik-effect/client/connection/BearerToken.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { httpTransport, parseRegistryUrls } from "@chronik-effect/client/registry/HttpTransport.ts"
import { type Call, RegistryError } from "@chronik-effect/client/registry/RegistryCalls.ts"
import { RegistryClient } from "@chronik-effect/client/registry/RegistryClient.ts"
import { type RegistryTransport, RegistryUnreachable } from "@chronik-effect/client/registry/RegistryTransport.ts"
import type { ClientTls } from "@chronik-effect/platform/net/NetClient.ts"
import { CliFailure, EXIT_FAILED } from "@chronik-effect/platform/terminal/CliFailure.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../args/Command.ts"
import { accessOf, clientConfigOf } from "./ClientAccess.ts"
import { discoveredAuthorization, isOnHost, type RegistrySettings, registrySettingsOf } from "./RegistrySettings.ts"
import { timeoutOf, withClient } from "./WithClient.ts"

export interface Registry {
  readonly client: RegistryClient
  readonly urls: ReadonlyArray<URL>
  /** Returns an error's message, with advice on the flags. */
  readonly explain: (error: RegistryError) => string
}

const NO_REGISTRY =
  'The broker has no schema registry. Start it with "serve --schema-registry", or pass --schema-registry-url.'
const CREDENTIAL_FLAGS = "--schema-registry-user or --schema-registry-token-file"
/** It advises no ACL, because that would open the configs of the whole cluster. */
export const HIDDEN_REGISTRY: string = `You may not read the broker's configs, which have the schema registry's URL. Pass --schema-registry-url, with ${CREDENTIAL_FLAGS}.`

/** A registry that is not part of the broker may have a public certificate, and its hostname is always verified. */
export const tlsElsewhere = (tls: ClientTls | undefined): ClientTls | undefined =>
  tls && { ...tls, anyName: false, keepsDefaults: true }

export const explainWith =
  (loginAdvice: string): Registry["explain"] =>
  ({ kind, message }) =>
    kind === "login" ? `${message} ${loginAdvice}` : message

export const givenRegistry = (
  parsed: Parsed,
  urls: ReadonlyArray<URL>,
  authorization: string | undefined,
  timeoutMs: number
): Registry => ({
  urls,
  client: new RegistryClient(
    httpTransport(urls, { authorization, timeoutMs, tls: tlsElsewhere(clientConfigOf(parsed).tls) })
  ),
  explain: explainWith(`Pass them with ${CREDENTIAL_FLAGS}.`)
})

/** Uses a token until the registry rejects it, and then repeats that request with a new one. */
function withTokens(
  login: BearerLogin,
  timeoutMs: number,
  transportWith: (authorization: string) => RegistryTransport
): RegistryTransport {
  let current: RegistryTransport | undefined
  const renewed: RegistryTransport = (request) =>
    fetchBearerToken(login, timeoutMs).pipe(
      Effect.mapError(({ message }) => new RegistryUnreachable({ message })),
      Effect.flatMap(({ bearer }) => {
        current = transportWith(`Bearer ${bearer}`)
        return current(request)
      })
    )
  return (request) =>
    current === undefined
      ? renewed(request)
      : Effect.flatMap(current(request), (response) =>
          response.status === 401 ? renewed(request) : Effect.succeed(response)
        )
}

/** Reads the config `schema.registry.url` of a broker. Returns undefined if it is not set. */
export const discoverRegistry = Effect.fnUntraced(function* (
  parsed: Parsed,
  kafka: KafkaClient,
  settings: RegistrySettings,
  timeoutMs: number
): Effect.fn.Return<Registry | undefined, ClientError | CliFailure> {
  const { brokers } = yield* kafka.retry(() => kafka.metadata([]))
  const { address } = yield* kafka.any
  const broker = brokers.find(({ host, port }) => `${host}:${port}` === address) ?? brokers[0]
  if (broker === undefined) return undefined
  const configs = yield* describeConfigs(kafka, { kind: "broker", name: String(broker.nodeId) })
  const text = configs.find(({ name }) => name === "schema.registry.url")?.value
  if (!text) return undefined
  const urls = parseRegistryUrls(text)
  if (urls === undefined) {
    return yield* Effect.fail(new CliFailure("The broker's schema.registry.url is not an HTTP or HTTPS URL."))
  }
  const access = yield* Effect.promise(() => accessOf(parsed))
  const tls = urls.every((url) => isOnHost(url, broker.host)) ? access.tls : tlsElsewhere(access.tls)
  const transportWith = (own: string | undefined): RegistryTransport =>
    httpTransport(urls, { authorization: discoveredAuthorization(urls, broker.host, own, access), tls, timeoutMs })
  const transport =
    settings.authorization === undefined && access.login !== undefined && "fetchToken" in access.login
      ? withTokens(access.login, timeoutMs, transportWith)
      : transportWith(settings.authorization)
  const origins = urls.map(({ origin, pathname }) => origin + pathname.replace(/\/$/, "")).join()
  return {
    urls,
    client: new RegistryClient(transport),
    explain: explainWith(`To send them to ${origins}, pass it as --schema-registry-url, with ${CREDENTIAL_FLAGS}.`)
  }
})

export async function findRegistry(parsed: Parsed): Promise<Registry> {
  const settings = await registrySettingsOf(parsed)
  const timeoutMs = timeoutOf(parsed)
  if (settings.urls !== undefined) return givenRegistry(parsed, settings.urls, settings.authorization, timeoutMs)
  const found = await withClient(parsed, (kafka) =>
    Effect.catchIf(
      discoverRegistry(parsed, kafka, settings, timeoutMs),
      (error): error is ClientError => !(error instanceof CliFailure) && error.kind === "broker",
      (cause) =>
        Effect.fail(
          new CliFailure(
            isForbidden(cause)
              ? HIDDEN_REGISTRY
              : `Cannot ask for the schema registry's URL. Pass --schema-registry-url. ${cause.message}`,
            EXIT_FAILED,
            { cause }
          )
        )
    )
  )
  if (found === undefined) throw new CliFailure(NO_REGISTRY)
  return found
}

/** Runs `program` against the registry. It connects to a broker only to ask for the registry's URL. */
export async function withRegistry<A>(
  parsed: Parsed,
  program: (client: RegistryClient) => Effect.Effect<A, RegistryError | CliFailure>
): Promise<A> {
  const { client, explain } = await findRegistry(parsed)
  return Effect.runPromise(
    Effect.mapError(program(client), (cause) =>
      cause instanceof CliFailure ? cause : new CliFailure(explain(cause), undefined, { cause })
    )
  )
}

export const isSameUrl = (a: URL, b: URL): boolean =>
  isOnHost(a, b.hostname) && a.port === b.port && a.pathname === b.pathname

/** Makes the errors say which registry and which request have failed. */
export const labeled =
  (role: string, call: Call, explain: Registry["explain"]): Call =>
  (method, url, ...rest) =>
    Effect.mapError(call(method, url, ...rest), (error) => {
      const message = `${method} ${url.split("?")[0]} failed at the ${role}. ${explain(error)}`
      return new RegistryError({ kind: error.kind, code: error.code, message })
    })
