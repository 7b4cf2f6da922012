/** The plans that end a way to authenticate: deleting a user, replacing a password and expiring a delegation token. */

import * as TokenAdmin from "@chronik-effect/client/admin/TokenAdmin.ts"
import * as UserAdmin from "@chronik-effect/client/admin/UserAdmin.ts"
import { brokerError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Sentences } from "@chronik-effect/core/model/Reason.ts"
import { samePrincipal, userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import * as Effect from "effect/Effect"
import { identity } from "effect/Function"
import { type Basis, type ChangeOf, counted, type Kind, warningsFrom } from "../engine/Plan.ts"

type Users = ReadonlyArray<UserAdmin.KnownUser>

type UserReason = { readonly user: string } & ({ readonly _tag: "own-user" } | { readonly _tag: "last-user" })

const SENTENCES: Sentences<UserReason> = {
  "own-user": ({ user }) => `You are authenticated as ${user}, so you may lock yourself out.`,
  "last-user": ({ user }) => `${user} is the last user, so no client will be able to use a SCRAM password.`
}

const isCaller = ({ caller }: KafkaClient, user: string): boolean =>
  caller !== undefined && samePrincipal(caller.principal, userPrincipal(user))

/** The protocol shows no more of a credential than this, so a plan cannot notice a new password. */
function basisOf(users: Users | undefined, user: string): Basis {
  const credentials = users?.find(({ name }) => name === user)?.credentials ?? []
  const text = credentials.map(({ mechanism, iterations }) => `${mechanism} (${iterations})`).sort()
  return { [`the credentials of user ${user}`]: users && (text.join(", ") || "none") }
}

export const deleteUser: Kind<ChangeOf<"deleteUser">, { readonly users: Users; readonly isSelf: boolean }> = {
  observe: (client, { user }) =>
    Effect.flatMap(UserAdmin.listUsers(client), (users) =>
      users.some(({ name }) => name === user)
        ? Effect.succeed({ users, isSelf: isCaller(client, user) })
        : brokerError(ErrorCode.RESOURCE_NOT_FOUND, `Removing user ${user}`, "there is no such user")
    ),
  decide: ({ users, isSelf }, change) => {
    const { user } = change
    const text = `The password of user ${user} will be deleted. The user's ACLs and quotas stay.`
    return {
      change,
      effects: [{ kind: "access", name: user, text }],
      warnings: warningsFrom(SENTENCES, [
        isSelf && { _tag: "own-user", user },
        users.length === 1 && { _tag: "last-user", user }
      ]),
      basis: basisOf(users, user)
    }
  },
  rehearsal: identity,
  perform: (client, { user }) => UserAdmin.removeUserByName(client, user)
}

export const setPassword: Kind<ChangeOf<"setPassword">, Users | undefined> = {
  observe: (client, { user }, look) => {
    const problem = UserAdmin.nameProblem(user)
    if (problem !== undefined) return Effect.fail(clientError("unsupported", problem))
    return look({ _tag: "users" }, UserAdmin.listUsers(client))
  },
  decide: (users, change) => {
    const { password: _, ...shown } = change
    const { user } = change
    const text = users?.every(({ name }) => name !== user)
      ? `User ${user} will be created.`
      : `User ${user} will get a new password. Clients with the old password will no longer be able to authenticate.`
    return { change, shown, effects: [{ kind: "access", name: user, text }], warnings: [], basis: basisOf(users, user) }
  },
  // A plan needs no password, and the broker never sees one.
  rehearsal: (change) => ({ ...change, password: "rehearsal" }),
  perform: (client, { user, password, iterations = UserAdmin.DEFAULT_ITERATIONS }) =>
    password
      ? UserAdmin.setPassword(client, user, password, iterations)
      : Effect.fail(clientError("unsupported", "The password is empty. Add it to the change of a new plan."))
}

export const expireDelegationToken: Kind<
  ChangeOf<"expireDelegationToken">,
  { readonly owner: string; readonly expiresAtMs: number },
  { readonly expiresAtMs: number }
> = {
  observe: (client, { tokenId }) =>
    Effect.map(
      client.atAny((connection) => TokenAdmin.findToken(connection, tokenId)),
      (token) => ({ owner: `${token.principalType}:${token.principalName}`, expiresAtMs: token.expiryTimestamp })
    ),
  decide: ({ owner, expiresAtMs }, change) => {
    const { tokenId, periodMs } = change
    const when = periodMs ? `within ${counted(periodMs, "millisecond")}` : "at once"
    const text = `Token ${tokenId} of ${owner} will expire ${when}. Its clients will no longer be able to authenticate.`
    return {
      change,
      effects: [
        { kind: "access", name: owner, text, ...(periodMs && { when: [{ event: "token-expiry", afterMs: periodMs }] }) }
      ],
      warnings: [],
      basis: { "the token's expiry time": String(expiresAtMs) }
    }
  },
  perform: (client, { tokenId, periodMs }) =>
    client.any.pipe(
      Effect.flatMap((connection) => TokenAdmin.expireToken(connection, tokenId, periodMs)),
      Effect.map(({ expiryTimestampMs }) => ({ expiresAtMs: expiryTimestampMs }))
    )
}
