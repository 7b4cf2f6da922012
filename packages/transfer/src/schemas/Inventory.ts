/**
 * Reads everything that a registry holds, with GET requests only. Old registries ignore the parameters that they do not
 * know, and lack some routes.
 */

import type { Call, RegistryError } from "@chronik-effect/client/registry/RegistryCalls.ts"
import { absent, Body, Place } from "@chronik-effect/client/registry/RegistryClient.ts"
import { SCHEMA_TYPES } from "@chronik-effect/schemas/model/SchemaFormat.ts"
import type { JsonObject, Scope, Version } from "@chronik-effect/schemas/registry/Records.ts"
import {
  contextOf,
  DEFAULT_CONTEXT,
  GLOBAL_SCOPE,
  localName,
  qualify
} from "@chronik-effect/schemas/registry/Subject.ts"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"

export interface Settings {
  readonly config: JsonObject
  readonly mode: string | undefined
}

export interface Inventory {
  readonly versions: ReadonlyArray<Version>
  readonly settings: ReadonlyMap<Scope, Settings>
  /** The highest id that each context has given out. */
  readonly maxIds: ReadonlyMap<string, number>
}

export const CONCURRENTLY = { concurrency: 8 } as const
/** The subject for schemas that the source returns by id, but lists under no subject. */
export const UNLISTED = "_unlisted"
/** Old registries reserve ids in batches of 20, and skip the rest of a batch when they restart. */
const GAP_MAX = 40

type Read<A> = Effect.Effect<A, RegistryError>

const Fields = Schema.Record(Schema.String, Schema.Unknown)
const Found = Schema.Struct({
  ...Body.fields,
  schemaType: absent(Schema.Literals(SCHEMA_TYPES)),
  guid: absent(Schema.String),
  metadata: absent(Fields),
  ruleSet: absent(Fields),
  maxId: absent(Schema.Int)
})
const Listed = Schema.Struct({ ...Found.fields, ...Place.fields, id: Schema.Int })
const Aliased = Schema.Struct({ ...Place.fields, aliases: absent(Schema.Array(Schema.String)) })
const Mode = Schema.Struct({ mode: absent(Schema.String) })

export const pathOf = (route: string, scope: Scope): string =>
  scope === null ? `/${route}` : `/${route}/${encodeURIComponent(scope.toWellFormed())}`

/** For a route that it lacks, a registry may return its web server's own error page. */
const optional = <A>(read: Read<A>): Read<A | undefined> =>
  Effect.catchIf(
    read,
    ({ kind, code }) => kind === "missing" || code === 404 || code === 405,
    () => Effect.succeed(undefined)
  )

/** A registry may shorten a list without saying so. One that ignores `offset` repeats the first page. */
const allPages = Effect.fnUntraced(function* <A>(call: Call, url: string, item: Schema.Codec<A, unknown>) {
  const all = new Map<string, A>()
  for (let offset = -1; offset < all.size;) {
    offset = all.size
    for (const one of yield* call("GET", `${url}&offset=${offset}`, Schema.Array(item)))
      all.set(JSON.stringify(one), one)
  }
  return [...all.values()]
})

const listOrNone = <A>(call: Call, url: string, item: Schema.Codec<A, unknown>): Read<ReadonlyArray<A>> =>
  Effect.map(optional(allPages(call, url, item)), (all) => all ?? [])

const versionFrom = (found: typeof Listed.Type, deleted: boolean): Version => ({
  subject: found.subject,
  version: found.version,
  id: found.id,
  guid: found.guid || undefined,
  schemaType: found.schemaType ?? "AVRO",
  schema: found.schema,
  references: found.references ?? [],
  metadata: found.metadata ?? undefined,
  ruleSet: found.ruleSet ?? undefined,
  deleted
})

const versionsOf = Effect.fnUntraced(function* (call: Call, subject: string) {
  const url = `${pathOf("subjects", subject)}/versions`
  const all = yield* listOrNone(call, `${url}?deleted=true`, Schema.Int)
  const live = new Set(yield* listOrNone(call, `${url}?deleted=false`, Schema.Int))
  return yield* Effect.forEach(all, (version) =>
    Effect.map(call("GET", `${url}/${version}?deleted=true`, Listed), (found) =>
      versionFrom({ ...found, subject }, !live.has(version))
    )
  )
})

