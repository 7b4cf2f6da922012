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
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  AlterClientQuotasApi,
  type AlterClientQuotasRequest,
  type AlterClientQuotasResponse
} from "@chronik-effect/core/protocol/messages/49_AlterClientQuotas.ts"
import { Effect } from "effect"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { refusalOf } from "../metadata/TopicCreation.ts"
import { type AskedEntity, changesOf, entityOf } from "./ClientQuotaEntities.ts"
import type { Handler } from "./Handler.ts"

type Entry = AlterClientQuotasRequest["entries"][number]
type EntryAnswer = AlterClientQuotasResponse["entries"][number]

/** A validated entry, which gets one result. Duplicates of an entity share the first entry. */
interface Judged {
  readonly entity: ReadonlyArray<AskedEntity>
  readonly apply: { readonly entity: QuotaEntity; readonly changes: ReadonlyArray<QuotaChange> } | undefined
  errorMessage: string | null
}

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore

  const apply = (judged: Judged): Effect.Effect<EntryAnswer> => {
    if (judged.apply === undefined || judged.apply.changes.length === 0) return Effect.succeed(answer(judged))
    return store.propose({ _tag: "AlterClientQuotas", ...judged.apply }).pipe(
      Effect.map((result) => (result._tag === "Rejected" ? { ...answer(judged), ...refused(result) } : answer(judged))),
      Effect.catchTag("MetadataError", (error) => Effect.succeed({ ...answer(judged), ...refused(refusalOf(error)) }))
    )
  }

  const handler: Handler<AlterClientQuotasRequest, AlterClientQuotasResponse> = {
    api: AlterClientQuotasApi,
    handle: ({ entries, validateOnly }) =>
      Effect.suspend(() => {
        const judged = judgeAll(entries)
        return Effect.forEach(judged, (one) => (validateOnly ? Effect.succeed(answer(one)) : apply(one)), {
          concurrency: "unbounded"
        })
      }).pipe(Effect.map((answers) => ({ throttleTimeMs: 0, entries: answers })))
  }
  return handler
})

const judgeAll = (entries: ReadonlyArray<Entry>): ReadonlyArray<Judged> => {
  const judged: Array<Judged> = []
  const byEntity = new Map<string, Judged>()
  for (const { entity, ops } of entries) {
    const named = entityOf(entity)
    if (typeof named === "string") {
      judged.push({ entity, apply: undefined, errorMessage: named })
      continue
    }
    const before = byEntity.get(entityKey(named))
    if (before !== undefined) {
      before.errorMessage = "The request lists this entity more than once. All entries after the first were ignored."
      continue
    }
    const keys = new Set(ops.map(({ key }) => key))
    const changes = keys.size < ops.length ? "The entry lists a key twice." : changesOf(named, ops)
    const one: Judged = {
      entity: named.map(([entityType, entityName]) => ({ entityType, entityName })),
      apply: typeof changes === "string" ? undefined : { entity: named, changes },
      errorMessage: typeof changes === "string" ? changes : null
    }
    byEntity.set(entityKey(named), one)
    judged.push(one)
  }
  return judged
}

const refused = (refusal: { readonly errorCode: number; readonly message: string }) => ({
  errorCode: refusal.errorCode,
  errorMessage: refusal.message
})

const answer = ({ entity, errorMessage }: Judged): EntryAnswer => ({
  errorCode: errorMessage === null ? ErrorCode.NONE : ErrorCode.INVALID_REQUEST,
  errorMessage,
  entity: entity.map(({ entityType, entityName }) => ({ entityType, entityName }))
})
