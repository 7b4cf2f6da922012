/**
 * SASL/OAUTHBEARER (RFC 7628): authentication with a signed token (JWT). The issuer's keys come from a file or a URL.
 *
 * The principal is the token's `sub` claim, or another configured claim, and the session lasts until the token expires.
 * An invalid token is rejected immediately. The RFC has the server first send an error status for the client to
 * acknowledge, but kafkajs mistakes that status for success, and no client needs it.
 */
import { jsonShapeProblem } from "@chronik-effect/core/base/JsonShape.ts"
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import { Effect } from "effect"
import { describeKeyError, type KeySetOptions, openKeySet } from "./KeySet.ts"
import { type Exchange, type Identity, LoginRejected, type Mechanism, textOf } from "./Mechanism.ts"

/** The settings that determine which tokens are accepted. */
export interface TokenRules {
  /** The URL of a JSON Web Key Set: `https://…`, `http://…` or `file:…`. */
  readonly keys: string
  readonly keysMaxAgeMs: number
  readonly issuer: string | undefined
  /** Empty only if the settings explicitly allow any audience. */
  readonly audiences: ReadonlyArray<string>
  readonly nameClaim: string
  readonly clockSkewSeconds: number
}

export const tokenRules = (broker: BrokerConfig): TokenRules | undefined => {
  const keys = broker.text("sasl.oauthbearer.jwks.endpoint.url") ?? ""
  if (keys === "") return undefined
  return {
    keys,
    keysMaxAgeMs: broker.integer("sasl.oauthbearer.jwks.endpoint.refresh.ms"),
    issuer: broker.text("sasl.oauthbearer.expected.issuer") || undefined,
    audiences: broker.list("sasl.oauthbearer.expected.audience"),
    nameClaim: broker.text("sasl.oauthbearer.sub.claim.name") ?? "sub",
    clockSkewSeconds: broker.integer("sasl.oauthbearer.clock.skew.seconds")
  }
}

type Check = (token: string) => Promise<Identity>

export type Environment = Pick<KeySetOptions, "nowMs" | "after" | "onRead">

/** Creates the token check. The library uses Node's own cryptography and is loaded when the first token arrives. */
const makeCheck = async (rules: TokenRules, environment: Environment): Promise<Check> => {
  const { jwtVerify } = await import("jose")
  const keys = await openKeySet({ ...environment, url: rules.keys, refreshMs: rules.keysMaxAgeMs })
  return async (token) => {
    for (const part of token.split(".", 2)) {
      const excess = jsonShapeProblem(Buffer.from(part, "base64url").toString())
      if (excess !== undefined) throw new Error(`its header or payload ${excess}`)
    }
    const { payload } = await jwtVerify(token, keys, {
      clockTolerance: rules.clockSkewSeconds,
      requiredClaims: ["exp", rules.nameClaim],
      ...(rules.issuer === undefined ? {} : { issuer: rules.issuer }),
      ...(rules.audiences.length === 0 ? {} : { audience: [...rules.audiences] })
    })
    const name = payload[rules.nameClaim]
    if (typeof name !== "string" || name === "")
      throw new Error(`its claim ${rules.nameClaim} is not a non-empty string`)
    return { principal: userPrincipal(name), expiresMs: payload.exp! * 1_000, isValid: () => true }
  }
}

class Bearer implements Exchange {
  readonly #check: () => Promise<Check>
  readonly #keys: string

  constructor(check: () => Promise<Check>, keys: string) {
    this.#check = check
    this.#keys = keys
  }

  readonly next = (message: Uint8Array) =>
    Effect.gen({ self: this }, function* () {
      const [header = "", ...pairs] = textOf(message).split("\u0001")
      const token = pairs.find((pair) => /^auth=bearer /i.test(pair))?.slice("auth=Bearer ".length)
      if (token === undefined || !header.startsWith("n,")) {
        return yield* rejected("the client's first message is not valid OAUTHBEARER")
      }
      const identity = yield* Effect.catch(
        Effect.tryPromise(async () => (await this.#check())(token.trim())),
        ({ cause }) => rejected(`the token was rejected: ${describeKeyError(cause, this.#keys)}`)
      )
      const wanted = /^n,a=([^,]+)/.exec(header)?.[1]
      if (wanted !== undefined && wanted !== identity.principal.name) {
        return yield* rejected(`${identity.principal.name} tried to act as ${wanted}`)
      }
      return { response: new Uint8Array(0), identity }
    })
}

const rejected = (reason: string) =>
  new LoginRejected({ message: "Authentication failed: the token was rejected.", reason })

export const oauthBearer = (rules: TokenRules, environment: Environment): Mechanism => {
  let check: Promise<Check> | undefined
  return { name: "OAUTHBEARER", start: () => new Bearer(() => (check ??= makeCheck(rules, environment)), rules.keys) }
}
