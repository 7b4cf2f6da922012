/** Chooses what follows the source besides topics and groups. `mirror` saves the choices, and a cutover obeys them. */

import { tellsPermissions, topicUnlessHidden } from "@chronik-effect/client/admin/QuietCalls.ts"
import { seesWhole } from "@chronik-effect/client/admin/Visibility.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { httpTransport, parseRegistryUrls } from "@chronik-effect/client/registry/HttpTransport.ts"
import { callsOver } from "@chronik-effect/client/registry/RegistryCalls.ts"
import { SCHEMAS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { anonymous } from "@chronik-effect/core/security/Principal.ts"
import { flagText } from "@chronik-effect/core/text/Command.ts"
import { readChoice } from "@chronik-effect/platform/input/Values.ts"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { aclFollower } from "@chronik-effect/transfer/mirror/settings/Acls.ts"
import { exposureFollower } from "@chronik-effect/transfer/mirror/settings/Exposure.ts"
import { quotaFollower } from "@chronik-effect/transfer/mirror/settings/Quotas.ts"
import { schemaFollower } from "@chronik-effect/transfer/mirror/settings/Schemas.ts"
import { userDifferences } from "@chronik-effect/transfer/mirror/settings/Users.ts"
import { type Review, reviewing } from "@chronik-effect/transfer/mirror/state/Entries.ts"
import type { Follower, Mirror } from "@chronik-effect/transfer/mirror/state/Mirror.ts"
import { hasRegistry } from "@chronik-effect/transfer/mirror/topics/TopicTarget.ts"
import { topicUnknowns } from "@chronik-effect/transfer/mirror/topics/UnknownConfigs.ts"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import type { Parsed } from "../../args/Command.ts"
import { accessOf, type ClientAccess, passwordLogin } from "../../connect/ClientAccess.ts"
import type { ClientConfig } from "../../connect/CommandConfig.ts"
import { authorizationIn, registrySettingsOf } from "../../connect/RegistrySettings.ts"
import {
  discoverRegistry,
  explainWith,
  givenRegistry,
  isSameUrl,
  labeled,
  tlsElsewhere
} from "../../connect/WithRegistry.ts"

const CHOICES = "followers"
const Choices = Schema.Struct({ skipped: Schema.Array(Schema.String), registry: Schema.optional(Schema.String) })
const PROPERTIES = "schema.registry.url and basic.auth.user.info or bearer.auth.token"
const SOURCE_LOGIN = `Set ${PROPERTIES} in --from-command-config.`

interface SourceRegistry {
  readonly urls: ReadonlyArray<URL>
  readonly authorization: string | undefined
}

/** Turns the usage errors that readers of flags throw into failures. */
const reading = <A>(read: () => A | Promise<A>): Effect.Effect<A, CliFailure> =>
  Effect.catchDefect(
    Effect.promise(async () => read()),
    (error) => (error instanceof CliFailure ? Effect.fail(error) : Effect.die(error))
  )

/** Returns a warning for each `--skip` of the last start that this one lacks. */
export const forgottenSkips = ({ flags }: Parsed, { state }: Mirror): ReadonlyArray<string> =>
  (state.get(CHOICES, Choices)?.skipped ?? [])
    .filter((kind) => !flags.get("skip")?.some((given) => given.toLowerCase() === kind))
    .filter((kind) => kind !== "schemas" || !flags.has("from-schema-registry"))
    .map((kind) => `The last start had ${flagText({ "--skip": kind })}, but this one does not.`)

function choicesOf(
  parsed: Parsed,
  mirror: Mirror,
  { properties }: ClientConfig,
  isCutover: boolean
): { skipped: ReadonlyArray<string>; registry?: SourceRegistry } {
  const saved = mirror.state.get(CHOICES, Choices)
  const [inFlag, inFile] = [
    parsed.flags.get("from-schema-registry")?.[0],
    properties.get("schema.registry.url") || undefined
  ]
  const skipped: Array<string> = (parsed.flags.get("skip") ?? []).map((kind) =>
    readChoice(kind, "--skip", ["acls", "quotas", "schemas"])
  )
  if (inFlag !== undefined && skipped.includes("schemas"))
    throw usage("--from-schema-registry cannot be combined with --skip schemas.")
  if (isCutover && saved) skipped.push(...saved.skipped.filter((kind) => kind !== "schemas" || inFlag === undefined))
  const text = inFlag ?? (isCutover ? saved?.registry : undefined) ?? inFile ?? saved?.registry
  if (text === undefined || skipped.includes("schemas")) return { skipped }
  const urls = parseRegistryUrls(text)
  // The text is not quoted, because it may contain a password.
  if (!urls?.length) throw usage("The URL of the source's schema registry must start with http:// or https://.")
  const fileUrls = parseRegistryUrls(inFile ?? "") ?? []
  if (publicText(fileUrls) === publicText(urls) && !urls.some(({ username }) => username))
    return { skipped, registry: { urls: fileUrls, authorization: authorizationIn(properties) } }
  // The saved URL comes from the target, which must not decide where the source's credentials go.
  const authorization = inFlag !== undefined && inFile === undefined ? authorizationIn(properties) : undefined
  if (!isCutover && (authorization || urls.some(({ username }) => username))) {
    mirror.warn(
      `Credentials are not saved, so the cutover needs --from-schema-registry too. To avoid that, set ${PROPERTIES} in --from-command-config.`
    )
  }
  return { skipped, registry: { urls, authorization } }
}

const publicText = (urls: ReadonlyArray<URL>): string => urls.map(({ origin, pathname }) => origin + pathname).join()

const registryCalls = Effect.fnUntraced(function* (
  parsed: Parsed,
  { target }: Mirror,
  { urls, authorization }: SourceRegistry,
  { tls }: ClientConfig
) {
  const { timeoutMs } = target
  const settings = yield* reading(() => registrySettingsOf(parsed))
  const here = settings.urls
    ? givenRegistry(parsed, settings.urls, settings.authorization, timeoutMs)
    : yield* discoverRegistry(parsed, target, settings, timeoutMs)
  if (here === undefined || urls.some((url) => here.urls.some((other) => isSameUrl(url, other)))) {
    const why = here
      ? "The source's schema registry is also the target's. Correct its URL"
      : 'The target has no schema registry. Start it with "serve --schema-registry"'
    return yield* Effect.fail(new CliFailure(`${why}, or pass --skip schemas.`))
  }
  const source = callsOver(httpTransport(urls, { authorization, tls: tlsElsewhere(tls), timeoutMs, keepsAlive: true }))
  return {
    from: labeled("source", source, explainWith(SOURCE_LOGIN)),
    to: labeled("target", here.client.call, explainWith(`Set ${PROPERTIES} in --command-config.`))
  }
})

/** A target without a registry leaves the clients with the source's, so only a second registry is a problem. */
const overlookedRegistry = Effect.fnUntraced(function* ({
  source,
  target
}: Mirror): Effect.fn.Return<Review, ClientError> {
  if (!(yield* topicUnlessHidden(source, SCHEMAS_TOPIC))?.partitions.length) return {}
  if (yield* hasRegistry(target, yield* target.retry(() => target.metadata([]))))
    return { problems: [{ _tag: "registry-overlooked" }] }
  return {
    differences: [
      `The source has a schema registry (the topic ${SCHEMAS_TOPIC}), whose schemas are not copied. Pass --from-schema-registry URL or --skip schemas.`
    ]
  }
})

/** Kafka's ACLs do not apply to any other registry. */
const hiddenSubjects = Effect.fnUntraced(function* ({ source }: Mirror): Effect.fn.Return<Review, ClientError> {
  const hasAcls = yield* source.at(toAny(), (at) => Effect.succeed(tellsPermissions(at)))
  return !hasAcls || (yield* seesWhole(source, "subjects")) ? {} : { unknowns: [{ _tag: "source-may-hide-subjects" }] }
})

/** Only the broker knows the user of a token or a certificate. */
const userOf = ({ login, tls }: ClientAccess): string | undefined =>
  login ? passwordLogin({ login })?.user : tls?.cert || tls?.pfx ? undefined : anonymous.name

/** Writes nothing. The first `sync` saves the choices. */
export const followersOf = Effect.fnUntraced(function* (
  parsed: Parsed,
  mirror: Mirror,
  sourceConfig: ClientConfig,
  isCutover: boolean
): Effect.fn.Return<ReadonlyArray<Follower>, ClientError | CliFailure> {
  const { skipped, registry } = yield* reading(() => choicesOf(parsed, mirror, sourceConfig, isCutover))
  const calls = registry && (yield* registryCalls(parsed, mirror, registry, sourceConfig))
  const user = userOf(yield* reading(() => accessOf(parsed)))
  const sourceUser = userOf(yield* reading(() => accessOf(parsed, "from-")))
  const choices = { skipped, registry: registry && publicText(registry.urls) }
  const save = Effect.suspend(() => Effect.as(mirror.state.set([[CHOICES, choices]]), {}))
  const notCopied = Effect.zipWith(
    userDifferences(mirror, registry !== undefined),
    registry || skipped.includes("schemas") ? Effect.succeed<Review>({}) : overlookedRegistry(mirror),
    (users, schemas) => ({ ...schemas, differences: [...users, ...(schemas.differences ?? [])] })
  )
  return [
    reviewing(mirror, (topics) =>
      topics && !isCutover
        ? save
        : Effect.zipWith(notCopied, topicUnknowns(mirror, topics), (known, unknowns) => ({ ...known, unknowns }))
    ),
    ...(skipped.includes("acls") ? [] : [aclFollower(mirror, user, sourceUser), exposureFollower(mirror, sourceUser)]),
    ...(skipped.includes("quotas") ? [] : [quotaFollower(mirror, user)]),
    ...(calls
      ? [reviewing(mirror, () => hiddenSubjects(mirror)), schemaFollower(mirror, calls.from, calls.to, isCutover)]
      : [])
  ]
})