/** The routes of an alias lead to another subject, so only a search finds its own versions. */
const versionsBehindAlias = Effect.fnUntraced(function* (call: Call, subject: string) {
  const search = (deleted: boolean) =>
    Effect.map(
      allPages(call, `/schemas?subjectPrefix=${encodeURIComponent(subject)}&deleted=${deleted}&limit=10`, Listed),
      (all) => all.filter((one) => one.subject === subject)
    )
  const live = new Set((yield* search(false)).map(({ version }) => version))
  return (yield* search(true)).map((found) => versionFrom(found, !live.has(found.version)))
})

/** Reads all versions with a few searches. Returns undefined if the registry cannot search all its subjects. */
export const searchVersions = Effect.fnUntraced(
  function* (call: Call): Effect.fn.Return<ReadonlyArray<Version> | undefined, RegistryError> {
    const search = <A>(deleted: boolean, item: Schema.Codec<A, unknown>) =>
      allPages(call, `/schemas?subjectPrefix=:*:&deleted=${deleted}&limit=500`, item)
    const subjects = yield* allPages(call, "/subjects?deleted=true", Schema.String)
    const all = yield* search(true, Listed)
    const found = new Set(all.map(({ subject }) => subject))
    if (!subjects.every((subject) => found.has(subject))) return undefined
    const live = new Set((yield* search(false, Place)).map(({ subject, version }) => `${version} ${subject}`))
    return all.map((one) => versionFrom(one, !live.has(`${one.version} ${one.subject}`)))
  },
  (read) =>
    Effect.catchIf(
      optional(read),
      ({ kind }) => kind === "rejected",
      () => Effect.succeed(undefined)
    )
)

export const configOf = (call: Call, scope: Scope): Read<JsonObject | undefined> =>
  optional(call("GET", pathOf("config", scope), Fields))

export const settingsOf = (call: Call, scope: Scope): Read<readonly [Scope, Settings]> =>
  Effect.zipWith(
    configOf(call, scope),
    optional(call("GET", pathOf("mode", scope), Mode)),
    (config = {}, found) => [scope, { config, mode: found?.mode ?? undefined }] as const
  )

/** Returns what a consumer gets for a version's id or GUID. */
export const schemaBy = (
  call: Call,
  by: "id" | "guid",
  { subject, id, guid }: Pick<Version, "subject" | "id" | "guid">
): Read<typeof Found.Type | undefined> => {
  const context = contextOf(subject)
  const query = context === DEFAULT_CONTEXT ? "" : `&subject=${encodeURIComponent(qualify("", context))}`
  return optional(
    call("GET", by === "id" ? `/schemas/ids/${id}?fetchMaxId=true${query}` : `/schemas/guids/${guid}`, Found)
  )
}

const maxIdsOf = Effect.fnUntraced(function* (call: Call, versions: ReadonlyArray<Version>) {
  const maxIds = new Map<string, number>()
  for (const [context, all] of Map.groupBy(versions, ({ subject }) => contextOf(subject))) {
    const last = all.reduce((a, b) => (a.id > b.id ? a : b))
    maxIds.set(context, Math.max(last.id, (yield* schemaBy(call, "id", last))?.maxId ?? 0))
  }
  return maxIds
})

/**
 * No route lists settings, so this reads those of the registry, its subjects, their contexts and `scopes`. A quick read
 * has all versions too, but reads only one subject's settings per context: the subject that reserves the context's ids.
 */
export const readInventory = Effect.fnUntraced(function* (
  call: Call,
  scopes: Iterable<Scope>,
  isQuick = false
): Effect.fn.Return<Inventory, RegistryError> {
  const found = isQuick ? yield* searchVersions(call) : undefined
  const subjects = found
    ? [...Map.groupBy(found, ({ subject }) => contextOf(subject)).values()].map(([first]) => first!.subject)
    : yield* allPages(call, "/subjects?deleted=true", Schema.String)
  const contexts = subjects.map((subject) => qualify("", contextOf(subject)) || null)
  const allScopes = new Set([null, ...contexts, ...subjects, ...scopes])
  const settings = new Map(yield* Effect.forEach(allScopes, (scope) => settingsOf(call, scope), CONCURRENTLY))
  const read = (subject: string) =>
    (settings.get(subject)!.config.alias ? versionsBehindAlias : versionsOf)(call, subject)
  const versions = found ?? (yield* Effect.forEach(subjects, read, CONCURRENTLY)).flat()
  return { versions, settings, maxIds: yield* maxIdsOf(call, versions) }
})

