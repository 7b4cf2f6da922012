/**
 * DescribeUserScramCredentials (key 50): lists users with their SCRAM mechanisms and iteration counts. It never returns
 * secrets.
 *
 * Versions: flexible from v0.
 *
 * With `includeOtherLogins`, it also says how else the users can log in at this node.
 *
 * Edge cases:
 * - Null and an empty list both select all users.
 * - A user without credentials gets RESOURCE_NOT_FOUND.
 * - A user who is listed twice gets one result, with DUPLICATE_RESOURCE.
 * - A request that lists more than 10,000 users fails with INVALID_REQUEST.
 */
import { displayText } from "@chronik-effect/core/config/ConfigDefinition.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  DescribeUserScramCredentialsApi,
  type DescribeUserScramCredentialsRequest,
  type DescribeUserScramCredentialsResponse
} from "@chronik-effect/core/protocol/messages/50_DescribeUserScramCredentials.ts"
import { hasExpired, type OtherLogin, partiesTo } from "@chronik-effect/core/security/Credentials.ts"
import { principalText, userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import { Clock, Effect, HashMap, Option } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { otherLogins } from "../../security/OtherLogins.ts"
import type { Handler } from "../request/Handler.ts"

type UserResponse = DescribeUserScramCredentialsResponse["results"][number]

const USERS_MAX = 10_000

export const make = Effect.gen(function* () {
  const { image, brokerConfig } = yield* MetadataStore
  const [config, clock] = [yield* NodeConfig, yield* Clock.Clock]
  const settings = otherLogins(brokerConfig(), config)
  const loginsOf = (users: ReadonlyArray<string>): ReadonlyArray<OtherLogin> => {
    if (users.length === 0) return settings.fixed
    const hasTokens = Boolean(brokerConfig().text("delegation.token.secret.key"))
    const tokens = hasTokens ? tokenLogins(image(), users, clock.currentTimeMillisUnsafe()) : []
    return [...users.flatMap(settings.of), ...tokens]
  }
  const handler: Handler<DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse> = {
    api: DescribeUserScramCredentialsApi,
    handle: ({ users, includeOtherLogins }) => {
      const times = new Map<string, number>()
      for (const { name } of users ?? []) times.set(name, (times.get(name) ?? 0) + 1)
      if (times.size > USERS_MAX) {
        return Effect.succeed({
          throttleTimeMs: 0,
          errorCode: ErrorCode.INVALID_REQUEST,
          errorMessage: `A request may list at most ${USERS_MAX} users, but this request lists ${times.size}.`,
          results: []
        })
      }
      const asked = times.size > 0 ? [...times.keys()] : [...HashMap.keys(image().scramUsers)].sort()
      return Effect.succeed({
        throttleTimeMs: 0,
        errorCode: ErrorCode.NONE,
        errorMessage: "",
        results: asked.map((user) => responseOf(image(), user, times.get(user) ?? 1)),
        ...(includeOtherLogins && { otherLoginsNode: config.nodeId, otherLogins: loginsOf([...times.keys()]) })
      })
    }
  }
  return handler
})

function tokenLogins(image: MetadataImage, users: ReadonlyArray<string>, nowMs: number): ReadonlyArray<OtherLogin> {
  const counts = new Map<string, number>()
  for (const token of HashMap.values(image.delegationTokens))
    if (!hasExpired(token, nowMs))
      for (const party of new Set(partiesTo(token))) counts.set(party, (counts.get(party) ?? 0) + 1)
  return users.flatMap((user) => {
    const count = counts.get(principalText(userPrincipal(user)))
    return count === undefined ? [] : { user, kind: "delegation-tokens" as const, listener: "", detail: String(count) }
  })
}

const responseOf = (image: MetadataImage, user: string, times: number): UserResponse => {
  if (times > 1) {
    return {
      user,
      errorCode: ErrorCode.DUPLICATE_RESOURCE,
      errorMessage: `Cannot describe SCRAM credentials for the same user twice in a single request: ${displayText(user)}`,
      credentialInfos: []
    }
  }
  const credentials = Option.getOrUndefined(HashMap.get(image.scramUsers, user))
  if (credentials === undefined) {
    return {
      user,
      errorCode: ErrorCode.RESOURCE_NOT_FOUND,
      errorMessage: `Attempt to describe a user credential that does not exist: ${displayText(user)}`,
      credentialInfos: []
    }
  }
  const credentialInfos = [...credentials]
    .sort(([a], [b]) => a - b)
    .map(([mechanism, { iterations }]) => ({ mechanism, iterations }))
  return { user, errorCode: ErrorCode.NONE, errorMessage: null, credentialInfos }
}
