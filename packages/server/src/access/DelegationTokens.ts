/**
 * Delegation tokens (KIP-48): secrets that expire. A user authenticates in another way, creates a token, and gives it
 * to their workers.
 *
 * A token's secret is derived from its id and is never stored. An expired token is listed for
 * `delegation.token.expiry.check.interval.ms`, or until the next token is created, which removes it from the metadata.
 */

import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import type { SecurityCommand } from "@chronik-effect/core/metadata/Command.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { INT64_MAX } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import type { DelegationToken } from "@chronik-effect/core/security/Credentials.ts"
import { hasExpired, NEVER_MS, TOKENS_MAX, tokenTime } from "@chronik-effect/core/security/Credentials.ts"
import {
  anonymous,
  NODE,
  type Principal,
  principalText,
  samePrincipal
} from "@chronik-effect/core/security/Principal.ts"
import { tokenSecret } from "@chronik-effect/platform/crypto/StoredSecrets.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { Effect, HashMap } from "effect"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { type ProposalResult, proposeSecurity } from "./SecurityChanges.ts"

/** A token together with its secret (the HMAC). */
export interface TokenWithSecret extends DelegationToken {
  readonly secret: Uint8Array
}

export type Outcome<A> = A | ErrorCode

/**
 * Whether the principal may send token requests. Anonymous clients and clients that authenticated with a token may not.
 */
export const mayRequestTokens = (principal: Principal): boolean =>
  !principal.token && !samePrincipal(principal, anonymous)

/** A node may renew and expire any token, because it acts for the operator at the admin port. */
const isRenewer = (token: DelegationToken, who: Principal): boolean =>
  who.type === NODE || [token.owner, ...token.renewers].includes(principalText(who))

/**
 * Returns the timestamp for an error response. To match Kafka, it is -1 for the errors that a Kafka broker raises, and
 * 0 for the errors that a Kafka controller raises.
 */
export const rejectedTime = (errorCode: ErrorCode): number =>
  errorCode === ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED ||
  errorCode === ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED
    ? -1
    : 0

/** Returns a token's time for a response. The cast is safe, because the codec takes a bigint for a large int64. */
export const responseTime = (ms: number): number => (ms >= NEVER_MS ? (INT64_MAX as unknown as number) : ms)

export interface NewToken {
  readonly owner: string
  readonly requester: string
  readonly renewers: ReadonlyArray<string>
  /** 0 or less means the broker's maximum. */
  readonly maxLifetimeMs: number
}

export class DelegationTokens {
  readonly #store: MetadataStore["Service"]
  readonly #now: () => number
  readonly #secrets = new Map<string, Buffer>()

  constructor(store: MetadataStore["Service"], now: () => number) {
    this.#store = store
    this.#now = now
  }

