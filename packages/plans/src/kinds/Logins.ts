/** The plans that end a way to authenticate: deleting a user, replacing a password and expiring a delegation token. */

import * as TokenAdmin from "@chronik-effect/client/admin/TokenAdmin.ts"
import * as UserAdmin from "@chronik-effect/client/admin/UserAdmin.ts"
import { brokerError, type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { type Finding, findingOf, type Sentences } from "@chronik-effect/core/model/Reason.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { type OtherLogin, staticPasswordIn } from "@chronik-effect/core/security/Credentials.ts"
import { loginFindings } from "@chronik-effect/core/security/LoginReasons.ts"
import { samePrincipal, userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import * as Effect from "effect/Effect"
import { identity } from "effect/Function"
import { type Basis, type ChangeOf, counted, type Kind, type Look, warningsFrom } from "../engine/Plan.ts"

type Users = ReadonlyArray<UserAdmin.KnownUser>

type UserReason =
  | ({ readonly user: string } & ({ readonly _tag: "own-user" } | { readonly _tag: "last-user" }))
  | { readonly _tag: "logins-not-reported"; readonly nodes: ReadonlyArray<number> }

const SENTENCES: Sentences<UserReason> = {
  "own-user": ({ user }) => `You are authenticated as ${user}, so you may lock yourself out.`,
  "last-user": ({ user }) => `${user} is the last user, so no client will be able to use a stored SCRAM password.`,
  "logins-not-reported": ({ nodes }) =>
    `Could not check node ${nodes.join(", ")} for static passwords, a startup file and other ways to log in. A node reports them only ` +
    "while it runs chronik-effect 0.2.0 or later."
}

type Others = UserAdmin.OtherLogins | undefined

/** The other logins that matter to each change. A leaked password may have been used to get a token. */
const RELEVANT = {
  create: ["plain-users-listed"],
  replace: ["plain-users-listed", "delegation-tokens"],
  remove: ["delegation-tokens", "oauth-login", "certificate-login", "anonymous-listener"]
} satisfies Readonly<Record<string, ReadonlyArray<OtherLogin["kind"]>>>

/** Returns what keeps a change from deciding alone who can log in. A new user has no old login that could remain. */
export function remainingLogins(others: Others, change: keyof typeof RELEVANT): ReadonlyArray<Finding> {
  const kinds: ReadonlyArray<string> = RELEVANT[change]
  const found = loginFindings(others?.logins.filter(({ kind }) => kinds.includes(kind)) ?? [])
  const nodes = change === "create" ? [] : (others?.unknownNodes ?? [])
  return nodes.length === 0
    ? found
    : [...found, findingOf("unknown", SENTENCES, { _tag: "logins-not-reported", nodes })]
}

/** A token keeps access that the change is meant to end. `apply` only notes it, because a node's start cannot ask. */
const askingAboutTokens = (findings: ReadonlyArray<Finding>): ReadonlyArray<Finding> =>
  findings.map((one) => (one.reason._tag === "delegation-tokens" ? { ...one, level: "warning" } : one))

/** A node rejects such a change too, unless it runs 0.2.0. */
function rejectStatic(others: Others, what: string): Effect.Effect<void, ClientError> {
  const why = staticPasswordIn(others?.logins)
  return why === undefined ? Effect.void : Effect.fail(brokerError(ErrorCode.POLICY_VIOLATION, what, why))
}

const lookAtOthers = (client: KafkaClient, users: ReadonlyArray<string>, look: Look): Effect.Effect<Others> =>
  look({ _tag: "other-logins" }, UserAdmin.otherLogins(client, users))

/** Only finds the other logins of users, for a caller that sets their passwords itself. */
export const loginCheck = (change: keyof typeof RELEVANT): Kind<ReadonlyArray<string>, Others> => ({
  observe: lookAtOthers,
  decide: (others, users) => ({ change: users, effects: [], warnings: remainingLogins(others, change), basis: {} }),
  perform: () => Effect.void
})

const isCaller = ({ caller }: KafkaClient, user: string): boolean =>
  caller !== undefined && samePrincipal(caller.principal, userPrincipal(user))

/** The protocol shows no more of a credential than this, so a plan cannot notice a new password. */
function basisOf(users: Users | undefined, user: string): Basis {
  const credentials = users?.find(({ name }) => name === user)?.credentials ?? []
  const text = credentials.map(({ mechanism, iterations }) => `${mechanism} (${iterations})`).sort()
  return { [`the credentials of user ${user}`]: users && (text.join(", ") || "none") }
}

export const deleteUser: Kind<
  ChangeOf<"deleteUser">,
  { readonly users: Users; readonly isSelf: boolean; readonly others: Others }
> = {
  observe: Effect.fnUntraced(function* (client, { user }, look) {
    const users = yield* UserAdmin.listUsers(client)
    const others = yield* lookAtOthers(client, [user], look)
    yield* rejectStatic(others, `Removing user ${user}`)
    if (users.some(({ name }) => name === user)) return { users, isSelf: isCaller(client, user), others }
    return yield* brokerError(ErrorCode.RESOURCE_NOT_FOUND, `Removing user ${user}`, "there is no such user")
  }),
  decide: ({ users, isSelf, others }, change) => {
    const { user } = change
    const text = `The password of user ${user} will be deleted. The user's ACLs and quotas stay.`
    return {
      change,
      effects: [{ kind: "access", name: user, text }],
      warnings: [
        ...warningsFrom(SENTENCES, [
          isSelf && { _tag: "own-user", user },
          users.length === 1 && { _tag: "last-user", user }
        ]),
        ...askingAboutTokens(remainingLogins(others, "remove"))
      ],
      basis: basisOf(users, user)
    }
  },
  rehearsal: identity,
  perform: (client, { user }) => UserAdmin.removeUserByName(client, user)
}

export const setPassword: Kind<
  ChangeOf<"setPassword">,
  { readonly users: Users | undefined; readonly others: Others }
> = {
  observe: (client, { user }, look) => {
    const problem = UserAdmin.nameProblem(user)
    if (problem !== undefined) return Effect.fail(clientError("unsupported", problem))
    return Effect.gen(function* () {
      const users = yield* look({ _tag: "users" }, UserAdmin.listUsers(client))
      const others = users && (yield* lookAtOthers(client, [user], look))
      if (users?.some(({ name }) => name === user)) yield* rejectStatic(others, `Setting the password of ${user}`)
      return { users, others }
    })
  },
  decide: ({ users, others }, change) => {
    const { password: _, ...shown } = change
    const { user } = change
    const isNew = users?.every(({ name }) => name !== user)
    const warnings = askingAboutTokens(remainingLogins(others, isNew ? "create" : "replace"))
    const text = isNew
      ? `User ${user} will be created.`
      : `User ${user} will get a new password. Clients with the old password will no longer be able to authenticate.`
    return { change, shown, effects: [{ kind: "access", name: user, text }], warnings, basis: basisOf(users, user) }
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
      client.at(toAny(), (connection) => TokenAdmin.findToken(connection, tokenId)),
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
