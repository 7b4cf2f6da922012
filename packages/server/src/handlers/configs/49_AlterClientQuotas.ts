/**
 * AlterClientQuotas (key 49): sets or removes quotas. The changes to one entity are atomic.
 *
 * Versions: v1 flexible.
 *
 * Edge cases:
 * - If an entity is listed twice, the first entry is applied, and its result reports the duplicate.
 * - An entry with a duplicate key changes nothing.
 * - Removing a key that is not set is not an error, even if the key is unknown.
 * - `validateOnly` changes nothing.
 * @see KIP-546, KIP-599 (controller_mutation_rate), KIP-612 (connection_creation_rate)
 */
import { entityKey, type QuotaEntity } from "@chronik-effect/core/metadata/ClientQuotas.ts"
import type { QuotaChange } from "@chronik-effect/core/metadata/Command.ts"
import { APPLIED } from "@chronik-effect/core/metadata/Outcome.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  AlterClientQuotasApi,
  type AlterClientQuotasRequest,
  type AlterClientQuotasResponse
} from "@chronik-effect/core/protocol/messages/49_AlterClientQuotas.ts"
import { Effect } from "effect"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { rejectionOf } from "../../metadata/TopicCreation.ts"
import type { Handler } from "../request/Handler.ts"
import { changesOf, entityOf, type RequestedEntity } from "./ClientQuotaEntities.ts"

type Entry = AlterClientQuotasRequest["entries"][number]
type EntryResponse = AlterClientQuotasResponse["entries"][number]

/** A validated entry, which gets one result. Duplicates of an entity share the first entry. */
interface ValidatedEntry {
  readonly entity: ReadonlyArray<RequestedEntity>
  readonly apply: { readonly entity: QuotaEntity; readonly changes: ReadonlyArray<QuotaChange> } | undefined
  errorMessage: string | null
}

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore

  const apply = (validated: ValidatedEntry, validateOnly: boolean): Effect.Effect<EntryResponse> => {
    if (validated.apply === undefined || validated.apply.changes.length === 0) return Effect.succeed(respond(validated))
    const command = { _tag: "AlterClientQuotas", ...validated.apply } as const
    const outcome = validateOnly ? Effect.succeed(store.lackOfRoom(command) ?? APPLIED) : store.propose(command)
    return outcome.pipe(
      Effect.map((result) =>
        result._tag === "Rejected" ? { ...respond(validated), ...rejected(result) } : respond(validated)
      ),
      Effect.catchTag("MetadataError", (error) =>
        Effect.succeed({ ...respond(validated), ...rejected(rejectionOf(error)) })
      )
    )
  }

  const handler: Handler<AlterClientQuotasRequest, AlterClientQuotasResponse> = {
    api: AlterClientQuotasApi,
    handle: ({ entries, validateOnly }) =>
      Effect.suspend(() => {
        const validated = validateAll(entries)
        return Effect.forEach(validated, (one) => apply(one, validateOnly), { concurrency: "unbounded" })
      }).pipe(Effect.map((responses) => ({ throttleTimeMs: 0, entries: responses })))
  }
  return handler
})

const validateAll = (entries: ReadonlyArray<Entry>): ReadonlyArray<ValidatedEntry> => {
  const validated: Array<ValidatedEntry> = []
  const byEntity = new Map<string, ValidatedEntry>()
  for (const { entity, ops } of entries) {
    const entityOrError = entityOf(entity)
    if (typeof entityOrError === "string") {
      validated.push({ entity, apply: undefined, errorMessage: entityOrError })
      continue
    }
    const before = byEntity.get(entityKey(entityOrError))
    if (before !== undefined) {
      before.errorMessage = "The request lists this entity more than once. All entries after the first were ignored."
      continue
    }
    const keys = new Set(ops.map(({ key }) => key))
    const changes = keys.size < ops.length ? "The entry lists a key twice." : changesOf(entityOrError, ops)
    const one: ValidatedEntry = {
      entity: entityOrError.map(([entityType, entityName]) => ({ entityType, entityName })),
      apply: typeof changes === "string" ? undefined : { entity: entityOrError, changes },
      errorMessage: typeof changes === "string" ? changes : null
    }
    byEntity.set(entityKey(entityOrError), one)
    validated.push(one)
  }
  return validated
}

const rejected = (rejection: { readonly errorCode: number; readonly message: string }) => ({
  errorCode: rejection.errorCode,
  errorMessage: rejection.message
})

const respond = ({ entity, errorMessage }: ValidatedEntry): EntryResponse => ({
  errorCode: errorMessage === null ? ErrorCode.NONE : ErrorCode.INVALID_REQUEST,
  errorMessage,
  entity: entity.map(({ entityType, entityName }) => ({ entityType, entityName }))
})