/** Tries the ids near the listed ones. Before version 5.5, Confluent's registry returns a deleted schema only by id. */
const unlistedVersions = Effect.fnUntraced(function* (call: Call, listed: ReadonlyArray<Version>) {
  const probe = (id: number) => schemaBy(call, "id", { subject: UNLISTED, id, guid: undefined })
  const unlisted: Array<Version> = []
  // Some registries deny access to an id that does not exist. In the others, a denial means an incomplete copy.
  const unused = yield* Effect.result(probe(2 ** 31 - 1))
  if (unused._tag === "Failure") return unused.failure.kind === "rejected" ? unlisted : yield* unused.failure
  const tried = new Set(listed.map(({ id }) => id))
  for (let found = [0, ...tried]; found.length > 0;) {
    const near = found.flatMap((id) => Array.from({ length: 2 * GAP_MAX + 1 }, (_, i) => id + i - GAP_MAX))
    const ids = [...new Set(near)].filter((id) => id >= 0 && id < 2 ** 31 - 1 && !tried.has(id))
    const bodies = yield* Effect.forEach(ids, probe, CONCURRENTLY)
    found = ids.filter((_, i) => bodies[i] !== undefined)
    for (const [i, id] of ids.entries()) {
      tried.add(id)
      if (bodies[i]) unlisted.push(versionFrom({ ...bodies[i], subject: UNLISTED, version: id + 1, id }, true))
    }
  }
  return unlisted
})

/** Returns settings that have the same effect in the built-in registry. */
const portableSettings = Effect.fnUntraced(function* (call: Call, { settings, versions }: Inventory) {
  const global = settings.get(null)!
  // Some registries return the global mode for a subject that has none.
  const echoes =
    global.mode !== "READONLY" &&
    versions.every(({ subject, deleted }) => deleted || (settings.get(subject) ?? global).mode === global.mode)
  const portable = new Map<Scope, Settings>()
  for (const [scope, own] of settings) {
    // In Confluent's registry, a context does not inherit the default context's config.
    const inherits = scope === null || (localName(scope) === "" && own.config.compatibilityLevel === undefined)
    const effective = inherits
      ? yield* optional(call("GET", `${pathOf("config", scope)}?defaultToGlobal=true`, Fields))
      : undefined
    const matchesGlobal = effective?.compatibilityLevel === portable.get(null)?.config.compatibilityLevel
    const mode = echoes && own.mode === global.mode ? undefined : own.mode
    portable.set(scope, { config: matchesGlobal ? own.config : (effective ?? own.config), mode })
  }
  return portable
})

/** Like `readInventory`, but also finds aliases and unlisted schemas. With `only`, the read is quick. */
export const readSource = Effect.fnUntraced(function* (
  call: Call,
  only?: ReadonlyArray<Scope>
): Effect.fn.Return<Inventory, RegistryError> {
  const aliased = yield* listOrNone(call, "/schemas?subjectPrefix=:*:&aliases=true&latestOnly=true&limit=100", Aliased)
  const contexts = (yield* optional(call("GET", "/contexts", Schema.Array(Schema.String)))) ?? []
  const scopes = [
    ...(only ?? []),
    ...contexts.map((one) => qualify("", one) || null),
    ...aliased.flatMap(({ aliases }) => aliases ?? [])
  ]
  const listed = yield* readInventory(
    call,
    scopes.filter((scope) => scope !== GLOBAL_SCOPE),
    only !== undefined
  )
  const versions = [...listed.versions, ...(yield* unlistedVersions(call, listed.versions))]
  const settings = yield* portableSettings(call, listed)
  if (versions.length > listed.versions.length) settings.set(UNLISTED, { config: {}, mode: undefined })
  return { versions, settings, maxIds: yield* maxIdsOf(call, versions) }
})
