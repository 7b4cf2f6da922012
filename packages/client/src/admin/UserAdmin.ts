/** Client calls that manage SCRAM users. Passwords never leave this process; only the salted SCRAM credentials do. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { DescribeUserScramCredentialsApi } from "@chronik-effect/core/protocol/messages/50_DescribeUserScramCredentials.ts"
import {
  AlterUserScramCredentialsApi,
  type AlterUserScramCredentialsRequest
} from "@chronik-effect/core/protocol/messages/51_AlterUserScramCredentials.ts"
import { SCRAM_ITERATIONS_DEFAULT, type ScramMechanism } from "@chronik-effect/core/security/Credentials.ts"
import { onCluster } from "@chronik-effect/core/security/Denial.ts"
import type { NodeLogin } from "@chronik-effect/core/security/LoginReasons.ts"
import { digestOf, newSalt, SCRAM_MECHANISMS } from "@chronik-effect/platform/crypto/ScramKeys.ts"
import { deriveKey } from "@chronik-effect/platform/crypto/Secret.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError, errorIn } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { fencedNodes } from "./ClusterAdmin.ts"

export interface UserCredential {
  readonly mechanism: string
  readonly iterations: number
}

export interface KnownUser {
  readonly name: string
  readonly credentials: ReadonlyArray<UserCredential>
}

export const DEFAULT_ITERATIONS = SCRAM_ITERATIONS_DEFAULT

/** Returns an error message if the user name is invalid. */
export const nameProblem = (name: string): string | undefined =>
  name.trim() !== name || /[\p{Cc}\p{Cf}]/u.test(name) || name === ""
    ? `"${name}" is not a valid user name: it is empty, has leading or trailing spaces, or contains invisible ` +
      "characters."
    : undefined

const nameOf = (number: number): string =>
  [...SCRAM_MECHANISMS].find(([, mechanism]) => mechanism === number)?.[0] ?? String(number)

/** Returns all users, sorted by name. */
export const listUsers = (client: KafkaClient): Effect.Effect<ReadonlyArray<KnownUser>, ClientError> =>
  // Null also means all users, but Apache Kafka then never responds to a client that lacks the permission.
  client.send(DescribeUserScramCredentialsApi, { users: [] }, (response) => {
    const users = response.results.map(({ user, credentialInfos }) => ({
      name: user,
      credentials: credentialInfos.map(({ mechanism, iterations }) => ({ mechanism: nameOf(mechanism), iterations }))
    }))
    return (
      errorIn(response, "Listing users", [onCluster("DESCRIBE")]) ?? users.sort((a, b) => (a.name < b.name ? -1 : 1))
    )
  })

export interface OtherLogins {
  readonly logins: ReadonlyArray<NodeLogin>
  /** The nodes that are down, or do not report their logins. Apache Kafka does not. */
  readonly unknownNodes: ReadonlyArray<number>
}

/** Asks every node, because each has its own settings. Without users, it returns the static passwords of all users. */
export const otherLogins = Effect.fnUntraced(function* (
  client: KafkaClient,
  names: ReadonlyArray<string>
): Effect.fn.Return<OtherLogins, ClientError> {
  const request = { users: names.map((name) => ({ name })), includeOtherLogins: true }
  const { results } = yield* client.atResponding((connection) =>
    Effect.filterOrFail(
      connection.request(DescribeUserScramCredentialsApi, request),
      ({ errorCode }) => errorCode === ErrorCode.NONE,
      ({ errorCode, errorMessage }) => brokerError(errorCode, "Listing users", errorMessage, [onCluster("DESCRIBE")])
    )
  )
  const reported = new Set(results.map(({ otherLoginsNode }) => otherLoginsNode))
  const alive = (yield* client.metadata([])).brokers.map(({ nodeId }) => nodeId)
  const fenced = alive.some((node) => reported.has(node)) ? yield* fencedNodes(client) : []
  return {
    logins: results.flatMap(({ otherLogins, otherLoginsNode: node }) =>
      // The reader of a login ignores a kind that it does not know.
      otherLogins.map((login) => ({ ...login, node }) as NodeLogin)
    ),
    unknownNodes: [...new Set([...alive, ...fenced])].filter((node) => !reported.has(node)).sort((a, b) => a - b)
  }
})

/**
 * Orders the SCRAM mechanisms so that the client's own comes last. The broker closes a connection whose credential has
 * changed, so users who change their own credentials would otherwise leave the other one valid.
 */
const ownLast = ({ caller }: KafkaClient, user: string): ReadonlyArray<readonly [string, ScramMechanism]> =>
  caller?.principal.name !== user || caller.mechanism === "SCRAM-SHA-512"
    ? [...SCRAM_MECHANISMS]
    : [...SCRAM_MECHANISMS].reverse()

/** Sets a user's password for both SCRAM mechanisms and for PLAIN. */
export const setPassword = Effect.fn("UserAdmin.setPassword")(
  (client: KafkaClient, name: string, password: string, iterations: number): Effect.Effect<void, ClientError> =>
    Effect.forEach(
      ownLast(client, name),
      ([, mechanism]) => {
        const salt = newSalt()
        return Effect.flatMap(deriveKey(digestOf(mechanism), password, salt, iterations), (saltedPassword) =>
          alter(client, `Setting the password of ${name}`, {
            deletions: [],
            upsertions: [{ name, mechanism, iterations, salt, saltedPassword }]
          })
        )
      },
      { discard: true }
    )
)

const removeUser = Effect.fn("UserAdmin.removeUser")(
  (client: KafkaClient, { name, credentials }: KnownUser): Effect.Effect<void, ClientError> =>
    Effect.forEach(
      ownLast(client, name).filter(([known]) => credentials.some(({ mechanism }) => mechanism === known)),
      ([, mechanism]) =>
        alter(client, `Removing user ${name}`, {
          deletions: [{ name, mechanism }],
          upsertions: []
        }),
      { discard: true }
    )
)

export const removeUserByName = (client: KafkaClient, name: string): Effect.Effect<void, ClientError> =>
  Effect.flatMap(listUsers(client), (users) => {
    const user = users.find((one) => one.name === name)
    return user === undefined
      ? Effect.fail(brokerError(ErrorCode.RESOURCE_NOT_FOUND, `Removing user ${name}`, "there is no such user"))
      : removeUser(client, user)
  })

type Changes = Partially<AlterUserScramCredentialsRequest>

/** Sends one change. Kafka accepts only one credential per user in a request. */
const alter = (client: KafkaClient, what: string, changes: Changes): Effect.Effect<void, ClientError> =>
  client.send(AlterUserScramCredentialsApi, changes, ({ results }) =>
    results.map((result) => errorIn(result, what, [onCluster("ALTER")])).find((error) => error !== undefined)
  )
