/** The plans for changes in a schema registry. */

import { ifMissing, RegistryError, segmentOf } from "@chronik-effect/client/registry/RegistryCalls.ts"
import type { RegistryClient } from "@chronik-effect/client/registry/RegistryClient.ts"
import type { Finding, Sentences } from "@chronik-effect/core/model/Reason.ts"
import { readOnlyProblem } from "@chronik-effect/schemas/registry/Settings.ts"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import { levelLabel } from "../engine/Checks.ts"
import { type ChangeOf, counted, type Kind, listed, noticesFrom } from "../engine/Plan.ts"
import { changeRejected } from "../engine/Rejections.ts"

type Deletion = ChangeOf<"deleteSubject" | "deleteSchemaVersion">
type SchemaKind<C, Seen, Result = void> = Kind<C, Seen, Result, RegistryClient, RegistryError>

interface Versions {
  readonly versions: ReadonlyArray<number> | undefined
  /** The schema id of the last of them. After a permanent deletion, a version's number is used again. */
  readonly lastId: number | undefined
  /** Why the registry will reject the deletion. */
  readonly obstacle: string | undefined
}

type SchemaReason =
  | { readonly _tag: "records-undecodable"; readonly subject: string }
  | { readonly _tag: "weaker-compatibility"; readonly subject: string | null; readonly to: string }

const SENTENCES: Sentences<SchemaReason> = {
  "records-undecodable": ({ subject }) =>
    `Records that use a deleted schema of ${subject} can no longer be decoded, unless another subject has it.`,
  "weaker-compatibility": ({ to }) =>
    `With ${to}, the registry will accept schemas that it rejects now, and that can break consumers.`
}

const VERSION_NOT_FOUND = 40402

const versionOf = (change: Deletion): number | undefined =>
  change.call === "deleteSubject" ? undefined : change.version

/** The REST API cannot validate a change, so this asks the registry for what forbids one. Not every registry has modes. */
const readOnlyObstacle = (
  registry: RegistryClient,
  subject: string | null
): Effect.Effect<string | undefined, RegistryError> =>
  registry.mode(subject).pipe(
    Effect.map((mode) => readOnlyProblem(mode, subject)),
    ifMissing(() => Effect.undefined)
  )

/** A reference from another deleted version is no obstacle. */
const referenceObstacle = Effect.fnUntraced(function* (
  registry: RegistryClient,
  { subject, permanent }: Deletion,
  versions: ReadonlyArray<number>
) {
  const [url, query] = [`/subjects/${yield* segmentOf(subject)}/versions`, permanent ? "?deleted=true" : ""]
  for (const version of versions) {
    const ids = yield* registry
      .call("GET", `${url}/${version}/referencedby${query}`, Schema.Array(Schema.Int))
      .pipe(ifMissing(() => Effect.succeed([])))
    for (const id of ids) {
      const places = yield* registry.placesOf(id).pipe(ifMissing(() => Effect.succeed([])))
      if (places.length > 0 && places.every((one) => one.subject === subject && versions.includes(one.version)))
        continue
      return `The schema with id ${id} references version ${version}. Delete that schema first${permanent ? ", permanently" : ""}.`
    }
  }
  return undefined
})

const rejectionsOf = (obstacle: string | undefined): ReadonlyArray<Finding> =>
  obstacle === undefined ? [] : [changeRejected(obstacle)]

const deletion: SchemaKind<Deletion, Versions, { readonly versions: ReadonlyArray<number> }> = {
  observe: Effect.fnUntraced(function* (registry, change, look) {
    const [{ subject, permanent = false }, version] = [change, versionOf(change)]
    const url = `/subjects/${yield* segmentOf(subject)}/versions${permanent ? "?deleted=true" : ""}`
    const all = yield* Effect.catchIf(
      registry.call("GET", url, Schema.Array(Schema.Int)),
      // Not every registry lists the versions that are soft-deleted.
      ({ kind }) => kind === "rejected" || (kind === "missing" && permanent),
      (error) => look({ _tag: "schema-versions", subject }, Effect.fail(error))
    )
    if (version !== undefined && !permanent && all?.includes(version) === false) {
      const message = `Version ${version} not found. Subject ${subject} has the versions ${listed(all.map(String))}.`
      return yield* new RegistryError({ kind: "missing", code: VERSION_NOT_FOUND, message })
    }
    const versions = version === undefined ? all?.toSorted((a, b) => a - b) : [version]
    const last =
      versions && (yield* look({ _tag: "schema", subject }, registry.version(subject, versions.at(-1), permanent)))
    const obstacles = Effect.filterOrElse(
      readOnlyObstacle(registry, subject),
      (found) => found !== undefined,
      () => referenceObstacle(registry, change, versions ?? [])
    )
    const obstacle = last && (yield* look({ _tag: "acceptance" }, obstacles))
    return { versions, lastId: last?.id, obstacle }
  }),
  decide: ({ versions, lastId, obstacle }, change) => {
    const { subject, permanent } = change
    const which = versions ? `${counted(versions.length, "version")} (${listed(versions.map(String))})` : "all versions"
    const text = `Subject ${subject} will lose ${which}${permanent ? " permanently" : ". Existing records can still be decoded"}.`
    return {
      change,
      effects: [{ kind: "schemas", name: subject, count: versions?.length, text }],
      warnings: [
        ...noticesFrom(SENTENCES, [permanent && { _tag: "records-undecodable", subject }]),
        ...rejectionsOf(obstacle)
      ],
      basis: { [`the versions of ${subject}`]: versions?.join(), [`the schema id of ${subject}`]: lastId?.toString() }
    }
  },
  perform: (registry, change) =>
    Effect.map(registry.delete(change.subject, versionOf(change), change.permanent ?? false), (versions) => ({
      versions
    }))
}

const checksOf = (level: string): ReadonlyArray<string> =>
  level
    .replace("FULL", "BACKWARD_FORWARD")
    .split("_")
    .filter((check) => check !== "NONE")

type Level =
  { readonly compatibility: string; readonly inherited: boolean; readonly obstacle: string | undefined } | undefined

const setCompatibility: SchemaKind<ChangeOf<"setCompatibility">, Level> = {
  observe: Effect.fnUntraced(function* (registry, { subject }, look) {
    const level = yield* look({ _tag: "compatibility", subject }, registry.compatibility(subject ?? undefined))
    return level && { ...level, obstacle: yield* look({ _tag: "acceptance" }, readOnlyObstacle(registry, subject)) }
  }),
  decide: (level, change) => {
    const [{ subject, compatibility: to }, from] = [change, level?.compatibility]
    const was = level && `${level.inherited ? "the default " : ""}${from}`
    const text = `The ${levelLabel(subject)} will change from ${was ?? "an unknown value"} to ${to}.`
    const isWeaker = from === undefined ? to === "NONE" : checksOf(from).some((check) => !checksOf(to).includes(check))
    return {
      change,
      effects: from === to && !level?.inherited ? [] : [{ kind: "value", name: subject ?? undefined, from, to, text }],
      warnings: [
        ...noticesFrom(SENTENCES, [isWeaker && { _tag: "weaker-compatibility", subject, to }]),
        ...rejectionsOf(level?.obstacle)
      ],
      basis: { [`the ${levelLabel(subject)}`]: was }
    }
  },
  perform: (registry, { subject, compatibility }) => registry.setCompatibility(subject ?? undefined, compatibility)
}

export const SCHEMA_KINDS = { deleteSubject: deletion, deleteSchemaVersion: deletion, setCompatibility }
