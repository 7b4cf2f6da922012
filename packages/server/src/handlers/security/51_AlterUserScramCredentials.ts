/**
 * AlterUserScramCredentials (key 51): creates, replaces or deletes SCRAM credentials.
 *
 * Versions: flexible from v0.
 *
 * The client sends the salted password. The handler derives the stored keys immediately, so the salted password never
 * reaches a log. The changes to one user are atomic. Unlike in Kafka, a request may change several mechanisms of one
 * user, as the examples for Kafka's tools do. Other nodes accept a new credential once they have applied it, shortly
 * after the response. A change that a node's settings or startup file would undo gets POLICY_VIOLATION.
 * @see KIP-554
 */

import type { AlterScramCredentials } from "@chronik-effect/core/metadata/Command.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  AlterUserScramCredentialsApi,
  type AlterUserScramCredentialsRequest,
  type AlterUserScramCredentialsResponse
} from "@chronik-effect/core/protocol/messages/51_AlterUserScramCredentials.ts"
import {
  SCRAM_ITERATIONS_MAX,
  SCRAM_ITERATIONS_MIN,
  ScramMechanism
} from "@chronik-effect/core/security/Credentials.ts"
import type { Principal } from "@chronik-effect/core/security/Principal.ts"
import { credentialOfSalted } from "@chronik-effect/platform/crypto/StoredSecrets.ts"
import { Effect } from "effect"
import { proposeSecurity } from "../../access/SecurityChanges.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { credentialChanges, makeUndoCheck } from "../../security/Revocations.ts"
import type { Handler } from "../request/Handler.ts"

type Upsertion = AlterUserScramCredentialsRequest["upsertions"][number]
type Deletion = AlterUserScramCredentialsRequest["deletions"][number]
type UserResponse = AlterUserScramCredentialsResponse["results"][number]

interface Invalid {
  readonly errorCode: ErrorCode
  readonly errorMessage: string
}

type Changes = AlterScramCredentials["changes"]
/** A user's changes, or the reason why they are invalid. */
type Validated = Changes | Invalid

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore
  const undoneBy = yield* makeUndoCheck
  const apply = Effect.fnUntraced(function* (
    user: string,
    validated: Validated,
    caller: Principal
  ): Effect.fn.Return<UserResponse> {
    if ("errorCode" in validated) return { user, ...validated }
    const { errorCode, message } =
      (yield* undoneBy(credentialChanges(user, validated), caller)) ??
      (yield* proposeSecurity(store, { _tag: "AlterScramCredentials", user, changes: validated }))
    return { user, errorCode, errorMessage: message }
  })
  const handler: Handler<AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse> = {
    api: AlterUserScramCredentialsApi,
    handle: (request, { principal }) => {
      // Validate synchronously, because the request's bytes are released when this function returns.
      const validated = validateAll(request)
      return Effect.map(
        Effect.forEach(validated, ([user, change]) => apply(user, change, principal), { concurrency: "unbounded" }),
        (results) => ({ throttleTimeMs: 0, results })
      )
    }
  }
  return handler
})

const validateAll = ({ deletions, upsertions }: AlterUserScramCredentialsRequest): ReadonlyMap<string, Validated> => {
  const validated = new Map<string, Validated>()
  for (const change of [...deletions, ...upsertions]) {
    const before = validated.get(change.name) ?? []
    if ("errorCode" in before) continue
    const next = validate(change)
    const isTwice = before.some(({ mechanism }) => mechanism === change.mechanism)
    validated.set(change.name, isTwice ? TWICE : "errorCode" in next ? next : [...before, next])
  }
  return validated
}

const TWICE: Invalid = {
  errorCode: ErrorCode.DUPLICATE_RESOURCE,
  errorMessage: "A user credential cannot be altered twice in the same request"
}

const unacceptable = (errorMessage: string): Invalid => ({ errorCode: ErrorCode.UNACCEPTABLE_CREDENTIAL, errorMessage })

const validate = (change: Upsertion | Deletion): Changes[number] | Invalid => {
  const mechanism = Object.values(ScramMechanism).find((known) => known === change.mechanism)
  if (change.name === "") return unacceptable("Username must not be empty")
  if (mechanism === undefined) {
    return { errorCode: ErrorCode.UNSUPPORTED_SASL_MECHANISM, errorMessage: "Unknown SCRAM mechanism" }
  }
  if (!("iterations" in change)) return { mechanism, credential: null }
  const { iterations, salt, saltedPassword } = change
  if (iterations < SCRAM_ITERATIONS_MIN) return unacceptable("Too few iterations")
  if (iterations > SCRAM_ITERATIONS_MAX) return unacceptable("Too many iterations")
  return { mechanism, credential: credentialOfSalted(mechanism, saltedPassword, salt, iterations) }
}