  get #broker(): BrokerConfig {
    return this.#store.brokerConfig()
  }
  get #image(): MetadataImage {
    return this.#store.image()
  }

  get enabled(): boolean {
    return this.#secretKey !== ""
  }
  get #secretKey(): string {
    return this.#broker.text("delegation.token.secret.key") ?? ""
  }

  #secretOf(tokenId: string): Buffer {
    const known = this.#secrets.get(tokenId)
    if (known !== undefined) return known
    if (this.#secrets.size >= 2 * TOKENS_MAX) this.#secrets.clear()
    const secret = Buffer.from(tokenSecret(this.#secretKey, tokenId))
    this.#secrets.set(tokenId, secret)
    return secret
  }

  #listed(): ReadonlyArray<DelegationToken> {
    const sinceMs = this.#now() - this.#broker.integer("delegation.token.expiry.check.interval.ms")
    return [...HashMap.values(this.#image.delegationTokens)].filter((token) => !hasExpired(token, sinceMs))
  }

  /** Returns the end of a period that a client has asked for, within the limit of this config. 0 or less means the limit. */
  #endOf(nowMs: number, periodMs: number, config: string): number {
    const longest = this.#broker.integer(config)
    return tokenTime(nowMs + (periodMs > 0 ? Math.min(longest, tokenTime(periodMs)) : longest))
  }

  /** Returns the tokens that match the predicate. */
  list(matches: (token: DelegationToken) => boolean): ReadonlyArray<TokenWithSecret> {
    return this.#listed()
      .filter(matches)
      .map((token) => ({ ...token, secret: this.#secretOf(token.tokenId) }))
  }

  create(request: NewToken): Effect.Effect<Outcome<TokenWithSecret>> {
    const nowMs = this.#now()
    const expired = [...HashMap.values(this.#image.delegationTokens)]
      .filter((token) => hasExpired(token, nowMs))
      .map(({ tokenId }) => tokenId)
    if (HashMap.size(this.#image.delegationTokens) - expired.length >= TOKENS_MAX) {
      return Effect.succeed(ErrorCode.POLICY_VIOLATION)
    }
    const maxMs = this.#endOf(nowMs, request.maxLifetimeMs, "delegation.token.max.lifetime.ms")
    const token: DelegationToken = {
      tokenId: newTokenId(),
      owner: request.owner,
      requester: request.requester,
      renewers: request.renewers,
      issuedMs: nowMs,
      maxMs,
      expiresMs: Math.min(maxMs, nowMs + this.#broker.integer("delegation.token.expiry.time.ms"))
    }
    const cleaned: Effect.Effect<ProposalResult | undefined> =
      expired.length === 0
        ? Effect.succeed(undefined)
        : this.#propose({ _tag: "RemoveDelegationTokens", tokenIds: expired })
    return cleaned.pipe(
      Effect.andThen(this.#propose({ _tag: "PutDelegationToken", token })),
      Effect.map(({ errorCode }) =>
        errorCode === ErrorCode.NONE ? { ...token, secret: this.#secretOf(token.tokenId) } : errorCode
      )
    )
  }

  /** Renews a token and returns its new expiry time. */
  renew(secret: Uint8Array, who: Principal, periodMs: number): Effect.Effect<Outcome<{ readonly expiresMs: number }>> {
    const token = this.#bySecret(secret)
    const nowMs = this.#now()
    if (token === undefined) return Effect.succeed(ErrorCode.DELEGATION_TOKEN_NOT_FOUND)
    if (hasExpired(token, nowMs)) return Effect.succeed(ErrorCode.DELEGATION_TOKEN_EXPIRED)
    if (!isRenewer(token, who)) return Effect.succeed(ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH)
    return this.#setExpiry(token, this.#endOf(nowMs, periodMs, "delegation.token.expiry.time.ms"))
  }

  /** Sets a token's expiry time. A negative period expires it immediately. */
  expire(secret: Uint8Array, who: Principal, periodMs: number): Effect.Effect<Outcome<{ readonly expiresMs: number }>> {
    const token = this.#bySecret(secret)
    const nowMs = this.#now()
    if (token === undefined) return Effect.succeed(ErrorCode.DELEGATION_TOKEN_NOT_FOUND)
    if (!isRenewer(token, who)) return Effect.succeed(ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH)
    if (periodMs < 0) {
      return Effect.map(
        this.#propose({ _tag: "RemoveDelegationTokens", tokenIds: [token.tokenId] }),
        ({ errorCode }) => (errorCode === ErrorCode.NONE ? { expiresMs: nowMs } : errorCode)
      )
    }
    if (hasExpired(token, nowMs)) return Effect.succeed(ErrorCode.DELEGATION_TOKEN_EXPIRED)
    return this.#setExpiry(token, tokenTime(nowMs + tokenTime(periodMs)))
  }

  #setExpiry(token: DelegationToken, untilMs: number): Effect.Effect<Outcome<{ readonly expiresMs: number }>> {
    const expiresMs = Math.min(token.maxMs, untilMs)
    return Effect.map(this.#propose({ _tag: "PutDelegationToken", token: { ...token, expiresMs } }), ({ errorCode }) =>
      errorCode === ErrorCode.NONE ? { expiresMs } : errorCode
    )
  }

  #bySecret(secret: Uint8Array): DelegationToken | undefined {
    const wanted = Buffer.from(secret)
    return this.#listed().find(({ tokenId }) => wanted.equals(this.#secretOf(tokenId)))
  }

  #propose(command: SecurityCommand): Effect.Effect<ProposalResult> {
    return proposeSecurity(this.#store, command)
  }
}

/** Returns an id in Kafka's format. It never starts with "-", which command-line tools would parse as a flag. */
const newTokenId = (): string => {
  const id = Buffer.from(runtime.randomBytes(16)).toString("base64url")
  return id.startsWith("-") ? newTokenId() : id
}

export const makeDelegationTokens = Effect.gen(function* () {
  const clock = yield* Effect.clockWith(Effect.succeed)
  return new DelegationTokens(yield* MetadataStore, () => clock.currentTimeMillisUnsafe())
})
